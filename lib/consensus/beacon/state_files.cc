#include "consensus/beacon/state_files.h"

#include "consensus/beacon/consensus.h"
#include "platform/base/planted.h"

namespace sp::beacon {

namespace {

constexpr uint64_t page_bytes = 4096;

// A disk that forgets what is written to it: opening a log writes headers.
class Unwritten final : public io::Disk {
 public:
  Unwritten(io::Reactor& reactor, std::unique_ptr<io::Disk> disk)
      : reactor_(reactor), disk_(std::move(disk)) {}
  uint64_t size_bytes() const override { return disk_->size_bytes(); }
  uint32_t alignment() const override { return disk_->alignment(); }
  void read(uint64_t offset, MutableBytes into, io::DiskDone done) override {
    disk_->read(offset, into, std::move(done));
  }
  void write(uint64_t, Bytes, io::DiskDone done) override { succeed(std::move(done)); }
  void write_gathered(uint64_t, std::span<const Bytes>, io::Durable, io::DiskDone done) override {
    succeed(std::move(done));
  }
  void flush(io::DiskDone done) override { succeed(std::move(done)); }
  void discard(uint64_t, uint64_t, io::DiskDone done) override { succeed(std::move(done)); }

 private:
  void succeed(io::DiskDone done) {
    reactor_.post([weak = std::weak_ptr<char>(alive_),
                   box = std::make_unique<io::DiskDone>(std::move(done))] {
      if (weak.lock()) box->call_once(Status{});
    });
  }
  io::Reactor& reactor_;
  std::shared_ptr<char> alive_ = std::make_shared<char>();
  std::unique_ptr<io::Disk> disk_;
};

struct Reading : std::enable_shared_from_this<Reading> {
  io::Host& host;
  StatePaths paths;
  Callback<void(Result<StateFiles>)> done;
  std::unique_ptr<RaftLog::Opened> log;
  std::optional<SnapshotFile::Found> own;
  std::optional<Error> error;
  std::shared_ptr<void> opening;
  std::unique_ptr<SnapshotFile> snapshots;

  Reading(io::Host& host_, StatePaths paths_) : host(host_), paths(std::move(paths_)) {}

  // In a later turn: a completion must not destroy its disk.
  void later(void (Reading::*next)()) {
    host.reactor.post([self = shared_from_this(), next] { ((*self).*next)(); });
  }
  Result<std::unique_ptr<io::Disk>> open(const std::string& path) const {
    SP_TRY(auto disk, host.disks.open(path, {.mode = io::OpenOptions::Mode::read_only}));
    return std::unique_ptr<io::Disk>(std::make_unique<Unwritten>(host.reactor, std::move(disk)));
  }
  void fail(Error error) {
    opening.reset();
    snapshots.reset();
    done.call_once(std::move(error));
  }

  void start() {
    auto disk = open(paths.log);
    if (!disk.ok()) return fail(std::move(disk).error());
    opening = RaftLog::open(std::move(disk).value(), 0, [self = shared_from_this()](auto opened) {
      if (opened.ok())
        self->log = std::move(opened).value();
      else
        self->error = std::move(opened).error();
      self->later(&Reading::log_opened);
    });
  }

  void log_opened() {
    opening.reset();
    if (error) return fail(std::move(*error).with(paths.log));
    auto disk = open(paths.snapshot);
    if (!disk.ok() && disk.error().code() == Code::not_found) return make();
    if (!disk.ok()) return fail(std::move(disk).error());
    const uint64_t capacity = ((*disk)->size_bytes() / 2 - page_bytes) / page_bytes * page_bytes;
    snapshots =
        std::make_unique<SnapshotFile>(std::move(disk).value(), capacity, log->identity.log_id);
    snapshots->load([self = shared_from_this()](auto found) {
      if (found.ok()) self->own = std::move(found).value();
      self->later(&Reading::make);
    });
  }

  void make() {
    snapshots.reset();
    auto files = made();
    log.reset();
    if (!files.ok()) return fail(std::move(files).error().with(paths.log));
    done.call_once(std::move(files));
  }

