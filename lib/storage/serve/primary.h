// Primary: the leadership of one disk set in one epoch, on the server that holds acting[0]. Made
// when the map gives the epoch to us, stopped when it moves on; never reused.
//
// Phases: collecting (every acting copy promises the epoch and says what it holds), equalizing
// (undecided records become durable on all of them), asking (SetActivated), active. Invariants
// while active:
//  - A write is decided when durable on every counted copy: all of acting, and a joining copy from
//  before its promotion was asked for. Decisions are in order of version.
//  - Nothing is decided while the row forbids it (map::may_decide). Blocks with undecided records
//  are not read then, nor with records of earlier epochs. `sp-disk allow-reads` lifts this.
//  - Nothing is answered to a reader unless lease and epoch were ours after the data had been read.
//  - While a command is open that may put this disk out of acting (promotion of another, eviction
//  of ourselves), reads are held.
//  - Nothing is answered either once the copy on this very disk has promised a newer epoch to
//  another primary. (A primary that does not stay a copy has no promise to give: the beacons
//  activate its successor only when it has confirmed the map or its lease is over.)
// serve/grants.h has the invariants of direct writes.
// Every request given to admit() is answered once, in the end with stale_epoch, unless its link
// closes. Thread rule: one reactor.
#pragma once
#include <deque>
#include <memory>
#include <string>

#include "cluster/map/set_rules.h"
#include "cluster/wire/usage_messages.h"
#include "storage/serve/client_request.h"
#include "storage/serve/context.h"
#include "storage/serve/copy_list.h"
#include "storage/serve/fences.h"
#include "storage/serve/grants.h"
#include "storage/serve/layers.h"
#include "storage/serve/operations.h"
#include "storage/serve/ordered_write.h"
#include "storage/serve/records.h"

namespace sp::serve {

struct PatchBase;

class Primary : public std::enable_shared_from_this<Primary> {
 public:
  // `earlier`: what the last leadership of this process has left.
  Primary(Context& context, LocalDisk& disk, const map::DiskSet& row, uint32_t min_copies,
          Operations earlier, std::shared_ptr<Fences> fences);
  ~Primary();

  void start(std::unique_ptr<SetUpkeep> upkeep);
  void update_row(const map::DiskSet& row, uint32_t min_copies);  // same epoch
  void attachments_changed();  // fences: from the return on no write of an invalid attachment is
                               // taken or will be seen to appear
  void layers_changed();
  void state_kept();                       // the copy of the agreed state on its disk has caught up
  bool is_settled(VolumeId volume) const;  // no write of it is undecided here, newer ones are held
  bool is_empty(VolumeId merged) const;    // a ghost of map::merges_of, and it stays so
  void admit(ClientRequest&& request);
  // How much is held of the objects behind `after`, and for whom alone (wire/usage_messages.h).
  wire::UsageReply usage(ObjectId after);
  // Whether a write that nobody waits for may still appear (serve/copy_reads.h). The reader waits
  // for its own writes from `first_operation` on.
  bool has_strays(const wire::AttachmentId& reader, uint64_t first_operation) const;
  // Whether this discard needs no request of its own, because it would change nothing.
  bool is_absent(const ClientRequest& discard);
  void link_closed(uint64_t link);
  void peer_ready(ServiceId server);
  void tick();
  void tell_decided();  // tells the copies of decisions and orders, as far as no Prepare has
  void tell_due();      // the same for Decisions, without the orders of the youngest writes
  Operations stop();    // the epoch is over; answers everybody
  // Its disk remembers no discards any more: copies that need those begin anew.
  void discards_forgotten() { upkeep_->discards_forgotten(); }

  uint32_t epoch() const { return row_.epoch; }
  SetId set() const { return row_.id; }
  DiskId disk() const { return disk_.id; }
  bool may_serve() const { return phase_ == Phase::active && leads() && !holds_reads(); }
  uint64_t requests_waiting() const { return parked_.size(); }
  std::string waits_for() const;  // empty when nothing does
  std::string open_work() const;  // requests and records that have not ended; empty: none
  void add_requests(wire::RequestNews& news) const;
  const SetUpkeep& upkeep() const { return *upkeep_; }

 private:
  friend class Leadership;
  using Write = OrderedWrite;
  enum class Phase : uint8_t { collecting, equalizing, asking, active, stopped };
  using Begin = Copy::Begin;
  struct ReadCall;

