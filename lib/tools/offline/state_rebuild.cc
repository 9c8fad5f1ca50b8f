// What brings a lost state back: a plan, and what is done with it.
#include "platform/io/linux/real_host.h"
#include "rescue/rebuild/apply.h"
#include "tools/cli/exit_code.h"
#include "tools/offline/rescue_places.h"
#include "tools/offline/state_verbs.h"

namespace sp {

namespace {

constexpr const char* program = "sp-state";

int print_remarks(const std::vector<rescue::Remark>& remarks, const cli::OutputOptions& output) {
  cli::Table table({{"subject", "SUBJECT"}, {"text", "WHAT"}});
  for (const rescue::Remark& remark : remarks) table.add({remark.subject, remark.text});
  table.print(output);
  return cli::exit_done;
}

}  // namespace

int rebuild_state(const cli::Remote& remote, const StateWork& work) {
  auto evidence = evidence_of(program, work.from, work.keys);
  if (!evidence.ok()) return cli::fail(program, evidence.error());
  const auto real = io::RealHost::create({.name = program, .log_least = LogLevel::error});
  if (!real.ok()) return cli::fail(program, real.error());
  rescue::Rebuilding how;
  how.voter = static_cast<NodeId>(work.voter.value_or(0));
  how.now_ms = now_ms();
  while (how.era_id == 0) how.era_id = (*real)->host().random.number();
  const auto rebuilt = rescue::rebuild(std::move(evidence).value(), how);
  if (!rebuilt.ok()) return cli::fail(program, rebuilt.error());
  if (!rebuilt->outdated.empty() && !work.outdated)
    return cli::fail(program, Error(Code::refused,
                                    rebuilt->outdated +
                                        ". Give the disks of the other nodes too: one of them may "
                                        "know it. Or save these data with sp-disk-read, and give "
                                        "them up with --outdated"));
  if (const Status written = write_state_file(work.plan, work.overwrite, rebuilt->plan);
      !written.ok())
    return cli::fail(program, written.error());
  return print_remarks(rebuilt->remarks, remote.output);
}

int apply_state(const cli::Remote& remote, const StateWork& work) {
  const auto apply = [&]() -> Result<std::vector<rescue::Remark>> {
    SP_TRY(const cli::Config config, remote.config());
    SP_TRY(const cli::NodeConfig node, remote.own(config));
    SP_TRY(rescue::StateFile plan, rescue::read_plan(work.file));
    SP_CHECK(rescue::check_place(plan, config.cluster_id, node.id));
    SP_TRY(const auto real, io::RealHost::create({.name = program, .log_least = LogLevel::error}));
    std::optional<Result<std::vector<rescue::Remark>>> applied;
    rescue::apply_plan(
        real->host(), std::move(plan), node.state_dir,
        [&applied](auto result) { applied = std::move(result); }, work.keys);
    real->run_until([&applied] { return applied.has_value(); }, std::chrono::hours(24));
    return std::move(*applied);
  };
  const auto remarks = apply();
  return remarks.ok() ? print_remarks(*remarks, remote.output)
                      : cli::fail(program, remarks.error());
}

}  // namespace sp
