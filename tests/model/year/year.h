// Year: a year in the life of two sites, drawn from a seed. Machines are made, retagged, renamed,
// moved, reverted, deleted and made again under the same number. Policies are edited, links and
// timers fail, sites are destroyed and set up again, and a plan switches over and back. The first
// site has a second member, and machines move between the two. The Oracle judges after each step.
#pragma once
#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "model/year/backups.h"
#include "model/year/customers.h"
#include "model/year/freezes.h"
#include "model/year/oracle.h"
#include "platform/io/random.h"
#include "tools/dr/verbs.h"

namespace sp::year {

// How often each thing has worked: a year in which nothing happens proves nothing.
using Tally = std::map<std::string, uint64_t>;

// With faults, its operations fail. With mishaps, it loses and archives objects.
enum class StoreUse { none, with_faults, with_mishaps };

class Year {
 public:
  // With customers, tenants and two clouds work beside all that, and no site is destroyed.
  Year(uint64_t seed, Tally& tally, bool with_customers, StoreUse store_use);
  // What went wrong, with the steps that led there; empty: nothing.
  std::string live();

 private:
  struct Place {
    std::unique_ptr<ModelSite> site;
    Gold gold;
    std::string template_name;  // that the policies name
    std::string template_now;   // the name that this template has today
    bool timers_run = true;
    bool names_store = true;          // in its policies
    std::set<MachineId> backed_up{};  // those of its machines that have had a backup
  };
  using Volumes = std::vector<const map::Volume*>;
  using Action = void (Year::*)(Place&);

  // year.cc: setting up, the steps, and what timers do.
  void build(size_t index);
  void build_site(size_t index);  // with its second member, if it has one
  void store_policies(Place& place);
  void store_site(Place& place);
  void must(const Status& status, const std::string& what);
  bool note(const Place& place, const std::string& what, const Status& outcome,
            const std::string& details = "");
  void fail(const std::string& wrong);
  void step();
  void act(std::span<const std::pair<Action, uint32_t>> actions);  // by their weights
  void run_timers();
  void run_care(Place& place);
  void run_tiers(Place& place);
  void run_replication(Place& place);
  void judge(Place& place);
  size_t index_of(const Place& place) const { return static_cast<size_t>(&place - places_.data()); }
  Place& other_than(const Place& place) { return places_[index_of(place) == 1 ? 0 : 1]; }  // site
  // The other member of its system, or itself.
  Place& partner_of(const Place& place) { return places_[2 - index_of(place)]; }
  bool one_in(uint64_t n) { return random_.below(n) == 0; }

  // year_machines.cc: what clouds and users do.
  Volumes some_machine(const Place& place);
  std::string free_number(const Place& place);
  void add_volume(Place& place, MachineId machine, const care::Tags& tags, uint32_t blocks);
  void write_to_all(Place& place);
  void create(Place& place);
  void create_huge(Place& place);
  void change_disks(Place& place);
  void retag(Place& place);
  void rename(Place& place);
  void move(Place& place);
  void change_member(Place& place);
  void remove(Place& place);
  void remove_machine(Place& place, const Volumes& volumes);
  void toggle_policy(Place& place);
  void hold(Place& place);
  void copy_snapshot(Place& place);
  void back_up(Place& place);
  void restore(Place& place);
  void revert(Place& place);

  // year_admins.cc: what administrators do, and what happens to them.
  void edit_policy(Place& place);
  void rename_template(Place& place);
  void toggle_timers(Place& place);
  void toggle_link(Place& place);
  void reshape(Place& place);
  void switch_over(Place& place);
  void destroy(Place& place);
  void store_plan(Place& place);
  Place* owner_of_plan();

  // year_plans.cc: how plans change their site.
  struct Standing {
    std::set<MachineId> flowing;      // their points arrive at the other site
    std::set<MachineId> here, there;  // all machines, at the site of the plan and at the other
  };
  std::set<MachineId> send_next_points(Place& place);
  Standing standing_of(Place& owner);
  void check_as_before(Place& owner, const std::string& plan, const Standing& before);
  dr::DialPeer fragile_dialer(Place& from);
  bool switch_plan(Place& from, const std::string& what, dr::Values values);
  bool fail_plan_over(Place& from, const std::string& what, const std::string& plan);

  // year_customers.cc: what tenants and two clouds do.
  void set_up_customers();
  void add_tenant(Place& place, const std::string& name, const std::string& more);
  Picture picture() const;
  MachineId some_guest(const Place& place);  // 0: there is none
  void note_restored(const Place& place, MachineId machine);
  void create_guest(Place& place);
  void delete_guest(Place& place);
  void revert_guest(Place& place);
  void renew_tenant(Place& place);
  void drain(Place& place);
  void try_small_policy(Place& place);
  void switch_guests(Place& place);
  void fail_guests_over(Place& place);

  // year_store.cc: what the timers of sp-backup do.
  void use_store();
  bool draw_store_faults();  // false: there are none
  void upload_to_store(Place& place);
  void prune_the_store(Place& place);

  // year_mishaps.cc: what happens to a store, and what has to be known afterwards.
  void use_store_with_mishaps();
  void lose_object(Place& place);
  void prune_beside_restore(Place& place);
  void check_warnings(Place& place, const std::map<std::string, Status>& restores);

  const bool with_customers_;
  const StoreUse store_use_;
  io::SeededRandom random_;
  Tally& tally_;
  Calendar calendar_;
  cli::Options options_{"year", ""};
  cli::Remote remote_{options_};
  Oracle oracle_{calendar_};
  Freezes freezes_{random_, tally_};
  std::array<Place, 3> places_;  // the first and the last are members of one system
  Customers customers_;
  std::unique_ptr<Backups> backups_;  // null: this year has no store
  std::set<MachineId> touched_;       // the guests that the present step may change
  Place* guests_run_at_ = places_.data();
  bool link_is_up_ = true;
  MachineId machine_last_ = 0;
  uint32_t stamp_last_ = 0, name_last_ = 0;
  std::vector<std::string> diary_;
  std::string wrong_;
};

MachineId machine_of_listed(const ListedPoint& point);

constexpr char plan_number[] = "17";   // of the one machine in the plan
constexpr uint32_t room_blocks = 640;  // that a site may take at the other
constexpr uint32_t huge_blocks = 896;

}  // namespace sp::year