  // primary.cc
  bool may_decide() const;
  // Undecided writes of earlier epochs: they may have been answered and read then.
  bool inherits() const {
    if (undecided_.empty()) return false;
    const Version oldest = undecided_.front()->prepare.record.version;
    return oldest.epoch() != epoch() || oldest <= inherited_to_;
  }
  bool leads() const;
  // It knows all that was decided, and nobody else can decide anything.
  bool is_sure() const { return phase_ == Phase::active && leads() && may_decide() && !inherits(); }
  bool holds_reads() const { return open_commands_ > 0; }
  void remove_copy(Copy& copy);
  void become_active();
  bool gives_up_on(const Copy& copy, io::Instant asked);
  // `lost`: it lacks what it acknowledged, and is complete no more.
  void evict(Copy& copy, const std::string& why, bool lost = false);
  void end_long_epoch();
  Version next_version();
  void retry_evict_self();
  void forget_operations();
  bool definite(const Status& status) const;
  bool attachment_valid(VolumeId volume, const wire::AttachmentId& attachment) const;
  // primary_invariants.cc
  size_t own_undecided() const;
  void check_invariants() const;
  void check_each_record() const;
  // primary_waits.cc
  std::optional<Wait> wait_to_answer() const;  // from its own copy alone
  std::string set_waits_for() const;           // empty: nothing is known to be wrong
  std::string overdue() const;
  // primary_activation.cc
  void drive();
  void ask_begin(Copy& copy);
  void begin_replied(size_t index, uint32_t round, Result<wire::BeginEpochReply> reply);
  void collected();
  bool settle_unknown(), settle_forgetful();
  void merge_records();
  bool waits_for_state() const { return disk_.keeper && disk_.keeper->holds_back_epoch(begun_at_); }
  void ask_activation();
  // primary_space.cc
  bool admit_space(ClientRequest& request, const Stand& stand, uint32_t marks);
  std::optional<Use> use_of(const ClientRequest& request, const Stand& stand);
  Space::Answer room_for(uint32_t blocks, DiskId& disk, Use use);
  // primary_write.cc
  void admit_write(ClientRequest&& request);
  std::optional<Wait> wait_to_order(const wire::WriteRequest& request);
  bool discards_nothing(const wire::WriteRequest& request);
  bool is_held(VolumeId volume) const;
  bool is_unconfirmed(const wire::WriteRequest& request) const;
  void begin_count(const Copy&, Write&), end_count(Write&, uint32_t copies = ~0u);
  void order(ClientRequest&& request, VolumeId layer);
  Write& new_write(bool discard, ObjectId object, uint16_t first, uint16_t count);
  void send_ordered(Write&write), send_upkeep(Write&write);
  void end_upkeep(Write& write) {
    if (std::exchange(write.upkeep, false)) --context_.upkeep;
  }
  bool holes_known(const Stand& stand, uint32_t index);
  void order_holes(ObjectId top, const store::BlockSet& uncovered, bool upkeep = false);
  void layer_decided(const Write& write);
  void pump(Copy& copy);
  bool load(Write& write);
  void holder_failed(Write& write, Copy& holder, const std::string& why);
  void send(Copy& copy, const Place& place, Write& write);
  void prepared(Copy::Mark sent, Version version, const Result<wire::PrepareReply>& reply);
  bool is_everywhere(const Write& write, uint32_t needed) const;
  void advance();
  void restart_passed_joiners();
  void answer(Write& write);
  Write* find_write(Version version);
  void tell_decided(Copy&);
  bool tell(const Copy& copy, Version tombstones_passed);
  void check_overdue();
  io::Instant owed_since(const Copy& copy) const;
  void pass_tombstones();
  // primary_patches.cc
  bool apply_patch(ClientRequest& request);
  std::shared_ptr<PatchBase> patch_base(const RecentBlocks::Key& block);
  void read_patch_base(ClientRequest& request);
  void patch_base_read(PatchBase& base, const Buffer& data, const BlocksRead& read);
  void update_patch_bases(const Write& write);
  // primary_grants.cc
  void admit_direct(ClientRequest&& request);
  void end_grant_of_others(const ClientRequest& request);
  void order_direct(const ClientRequest& request, Write& write);
  bool may_grant(const VolumeFacts& volume);
  void open_grant(const ClientRequest& request, Write& write);
  void end_grant(VolumeId volume, uint64_t idle_link = 0);
  void end_idle_grants();
  void end_grants(const std::function<bool(VolumeId, const Grant&)>& is_over);
  void end_outdated_grants();
  bool is_ending_grant() const { return ended_to_ > decided_to_; }
  bool waits_for_direct(ClientRequest& request);
  void reply_direct(const Write& write);
  // primary_orders.cc
  void tell_orders(uint32_t kept = 0);  // all but the newest `kept`
  void release_orders(uint32_t kept);
  void send_orders(Copy& copy, const Place& place, std::vector<wire::Order> orders);
  void orders_replied(Copy::Mark sent, std::pair<Version, Version> range,
                      const Result<wire::PrepareReply>& reply);
  void keep_inherited_only(std::map<Version, Write*>& records);
  void order_inherited();
  // primary_notes.cc
  bool note_known(ObjectId object);
  Status note_without(ObjectId object, const BlockSet& blocks, std::optional<stripe::Note>& note);
  Write& new_note(ObjectId object, const stripe::Note& note);
  // primary_read.cc
  void admit_read(ClientRequest&& request);
  std::optional<Wait> wait_to_read(const wire::ReadRequest& request,
                                   const VolumeFacts& volume) const;
  bool may_read_alone(VolumeId id, const VolumeFacts& volume) const;
  bool are_stale_reads_allowed() const;
  Layers& layers_to_read();
  bool changes_open_to(ObjectId object, uint16_t first, uint16_t count) const;
  bool writes_open_below(const Stand& stand, const wire::ReadRequest& request) const;
  void start_read(std::unique_ptr<ReadCall> call, bool compare);
  bool writes_open_to(ObjectId object, uint32_t first, uint32_t count) const;
  void read_done(ReadCall* call, Result<std::vector<store::BlockRead>> read);
  // primary_epoch_check.cc
  struct EpochChecks {
    uint64_t begun = 0, passed = 0;  // the numbers of the newest ones
    uint32_t open = 0;               // answers that the newest one waits for
    bool has_failed = false;
    io::Instant next{INT64_MIN};
  };
  bool needs_epoch_check(const ClientRequest& request) const;
  bool passes_epoch_check(ClientRequest& request);  // if not, it must be parked
  void begin_epoch_check(), end_epoch_check();
  void epoch_check_replied(ServiceId server, const Result<wire::Message>& message);
  // primary_blocks.cc
  void admit_blocks(ClientRequest request);
  void admit_objects(ClientRequest request);
  void answer_question(const ClientRequest& request, std::vector<std::byte> body);
  // primary_usage.cc
  using Blocks = std::map<VolumeId, uint32_t>;
  bool add_alone(ObjectId object, Blocks& alone, uint32_t& looks);
  // primary_requests.cc
  void abandon(Write& write);
  void serve(ClientRequest&& request);
  bool refuse_bad(ClientRequest& request);
  bool refuse_content(ClientRequest& request);
  void park(ClientRequest request, Wait wait);
  void retry_parked();
  void expire_parked();
  void reply(const ClientRequest& request, wire::DataStatus status, std::string text);
  void reply_write(uint64_t link, uint64_t request, wire::DataStatus status, std::string text);

