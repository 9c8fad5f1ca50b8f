// A move to other disk sets of this cluster, or a rebase (map/move.h).
//
// It copies only while the rest fits (mgmt/planning/forecast.h). When the disks reach the limit all
// the same, it deletes what it has copied, before clients have to wait for free space.
#include "cluster/map/loss_rules.h"
#include "mgmt/moves/move_engine.h"
#include "mgmt/planning/forecast.h"

namespace sp::mgmt {

namespace {

// Only the copying is lost. The new move waits, without a block, until all of it fits.
Task<> restart_move(Core& core, map::MoveVolume again) {
  Log& log = core.host.log;
  log.warning("a move frees its space: the disks are nearly full", {{"volume", again.volume}});
  SP_AWAIT_VALUE(const auto cancelled, core.propose(map::CancelMove{again.volume}));
  if (!cancelled.ok()) co_return;  // the next check of the space tries again
  SP_AWAIT_VALUE(const auto begun, core.propose(again));
  if (!begun.ok())
    log.warning("the move is cancelled, and has to be asked for again",
                {{"volume", again.volume}, {"why", begun.error().message()}});
}

class TemplateMove final : public MoveEngine {
 public:
  TemplateMove(MoverShared& shared, MoveStatus& status, const map::Move& row)
      : MoveEngine(shared, status, shared.job.map().cluster.id),
        volume_(row.volume),
        copy_(row.copy) {}
  ~TemplateMove() override { core_.shared<MoveProgress>().moves.erase(volume_); }

 private:
  const map::Move& row() const {
    static const map::Move ended;
    return map().moves.contains(volume_) ? map().moves.at(volume_) : ended;
  }
  MoverLink& link() const { return *shared_.links.own(); }

  Stage stage() const override {
    if (row().copy != copy_) return Stage::over;
    if (row().phase == map::MovePhase::held) return Stage::held;
    if (row().phase != map::MovePhase::copying) return Stage::waiting;
    return row().next == 0 ? Stage::between_passes : Stage::in_pass;
  }

  // Later passes would not bring again what the copy has lost.
  NextStep check_destination() override {
    if (row().parent != 0 || !map::may_have_lost_data(map(), map().volumes.at(copy_))) return {};
    return propose(map::CancelMove{volume_});
  }

  // A rebase has its copy in the same disk sets.
  Status check_source() const override {
    if (row().parent != 0) return {};
    return check_current(map().volumes.at(volume_).group, row().started_ms);
  }

  // A count asks every disk set, so it is made only where the whole sizes do not fit.
  Task<Result<uint64_t>> space_allowed() override {
    SP_AWAIT(Reports reports, core_.reports());
    Result<uint64_t> bytes = Forecast(map(), reports, nullptr).allowance(row());
    if (bytes.ok() && *bytes == UINT64_MAX && Forecast::is_at_rest(map())) co_return bytes;
    SP_AWAIT_VALUE(const Usage usage, core_.count_usage());
    SP_AWAIT(reports, core_.reports());
    bytes = Forecast(map(), reports, &usage).allowance(row());
    if (!bytes.ok() && bytes.error().code() == Code::no_space) free_space();
    co_return bytes;
  }

  void free_space() {
    // The copy may have blocks that the volume has lost, so only an administrator gives it up.
    const GroupId group = map().volumes.at(volume_).group;
    if (map::has_lost_since(map(), group, row().started_ms) || !map::can_read_all(map(), group))
      return;
    core_.tasks.add(restart_move(core_, {volume_, map().volumes.at(copy_).template_name,
                                         row().parent, row().pace, row().started_ms}));
  }

  NextStep connect() override {
    if (!shared_.links.to(to()).ok()) return await_link(to());
    if (!writer_.device) return take_copy();
    const map::Attachment* const attached = map().attachment(copy_, link().client());
    if (attached != nullptr && attached->generation == writer_.generation) return {};
    return Error(Code::transient, "another management service has taken the copy");
  }

  struct Attached {
    std::shared_ptr<client::Volume> device;
    uint32_t generation = 0;
  };

  // A writer uses force, so that each earlier one is fenced before anything is written. This
  // service proposes it, and not the link: then map() has all passes that an earlier mover has
  // ended, and their content is not overwritten with an older one.
  Task<Result<Attached>> attach(VolumeId id, bool writes) {
    const ClientId client = link().client();
    map::Reassign command;
    command.force = writes;
    map::Reassignment& change = command.volumes.emplace_back();
    change.volume = id;
    (writes ? change.read_write : change.read_only).push_back(client);
    SP_AWAIT_CHECK(propose(command));
    if (map().attachment(id, client) == nullptr)
      co_return Error(Code::transient, "the mover was detached while it attached");
    const uint32_t generation = map().attachment(id, client)->generation;
    if (writes) SP_AWAIT_CHECK(core_.confirm(map().index, limits::api_confirm_timeout));
    SP_AWAIT_CHECK(link().propose(map::AttachmentReady{id, client, generation, ""}));
    SP_AWAIT_CHECK(await_attachments([&] { return link().has_attachment(id, generation); }));
    co_return Attached{link().open(id), generation};
  }

  Task<Status> take_copy() {
    SP_AWAIT(writer_, attach(copy_, true));
    co_return {};
  }

  NextStep copy_missing() override {
    if (row().next == 0 || row().next == copied_) return {};
    return copy_pass();
  }

  Task<Status> copy_pass() {
    copying_ = row().next;
    SP_AWAIT(const Attached reader, attach(copying_, false));
    if (row().next != copying_) co_return {};  // another management service has ended the pass
    copies_.emplace_back(core_.host, reader.device, writer_.device,
                         SnapshotCopy::Plan{.since = row().snapshot, .start = row().position});
    SP_AWAIT_CHECK(run_copies());
    copies_.clear();
    copied_ = copying_;
    co_return {};
  }

  // For people, and for the service that continues the pass.
  void save_positions() override {
    if (saving_.is_pending() || row().next != copying_) return;
    saving_ = shared_.job.propose_or_report(
        map::NotePass{volume_, copy_, copying_, copies_.front().position(), false});
  }

  map::Command pass_command(uint32_t hold_ms) const override {
    return map::BeginPass{volume_, copy_, hold_ms != 0, core_.host.clock.wall_ms()};
  }

  Task<Status> complete_pass() override {
    return propose(map::NotePass{volume_, copy_, copied_, 0, true});
  }

  void forget_destination() override { writer_ = {}; }

  void log_failure(const Error& why) const override {
    core_.host.log.info("moving a volume has to wait",
                        {{"volume", volume_}, {"why", why.message()}});
  }

  const VolumeId volume_, copy_;
  Attached writer_;
  VolumeId copying_ = 0, copied_ = 0;  // snapshots of passes
  Task<> saving_;
};

}  // namespace

std::unique_ptr<MoveEngine> make_move(MoverShared& shared, const map::Move& row) {
  MoveStatus& status = shared.job.core().shared<MoveProgress>().moves[row.volume];
  return std::make_unique<TemplateMove>(shared, status, row);
}

}  // namespace sp::mgmt
