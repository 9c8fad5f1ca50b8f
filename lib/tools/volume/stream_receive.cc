// sp-snap receive: makes a snapshot of a stream from standard input. It arrives in a volume of its
// own, so that what has the snapshot's name is always whole.
#include "backup/stream/receive.h"

#include <fmt/format.h>

#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/exit_code.h"
#include "tools/volume/landing_volume.h"
#include "tools/volume/source_size_linux.h"
#include "tools/volume/volume_work.h"

namespace sp::replicate {

namespace {

constexpr auto mark_interval = std::chrono::seconds(5);  // what a process that dies may lose

struct Arriving {
  Arriving(cli::Remote& remote_, const StreamValues& values)
      : remote(remote_), volume(remote_, values) {}
  Result<std::shared_ptr<void>> start(cli::Daemon& daemon);
  void land(cli::Daemon& daemon);
  void receive(client::Standalone& attached);
  void keep_mark(member::Member& member, VolumeId id);
  void end();
  bool should_drop() const;
  Token token() const {
    const uint64_t now = receiving ? receiving->complete_to() : 0;
    return {head.snapshot, head.base, std::max(complete_to, now)};
  }

  cli::Remote& remote;
  LandingVolume volume;
  bool landed = false, lacked_space = false, is_resumed = false;
  Head head;
  uint64_t complete_to = 0;  // by an earlier stream; in the end also by this one
  std::unique_ptr<StreamReader> reader;
  std::unique_ptr<io::Timer> marking;
  std::unique_ptr<VolumeWork> work;
  std::unique_ptr<Receiving> receiving;
};

Result<std::shared_ptr<void>> Arriving::start(cli::Daemon& daemon) {
  SP_TRY(OpenedSource opened, open_source(daemon.host(), daemon.real().watcher(), "-"));
  daemon.on_stop = [&daemon] { daemon.finish(Error(Code::interrupted, "interrupted")); };
  reader = std::make_unique<StreamReader>(std::move(opened.source));
  reader->next([this, &daemon](Result<StreamReader::Record> first) {
    if (!first.ok()) return daemon.finish(std::move(first).error());
    head = reader->head();
    land(daemon);
  });
  return std::shared_ptr<void>(nullptr, [this](void*) { end(); });
}

// What needs the reactor goes before that does.
void Arriving::end() {
  complete_to = token().offset;
  lacked_space = work && work->lacked_space();
  receiving.reset();
  marking.reset();
  work.reset();
  reader.reset();
}

// Nothing else goes on in this process yet: the calls may wait.
void Arriving::land(cli::Daemon& daemon) {
  const auto there = volume.land(head);
  if (!there.ok()) return daemon.finish(there.error());
  complete_to = *there;
  landed = true;
  is_resumed = complete_to != 0;
  // What an earlier stream has brought needs no more space.
  const auto least_bytes = [this](uint64_t) -> Task<uint64_t> {
    return complete_to == 0 ? least_bytes_of_input() : 0;
  };
  const WorkOptions options{.volume = volume.name(),
                            .rights = map::Rights::read_write,
                            .program = "sp-snap receive",
                            .size_bytes = head.size_bytes,
                            .fit = fit_check(remote, volume.name(), least_bytes)};
  auto started = VolumeWork::start(
      daemon, remote, options, [this](client::Standalone& attached) { receive(attached); },
      [this] { return reader->decoder().position(); });
  if (!started.ok()) return daemon.finish(std::move(started).error());
  work = std::move(started).value();
}

void Arriving::receive(client::Standalone& attached) {
  const map::Volume* const row = attached.member().map().find_volume(volume.name());
  if (row == nullptr) return work->end(Error(Code::not_found, volume.name() + " was renamed"));
  receiving =
      std::make_unique<Receiving>(work->host(), *reader, attached.volume(),
                                  [this](Status received) { work->end(std::move(received)); });
  marking = std::make_unique<io::Timer>(work->host().reactor);
  keep_mark(attached.member(), row->id);
}

void Arriving::keep_mark(member::Member& member, VolumeId id) {
  marking->arm(mark_interval, [this, &member, id] {
    const map::UpdateVolume update{.volume = id, .tags = {{token_tag, token().text()}}};
    member.command(update, [](const Result<uint64_t>&) {});
    keep_mark(member, id);
  });
}

// Progress stays for --resume, unless this command alone has left the disks nearly full with it.
bool Arriving::should_drop() const {
  if (!lacked_space || is_resumed) return false;
  if (complete_to == 0) return true;
  const auto space = remote.call(api::SpIncomingSpace{volume.name()});
  return space.ok() && space->stays_full;
}

}  // namespace

int receive(cli::Remote& remote, const StreamValues& v) {
  Arriving arriving(remote, v);
  if (v.show_token) return arriving.volume.print_mark();
  int code = run_work("sp-snap", [&](cli::Daemon& daemon) { return arriving.start(daemon); });
  if (!arriving.landed) return code;
  if (code == cli::exit_done) {
    const Status taken = arriving.volume.become_snapshot(arriving.head);
    if (taken.ok()) {
      fmt::print("snapshot {} received\n", v.snapshot);
      return code;
    }
    code = remote.failed(taken.error());
  }
  if (arriving.should_drop()) {
    const Status removed = arriving.volume.remove();
    if (removed.ok()) {
      fmt::print(stderr, "sp-snap: what had arrived was deleted, to free its space\n");
      return code;
    }
    remote.failed(removed.error());
  }
  const Token token = arriving.token();
  if (const Status marked = arriving.volume.mark(token); !marked.ok())
    remote.failed(marked.error());
  fmt::print(stderr, "sp-snap: to go on: sp-snap send --resume {} | sp-snap receive {}\n",
             token.text(), v.snapshot);
  if (arriving.lacked_space)
    fmt::print(stderr, "sp-snap: to free its space: sp-volume delete {} --now --yes\n",
               arriving.volume.name());
  return code;
}

}  // namespace sp::replicate