  Context& context_;
  LocalDisk& disk_;
  std::shared_ptr<LocalDisk> keep_ = disk_.weak_from_this().lock();
  Replica& replica_;
  map::DiskSet row_;
  uint32_t min_copies_;
  const uint64_t begun_at_ = context_.map().index;
  const io::Instant began_ = context_.now();
  Phase phase_ = Phase::collecting;
  bool superseded_ = false;  // a copy knows a newer epoch
  CopyList copies_;
  std::deque<Write*> undecided_;  // ascending by version
  Pool<Write> writes_;
  Version decided_to_;
  Version abandoned_to_;  // the newest write whose client has stopped waiting for its decision
  uint64_t sequence_ = 0;
  Operations operations_;
  std::shared_ptr<Fences> fences_;
  uint32_t fences_settled_ = 0;      // as this leadership has found them, for its copies
  uint32_t generation_decided_ = 0;  // newest attachment of which a write is known to be decided
  bool fenced_records_ = false;      // there are undecided writes of an attachment that is gone
  std::deque<ClientRequest> parked_;
  EpochChecks epoch_checks_;
  bool retrying_ = false, retry_again_ = false, activation_asked_ = false;
  uint32_t open_commands_ = 0;  // that may put this disk out of acting
  io::Instant activation_next_, evict_self_next_, tombstones_next_;
  bool evicting_self_ = false, evict_self_open_ = false, self_lost_ = false;
  Version tombstones_told_, decided_before_;  // the latter when they were looked at last
  std::map<VolumeId, Grant> grants_;          // the open ones
  GrantNumber grant_last_ = 0;                // no copy has an undecided record of a higher one
  // The newest direct write, the newest one that was inherited, and the newest end of a grant.
  Version direct_to_, inherited_to_, ended_to_;
  uint32_t orders_untold_ = 0;  // so many of the newest writes wait for their list
  std::shared_ptr<Layers> layers_;
  std::shared_ptr<Layers> newest_layers_;  // see layers_to_read
  std::vector<std::weak_ptr<PatchBase>> patch_bases_;
  std::unique_ptr<SetUpkeep> upkeep_;  // from start() on
};

}  // namespace sp::serve
