#include "access/nfs/steps_linux.h"

#include <fmt/format.h>

#include "access/attach/sectors.h"
#include "access/nfs/errand_linux.h"
#include "access/nfs/file_system_linux.h"
#include "access/nfs/ganesha_config.h"
#include "access/nfs/held_device.h"
#include "access/nfs/next_owner.h"
#include "access/nfs/record_space_linux.h"
#include "access/nfs/server_linux.h"
#include "cluster/map/share_options.h"
#include "cluster/map/target_rules.h"
#include "platform/base/reason.h"

namespace sp::share {

namespace {

constexpr auto confirm_patience = std::chrono::seconds(2);

class LinuxSteps final : public Steps {
 public:
  LinuxSteps(const Machine& machine, const Ownership& ownership)
      : machine_(machine),
        host_(machine.real.host()),
        own_(ownership),
        name_(std::to_string(own_.volume)),
        mount_point_(machine.mounts_folder + '/' + name_),
        timer_(host_.reactor) {}
  ~LinuxSteps() override { *alive_ = false; }

  void confirm(Done done) override {
    member().confirm(own_.since, confirm_patience, begin(std::move(done)));
  }

  void inspect(const map::Share& share, Callback<void(Result<Content::Kind>)> done) override {
    close();
    share_id_ = option_of(share, map::share_option::id);
    auto volume = own_.volumes.open(own_.volume, room_wait_of(row()), own_.shortcuts);
    inspected_ = std::move(done);
    done_ = [this](Status status) {
      if (!status.ok()) return inspected_.call_once(std::move(status).error());
      inspected_.call_once(content_.kind);
    };
    if (!volume) return end(Error(Code::transient, "its volume is changing to another member"));
    unattached_ = std::make_unique<HeldDevice>(host_, std::move(volume), [this, alive = alive_] {
      if (*alive) device_ = nullptr;
    });
    device_ = unattached_.get();
    waits_for_volume_ = true;
    inspection_ = std::make_unique<Inspection>(*device_, share_id_, [this](Result<Content> found) {
      if (found.ok()) content_ = *found;
      end(found.ok() ? Status() : std::move(found).error());
    });
  }

  void mark(Done done) override {
    mark_ = mark_of(share_id_);
    waits_for_volume_ = true;
    device_->write(0, mark_.bytes(), begin(std::move(done)));
  }

  void attach(Done done) override {
    done_ = std::move(done);
    attached_bytes_ = device_->size_bytes();
    const uint32_t sector_bytes = attach::sector_bytes_of(row().tags);
    machine_.devices.attach({.name = name_, .id = own_.volume, .sector_bytes = sector_bytes},
                            std::move(unattached_),
                            [this, alive = alive_](Result<std::string> path) {
                              if (!*alive) return;
                              for (const attach::AttachedDevice& device : machine_.devices.list())
                                if (device.name == name_) node_ = device.node;
                              end(path.ok() ? Status() : std::move(path).error());
                            });
  }

  void tell_ready(Done done) override {
    // A share moves only after it was served once, and its new attachments are ready from the
    // start.
    if (member().map().remote_exports.contains(own_.volume)) return begin(std::move(done))({});
    ask(map::AttachmentReady{own_.volume, own_.volumes.self(), own_.generation, node_},
        std::move(done));
  }
  void hand_on(Done done) override {
    if (owner_of(member().map(), own_.volume) == own_.volumes.self())
      return ask(map::MoveExport{own_.volume, next_owner(member().map(), own_.volume)},
                 std::move(done));
    begin(std::move(done))(Error(Code::stale, "it is another node's"));
  }

  void format(const map::Share& share, bool wipe, Done done) override {
    done_ = std::move(done);
    const std::string wanted = option_of(share, map::share_option::file_system);
    const bool xfs = wanted.empty() ? row().size_bytes >= map::xfs_bytes_min : wanted == "xfs";
    auto command = mkfs_command(xfs, wipe, node_);
    if (!command.ok()) return end(std::move(command).error());
    host_.log.info("making a file system", {{"share", share.name}, {"by", command->front()}});
    device_->keep_first_block();
    mkfs_said_.clear();
    auto child = Child::start(machine_.real.watcher(),
                              {.arguments = std::move(*command),
                               .said =
                                   [this](const std::string& line) {
                                     if (mkfs_said_.empty()) mkfs_said_ = line;
                                   },
                               .ended = [this](const Status& status) { formatted(status); }});
    if (!child.ok()) return end(std::move(child).error());
    mkfs_ = std::move(*child);
  }