  Result<StateFiles> made() const {
    SP_TRY(const Beginning beginning, beginning_of(*log, own, paths.log));
    SP_TRY(const auto state, state::State::create_empty(""));
    if (!beginning.bytes.empty()) SP_CHECK(state->restore(beginning.bytes));
    for (const raft::LogEntry& entry : log->restored.entries) {
      if (entry.kind != raft::EntryKind::command || entry.index <= state->applied_index()) continue;
      const auto envelope = decode_envelope(entry.data);
      const auto command = envelope ? map::decode(envelope->command) : std::nullopt;
      if (!command)
        return Error(Code::damaged, "entry " + std::to_string(entry.index) +
                                        " is a command that this version does not know; use the "
                                        "programs of the newest node");
      state->apply(entry.index, *command);
    }
    return StateFiles{log->identity, log->restored.base.index + log->restored.entries.size(),
                      log->restored.hard_state.term, log->lost_from, state->map()};
  }
};

struct Making : std::enable_shared_from_this<Making> {
  io::Host& host;
  StatePaths paths;
  FirstVoter voter;
  raft::Index index = 0;
  std::vector<std::byte> state;
  RaftLogIdentity identity;
  Callback<void(Status)> done;
  Status outcome;
  std::unique_ptr<SnapshotFile> snapshots;
  std::unique_ptr<io::Disk> disk;

  explicit Making(io::Host& host_) : host(host_) {}

  void end_with(const Status& status) {
    outcome = status;
    host.reactor.post([self = shared_from_this()] {
      self->snapshots.reset();
      self->disk.reset();
      self->done.call_once(std::move(self->outcome));
    });
  }

  // The log comes last: without it there is no state here.
  void start() {
    auto file = host.disks.open(paths.snapshot,
                                {.mode = io::OpenOptions::Mode::create,
                                 .size_bytes = SnapshotFile::disk_bytes(identity.snapshot_bytes)});
    if (!file.ok()) return end_with(std::move(file).error());
    snapshots = std::make_unique<SnapshotFile>(std::move(file).value(), identity.snapshot_bytes,
                                               identity.log_id);
    snapshots->write(index, std::move(state), [self = shared_from_this()](const Status& status) {
      if (!status.ok()) return self->end_with(Error(status.error()).with(self->paths.snapshot));
      self->make_log();
    });
  }

  void make_log() {
    auto file = host.disks.open(paths.log, {.mode = io::OpenOptions::Mode::create,
                                            .size_bytes = identity.disk_bytes(),
                                            .reserve_bytes = identity.reserved_bytes()});
    if (!file.ok()) return end_with(std::move(file).error());
    disk = std::move(file).value();
    raft::Mark base{index, voter.term, {}};
    base.config.members.push_back({voter.node, identity.log_id, true});
    RaftLog::format(*disk, identity, base,
                    [self = shared_from_this()](const Status& status) { self->end_with(status); });
  }
};

}  // namespace

void read_state_files(io::Host& host, const StatePaths& paths,
                      Callback<void(Result<StateFiles>)> done) {
  auto reading = std::make_shared<Reading>(host, paths);
  reading->done = std::move(done);
  reading->later(&Reading::start);
}

void make_state_files(io::Host& host, const StatePaths& paths, const map::Map& map,
                      const FirstVoter& voter, Callback<void(Status)> done) {
  auto making = std::make_shared<Making>(host);
  making->paths = paths;
  making->voter = voter;
  making->index = map.index;
  making->state = state::encode_snapshot(map);
  making->identity.cluster = map.cluster.id;
  making->identity.node = voter.node;
  making->identity.frames_bytes = voter.frames_bytes;
  making->identity.snapshot_bytes = voter.snapshot_bytes;
  while (making->identity.log_id == 0) making->identity.log_id = host.random.number();
  making->done = std::move(done);
  host.reactor.post([making] { making->start(); });
}

Result<Beginning> beginning_of(const RaftLog::Opened& log,
                               const std::optional<SnapshotFile::Found>& own,
                               const std::string& log_path) {
  const raft::Index base = log.restored.base.index;
  const raft::Index last = base + log.restored.entries.size();
  // The received snapshot stands at the mark of the log or before; the own one anywhere: what was
  // written when the log went further may be kept although entries were lost since.
  const auto usable = [&](raft::Index index) { return index >= base && index <= last; };
  if (own && (usable(own->index) || SP_PLANTED_BUG(consensus_takes_snapshot_before_log)))
    return Beginning{own->index, own->bytes};
  if (log.snapshot && usable(log.snapshot->mark.index))
    return Beginning{log.snapshot->mark.index, *log.snapshot->bytes};
  if (base == 0) return Beginning{};
  return Error(Code::damaged,
               "the state cannot be made again: the agreement log begins behind entry " +
                   std::to_string(base) + " and ends at " + std::to_string(last) +
                   ", and no snapshot of the state lies there. If other voters are healthy, move " +
                   log_path + " away: this node then comes back as a new member");
}

}  // namespace sp::beacon
