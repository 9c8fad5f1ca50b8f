#include "tools/volume/stream_verbs.h"

#include <fmt/format.h>

#include "backup/stream/fd_stream_linux.h"
#include "backup/stream/stream_reader.h"
#include "backup/volumecare/site_config.h"
#include "platform/base/units.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/exit_code.h"
#include "tools/volume/volume_work.h"

namespace sp::replicate {

namespace {

// Reads a whole stream; needs no cluster.
int verify(cli::Remote& remote, const StreamValues& v) {
  std::shared_ptr<Verifying> verifying;
  const int code = run_work("sp-snap", [&](cli::Daemon& daemon) -> Result<std::shared_ptr<void>> {
    daemon.on_stop = [&daemon, &verifying] {
      verifying.reset();  // it waits for the reactor, which goes first
      daemon.finish(Error(Code::interrupted, "interrupted"));
    };
    SP_TRY(OpenedSource opened, open_source(daemon.host(), daemon.real().watcher(), v.file));
    verifying = std::make_shared<Verifying>(
        std::move(opened.source), [&daemon](Status whole) { daemon.finish(std::move(whole)); });
    return std::shared_ptr<void>();
  });
  if (code != cli::exit_done) return code;
  const Decoder& stream = verifying->reader().decoder();
  const Head& head = stream.head();
  cli::Table table({{"name", "NAME"},
                    {"size", "SIZE"},
                    {"base", "BASE"},
                    {"start", "START"},
                    {"content", "CONTENT"},
                    {"records", "RECORDS"},
                    {"digest", "DIGEST"},
                    {"snapshot", "ID"}});
  table.add({head.name, cli::Bytes64{head.size_bytes}, head.base_name, cli::Bytes64{head.start},
             cli::Bytes64{stream.content_bytes()}, stream.records(),
             fmt::format("{:016x}", stream.digest()), head.snapshot});
  table.print(remote.output);
  return code;
}

Status check_send(const StreamValues& v) {
  if (v.token.empty()) {
    if (!v.snapshot.empty()) return {};
    return Error(Code::invalid, "name a snapshot, or give --resume");
  }
  if (!v.snapshot.empty() || !v.other.empty())
    return Error(Code::invalid, "--resume says which snapshot it is, and from what: give it alone");
  return cli::checked(Token::parse(v.token));
}

}  // namespace

Result<Snapshot> find_snapshot(cli::Remote& remote, const std::string& name, bool or_volume) {
  const std::string part = api::path_part(name);
  auto row = remote.get("Snapshot/" + part);
  if (!row.ok() && or_volume && row.error().code() == Code::not_found)
    row = remote.get("Volume/" + part);
  if (!row.ok()) return std::move(row).error();
  return snapshot_of(row->elements().empty() ? *row : row->elements().front());
}

Result<api::Value> rows_for_identity(cli::Remote& remote, const std::string& identity) {
  api::Value::Array all;
  if (identity.empty()) return api::Value(std::move(all));
  for (const api::ListFilter& filter : {api::ListFilter{.name = "~" + api::global_id_of(identity)},
                                        api::ListFilter{.tags = {{origin_tag, identity}}}}) {
    SP_TRY(const api::Value rows, remote.get_at_least("SnapshotsList", filter, snapshot_members()));
    all.insert(all.end(), rows.elements().begin(), rows.elements().end());
  }
  return api::Value(std::move(all));
}

void add_stream_verbs(cli::Options& options, cli::Remote& remote, StreamValues& v) {
  const auto is_here = [&remote] { return remote.check_own_cluster(); };
  auto& comparing = options.verb(
      "diff", "List the ranges that hold data in a snapshot, or that changed since it.");
  comparing.argument("SNAPSHOT", v.snapshot, "Name of a snapshot, or ~ID.");
  comparing.optional_argument("LATER", v.other, "Snapshot or volume to compare with SNAPSHOT.");
  comparing.flag("--total", v.total, "Print only the totals.");
  comparing.check(is_here).run([&] { return diff(remote, v); });

  auto& sending = options.verb("send", "Write a snapshot to standard output as a stream.");
  sending.optional_argument("SNAPSHOT", v.snapshot, "Name of the snapshot, or ~ID.");
  sending.text("--from", "SNAPSHOT", v.other, "Send only the differences from this snapshot.");
  sending.text("--resume", "TOKEN", v.token,
               "Resume an interrupted stream, with the token that the receiver printed.");
  sending.check(is_here).check([&] { return check_send(v); }).run([&] { return send(remote, v); });

  auto& receiving =
      options.verb("receive", "Create a snapshot from a stream of 'send' on standard input.");
  receiving.argument("NEW", v.snapshot, "Name of the new snapshot.");
  receiving.text("--template", "NAME", v.template_name,
                 "Template of the new snapshot (default: the template name in the stream).");
  receiving.list("--tag", "NAME=VALUE", v.tags, "Add a tag. May be repeated.");
  receiving.duration("--delete-after", v.delete_after,
                     "Delete the snapshot automatically after this time (default: never).");
  receiving.flag("--token", v.show_token,
                 "Print the token that resumes an interrupted stream, and receive nothing.");
  receiving.check([&] { return cli::check_tags(v.tags); });
  receiving.check([&] { return cli::checked_name(api::NameKind::snapshot, v.snapshot); });
  receiving.check(is_here).run([&] { return receive(remote, v); });

  auto& verifying =
      options.verb("verify", "Check that a stream is complete and intact. Needs no cluster.");
  verifying.argument("FILE", v.file, "File with the stream, or - for standard input.");
  verifying.run([&] { return verify(remote, v); });
}

}  // namespace sp::replicate