  void mount(Done done) override {
    done_ = std::move(done);
    failure_.clear();
    device_->forget_error();
    const uint64_t size = device_->size_bytes();
    if (size == attached_bytes_) return mount_with_size(size);
    // Where the kernel cannot resize the device, grow() says so.
    machine_.devices.resized(name_, [this, alive = alive_, size](const Status&) {
      if (*alive) mount_with_size(size);
    });
  }

  void grow(Done done) override {
    done_ = std::move(done);
    const uint64_t size = device_->size_bytes();
    machine_.devices.resized(name_, [this, alive = alive_, size](Status status) {
      if (!*alive) return;
      if (!status.ok() && status.error().code() == Code::refused)
        status = Error(Code::refused, "this kernel cannot resize " + node_ +
                                          " in use: 'sp-share move' makes a new device");
      if (!status.ok()) return end(std::move(status));
      end_with(Errand::grow(mount_point_, content_, size));
    });
  }

  void unmount(Done done) override {
    done_ = std::move(done);
    end_with(Errand::unmount(mount_point_, !abandoned_));
  }
  void detach(Done done) override { machine_.devices.detach(name_, true, begin(std::move(done))); }

  void start_server(const map::Share& share, Done started, Callback<void(Error)> ended) override {
    done_ = std::move(started);
    server_ended_ = std::move(ended);
    to_serve_ = share;
    std::optional<uint64_t> volume_bytes;
    if (member().map().cluster.feature_level >= level_of_record_space)
      volume_bytes = device_->size_bytes();
    run(Errand::prepare(mount_point_, server_name(share), volume_bytes), [this](Status status) {
      // A new mount may cure it.
      if (!status.ok() && status.error().reason() != Reason::hopeless_share)
        failure_ = status.error().message();
      if (status.ok()) remark_ = errand_->findings().remark;
      if (!to_serve_) status = Error(Code::closed, "it is not wanted any more");
      if (status.ok()) status = run_server(*to_serve_, errand_->findings().records);
      if (!status.ok()) end(std::move(status));
    });
  }
  void kill_server() override {
    to_serve_.reset();
    if (server_) server_->kill();
    if (watcher_) watcher_->kill();
  }
  void admit_until(io::Instant end) override {
    admitted_until_ = end;
    if (gate_) gate_->open_until(end);
  }
  Status hold_address(const map::Share& share, bool announce) override {
    return machine_.addresses.hold(share.ip, share.prefix, announce);
  }
  void drop_address(const map::Share& share) override { machine_.addresses.drop(share.ip); }

  void abandon() override {
    abandoned_ = true;
    if (mkfs_) mkfs_->kill();
    if (unattached_) close();
    if (waits_for_volume_) end(Error(Code::closed, "the share was given up"));
    if (device_ != nullptr) device_->abandon();
  }

  Health health() const override {
    if (device_ == nullptr || abandoned_) return {};
    Health health{.fenced = device_->fenced(),
                  .error = device_->error_last(),
                  .failure = failure_,
                  .is_waiting = device_->is_waiting(),
                  .remark = remark_};
    health.gives_up_writes = !health.error.empty() && room_wait_of(row()) != io::Duration::max();
    if (!watcher_) return health;
    health.answers = watcher_->findings().answers;
    if (const auto& failure = watcher_->findings().failure) health.failure = failure->message();
    return health;
  }

 private:
  member::Member& member() const { return own_.volumes.member(); }
  map::Volume row() const { return own_.volumes.row(own_.volume); }

  Done begin(Done done) {
    done_ = std::move(done);
    return [this, alive = alive_](Status status) {
      if (*alive) end(std::move(status));
    };
  }
  // In a turn of its own: what follows may destroy whoever is calling.
  void end(Status status) {
    waits_for_volume_ = false;
    timer_.arm({}, [this, status = std::move(status)] { done_.call_once(status); });
  }

  void ask(const map::Command& command, Done done) {
    done_ = std::move(done);
    member().command(command, [this, alive = alive_](Result<uint64_t> index) {
      if (*alive) end(index.ok() ? Status() : std::move(index).error());
    });
  }

  void close() {
    unattached_.reset();
    inspection_.reset();
  }

