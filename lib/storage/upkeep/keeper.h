// Keeper: one loop for waste, loss, rebuilding and moves, for each column (map/coding.h) that a
// disk of this server is, or is to be. One for each server.
//
// A *pass* goes over all units of a column in steps (upkeep/keeper_step.h): at once after a start
// and after a change of the band's row, when its disk tolerates less waste (stripe/worth.h), else
// each Tuning::keeper_period. Single units are looked at when somebody says so. A disk that is to
// be the column says ColumnFilled after a pass under one revision that has left nothing to make: a
// primary that has answered by that row gives and seals no loan by an older one, so nothing can be
// missing.
//
// At most Tuning::recoveries steps run at a time, first those of bands that lack two columns.
// Thread rule: one reactor. It ends before its Context, and after the stores.
#pragma once
#include <map>
#include <memory>
#include <set>
#include <tuple>
#include <vector>

#include "cluster/wire/check_messages.h"
#include "cluster/wire/coding_news.h"
#include "storage/upkeep/keeper_step.h"
#include "storage/upkeep/move_pace.h"

namespace sp::upkeep {

class Keeper {
 public:
  Keeper(Context& context, MovePace& moves);

  void map_changed(const std::vector<map::Change>& changes);
  void disk_opened() { follows_all_ = true; }
  void layer_removed(DiskId disk);  // its columns hold less
  void tick();

  // Answers once, in this or a later turn.
  void compare(const wire::CheckColumn& request,
               std::function<void(const wire::CheckColumnReply&)> answer);

  std::vector<wire::ColumnNews> news();
  std::string open_work() const;  // for people; empty: none

 private:
  using Key = std::pair<DiskId, map::Column>;
  using Turn = std::tuple<int, uint64_t, Key>;  // rank, and the order of arrival
  struct Pass {
    bool counts = false;  // it only finds out how much there is to fill
    stripe::Unit at;
    std::optional<stripe::Unit> missing_from;  // something could not be made
    uint64_t stripes_before = 0;               // of that
  };
  // What is known of one column, and what is to be done for it.
  struct Duty {
    Post post;
    bool fills = false;
    std::optional<Pass> pass;
    bool pass_again = false;                    // after this one
    io::Instant pass_at;                        // the next one, while none runs
    std::map<stripe::Unit, io::Instant> looks;  // and when
    bool looked_last = false;                   // passes and looks take turns
    bool is_filled = false;                     // and the cluster is to be told
    bool thaws_again = false;                   // a primary has refused
    uint64_t step = 0;                          // that runs, or a command
    io::Instant rests_until;
    io::Duration rest{};
    std::optional<io::Instant> wakes;  // in `waiting_`
    std::optional<Turn> turn;          // in `ready_`
    std::string trouble;
    uint64_t stripes_all = 0, stripes_made = 0, bytes_made = 0, stripes_passed = 0;
    std::set<stripe::Stripe> lost, wrong, to_check, to_thaw;
    uint64_t blocks = 0;
  };
  struct Count {  // of the blocks of `counted_last_`
    ObjectId cursor;
    uint64_t blocks = 0;
  };

  // keeper.cc
  void follow_fills();
  void follow_all();
  void follow(SetId band);
  void follow(const Key& key);
  void take_up(const map::Band& band);
  void forget(const Key& key);
  void look_at(const Key& key, stripe::Unit unit, io::Duration after);
  void look_for(const Key& key, const stripe::Stripe& stripe, std::set<stripe::Stripe> Duty::*what);
  void unplan(const Key& key, Duty& duty);
  void plan(const Key& key, Duty& duty);
  int rank(const Duty& duty) const;
  bool is_move(const Duty& duty) const;
  void start_some();
  void start(const Key& key, Duty& duty);
  uint64_t run(const Seat& seat, KeeperStep::Order order, KeeperStep::Done done);
  void stepped(const Key& key, Duty& duty, const KeeperStep::Order& order, bool of_pass,
               const KeeperStep::Outcome& outcome);
  void passed(Duty& duty, stripe::Unit from, const KeeperStep::Outcome& outcome);
  void rest(Duty& duty);
  void tell_filled(const Key& key, Duty& duty);
  // keeper_figures.cc
  void count_blocks();

  Context& context_;
  MovePace& moves_;
  std::map<Key, Duty> duties_;
  std::set<std::pair<io::Instant, Key>> waiting_;
  std::set<Turn> ready_;
  std::map<uint64_t, std::shared_ptr<KeeperStep>> steps_;
  uint64_t number_last_ = 0;  // of turns and steps
  uint32_t compares_ = 0;     // of the steps
  bool follows_all_ = true;
  std::set<SetId> bands_changed_;
  std::map<DiskId, uint32_t> waste_one_in_;  // by which its columns were last looked through
  std::set<Key> uncounted_;
  std::optional<Count> count_;
  Key counted_last_;
  // Of columns that were filled, while others of that disk and group are.
  std::map<std::pair<DiskId, GroupId>, wire::ColumnNews> filled_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
};

}  // namespace sp::upkeep
