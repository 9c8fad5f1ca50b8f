// sp-snap send: a snapshot, or what differs from an earlier one, to standard output.
#include "backup/stream/send.h"

#include <optional>

#include "backup/stream/fd_stream_linux.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/exit_code.h"
#include "tools/volume/cluster_disk_linux.h"
#include "tools/volume/stream_verbs.h"
#include "tools/volume/volume_work.h"

namespace sp::replicate {

namespace {

struct Plan {
  Snapshot snapshot;
  std::optional<Snapshot> base;
  uint64_t start = 0;
};

Result<Plan> plan(cli::Remote& remote, const StreamValues& v) {
  Plan plan;
  if (v.token.empty()) {
    SP_TRY(plan.snapshot, find_snapshot(remote, v.snapshot, false));
    if (v.other.empty()) return plan;
    SP_TRY(plan.base, find_snapshot(remote, v.other, false));
    return plan;
  }
  SP_TRY(const Token token, Token::parse(v.token));
  SP_TRY(const api::Value rows, rows_for_identity(remote, token.snapshot));
  SP_TRY(plan.snapshot, with_identity(rows, token.snapshot, "the snapshot of the token"));
  if (!token.base.empty()) {
    SP_TRY(const api::Value bases, rows_for_identity(remote, token.base));
    SP_TRY(plan.base, with_identity(bases, token.base, "the snapshot that it was to differ from"));
  }
  plan.start = token.offset;
  return plan;
}

struct Running {
  std::unique_ptr<VolumeWork> work;
  std::unique_ptr<Sending> sending;  // destroyed first
};

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::Remote& remote,
                                    const Plan& plan) {
  SP_CHECK(check_no_cluster_disk("-"));
  SP_TRY(auto sink, open_sink(daemon.host(), daemon.real().watcher(), "-", false));
  auto running = std::make_shared<Running>();
  Running* const raw = running.get();
  const WorkOptions options{.volume = "~" + std::to_string(plan.snapshot.id),
                            .program = "sp-snap send",
                            .size_bytes = plan.snapshot.size_bytes};
  const VolumeId since = plan.base ? plan.base->id : 0;
  const Head head = head_of(plan.snapshot, plan.base, plan.start);
  auto begin = [raw, head, since,
                sink = std::make_shared<std::unique_ptr<ByteSink>>(std::move(sink))](
                   client::Standalone& attached) {
    raw->sending = std::make_unique<Sending>(
        raw->work->host(), attached.volume(), attached.volume(), std::move(*sink), head, since,
        [raw](Status sent) { raw->work->end(std::move(sent)); });
  };
  SP_TRY(raw->work, VolumeWork::start(daemon, remote, options, std::move(begin), [raw] {
           return raw->sending ? raw->sending->position() : 0;
         }));
  return std::shared_ptr<void>(std::move(running));
}

}  // namespace

int send(cli::Remote& remote, const StreamValues& v) {
  const auto what = plan(remote, v);
  if (!what.ok()) return remote.failed(what.error());
  return run_work("sp-snap", [&](cli::Daemon& daemon) { return start(daemon, remote, *what); });
}

}  // namespace sp::replicate