  // As clients know the server.
  std::string server_name(const map::Share& share) const {
    const map::Cluster& cluster = member().map().cluster;
    return fmt::format("{:016x}-{}", cluster.id, share.volume);
  }

  void run(Errand::Words words, Done then) {
    auto errand =
        Errand::start(machine_.real.watcher(), machine_.program, std::move(words), std::move(then));
    if (!errand.ok()) return end(std::move(errand).error());
    errand_ = std::move(*errand);
  }
  void end_with(Errand::Words words) {
    run(std::move(words), [this](Status status) { end(std::move(status)); });
  }

  void mount_with_size(uint64_t size) {
    end_with(Errand::mount(mount_point_, content_, size, node_));
  }

  void formatted(const Status& status) {
    mkfs_.reset();
    if (!status.ok())
      return end(mkfs_said_.empty() ? status : Error(Code::failed, "mkfs: " + mkfs_said_));
    device_->forget_error();  // of reading what the volume held before
    content_ = content_of(device_->first_block(), share_id_);
    if (content_.block_bytes == 0)
      return end(Error(Code::failed, "mkfs has made no file system with a journal"));
    device_->put_first_block([this, alive = alive_](Status written) {
      if (*alive) end(std::move(written));
    });
  }

  Status run_server(const map::Share& share, const std::string& records) {
    if (!gate_) {
      SP_TRY(gate_, Gate::make());
      gate_->open_until(admitted_until_);
    }
    SP_TRY(std::string config,
           ganesha_config(member().map().cluster.id, share, mount_point_, records));
    server_.reset();
    SP_TRY(server_, FileServer::start(machine_.real, *gate_,
                                      {share.name, std::move(config),
                                       machine_.servers_folder + '/' + name_, mount_point_, node_,
                                       [this](Status status) { server_started(std::move(status)); },
                                       [this](Error why) { server_ended(std::move(why)); }}));
    return {};
  }

  // Without a watcher there are no answers, so the Keeper starts both again.
  void server_started(Status status) {
    if (status.ok() && to_serve_) {
      auto watcher = Errand::start(machine_.real.watcher(), machine_.program,
                                   Errand::watch(mount_point_, to_serve_->ip),
                                   [this](const Status& end) { watcher_ended(end); });
      if (watcher.ok())
        watcher_ = std::move(*watcher);
      else
        watcher_ended(watcher.error());
    }
    done_.call_once(std::move(status));
  }

  // The watcher must be gone too, because it would keep the file system mounted.
  void server_ended(Error why) {
    if (!watcher_) return server_ended_.call_once(std::move(why));
    server_end_ = std::move(why);
    watcher_->kill();
  }

  void watcher_ended(const Status& status) {
    watcher_.reset();
    if (server_end_) return server_ended(*std::exchange(server_end_, std::nullopt));
    if (to_serve_ && !status.ok())
      host_.log.warning("cannot watch a share",
                        {{"share", to_serve_->name}, {"why", status.error().message()}});
  }

  const Machine& machine_;
  io::Host& host_;
  const Ownership own_;
  const std::string name_, mount_point_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
  Done done_;  // of the step that is under way
  Callback<void(Result<Content::Kind>)> inspected_;
  Callback<void(Error)> server_ended_;
  std::string share_id_, node_, mkfs_said_, failure_, remark_;
  std::optional<map::Share> to_serve_;  // none: the server is to be killed
  Content content_;
  uint64_t attached_bytes_ = 0;
  Buffer mark_;
  bool abandoned_ = false;
  bool waits_for_volume_ = false;  // a step that would never end when `unattached_` goes
  io::Instant admitted_until_;
  std::unique_ptr<Inspection> inspection_;
  HeldDevice* device_ = nullptr;  // `unattached_`, later the AttachManager's
  std::unique_ptr<HeldDevice> unattached_;
  std::unique_ptr<Child> mkfs_;
  std::unique_ptr<Errand> errand_;   // of the step that is under way
  std::unique_ptr<Errand> watcher_;  // from the start of a server until both are gone
  std::optional<Error> server_end_;  // not yet passed on
  std::unique_ptr<Gate> gate_;
  std::unique_ptr<FileServer> server_;
  io::Timer timer_;
};

}  // namespace

std::unique_ptr<Steps> make_steps(const Machine& machine, const Ownership& ownership) {
  return std::make_unique<LinuxSteps>(machine, ownership);
}

}  // namespace sp::share
