// sp-sim: runs whole simulated clusters under faults, one per seed, and checks the promises of
// sp-guarantees(7).
//
//   sp-sim [--seeds N] [--first-seed S] [--nodes N] [--time DURATION] [--jobs N]
//          [--until-failure] [--shrink] [--drawn] [--set NAME=VALUE]... [--without-faults NUMBERS]
//          [--watch VOLUME:BLOCK] [--list-knobs] [--probes] [--require-probes] [--plant NAME]
//          [--list-planted] [--verbose]
//   sp-sim --scale [--first-seed S] [--set NAME=VALUE]... [--compare NAME=VALUE]... [--list-knobs]
//
// Exit codes: 0 every run kept the promises; 1 some did not; 2 wrong usage.
#include <malloc.h>

#include <chrono>
#include <cstdio>

#include "platform/base/planted.h"
#include "sim/focus.h"
#include "sim/report.h"
#include "sim/scale/scale_batch.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/options.h"

using namespace sp;

namespace {

Status choose_bug(const std::string& name) {
  if (name.empty()) return {};
  const auto bugs = planted_bugs_of(name);
  if (bugs.empty())
    return Error(Code::invalid, "--plant: no bug '" + name + "'; see --list-planted");
#ifdef SP_PLANTED
  planted_now = bugs;
  return {};
#else
  return Error(Code::invalid,
               "--plant: this program was built without planted bugs; use one of a build with "
               "-DSP_PLANTED=ON (make planted)");
#endif
}

}  // namespace

int main(int argc, char** argv) {
  // A run frees and takes memory all the time: given back to the kernel, it would come as new
  // pages.
  mallopt(M_MMAP_THRESHOLD, 1 << 30);
  mallopt(M_TRIM_THRESHOLD, 1 << 30);
  cli::Options options("sp-sim", "Simulate clusters under faults, and check their guarantees.");
  std::optional<uint64_t> seeds, first_seed, nodes, jobs;
  std::chrono::milliseconds time = std::chrono::seconds(15);
  std::string plant, without, watch;
  std::vector<std::string> set, compare;
  bool verbose = false, list_planted = false, list_knobs = false, probes = false, shrink = false,
       drawn = false, scale = false, list_focuses = false;
  sim::ScaleBatch at_scale;
  sim::BatchOptions batch;
  options
      .number("--seeds", 1, UINT32_MAX, seeds, "Number of runs, one for each seed (default 100).")
      .number("--first-seed", 0, UINT64_MAX / 2, first_seed,
              "Seed of the first run; each further run adds 1 (default 1).")
      .number("--nodes", 1, 63, nodes,
              "Number of storage nodes in each cluster (default: 3 to 7, chosen by the seed).")
      .duration("--time", time, "Simulated time during which faults happen (default 15s).")
      .number("--jobs", 1, 256, jobs,
              "Number of parallel runs, each in its own process (default 1).")
      .flag("--until-failure", batch.until_failure,
            "Stop at the first failure, and print the number of seeds tried and the checker.")
      .flag("--drawn", drawn,
            "Print the settings and the replay command of every run, not only of failed runs.")
      .flag("--probes", probes,
            "Print how often the runs reached each probe (a marker on a rare code path).")
      .flag("--require-probes", batch.require_probes,
            "Fail if no run reached a probe, although there were enough runs.")
      .text("--plant", "NAME", plant,
            "Turn on this planted bug (needs a build with -DSP_PLANTED=ON).")
      .flag("--list-planted", list_planted, "List the planted bugs and exit.")
      .flag("-v,--verbose", verbose, "Print the log lines of all services with their virtual time.")
      .flag("--shrink", shrink, "Reduce the first failed run to a smaller run that still fails.")
      .list("--set", "NAME=VALUE", set,
            "Set a knob (a setting that the seed normally chooses); see --list-knobs.")
      .text("--focus", "NAME", batch.focus,
            "Set the knobs with which few seeds reach one kind of fault.")
      .flag("--list-focuses", list_focuses, "List the names for --focus, and exit.")
      .text("--without-faults", "NUMBERS", without,
            "Omit the faults with these numbers, such as 3,7-9.")
      .text("--watch", "VOLUME:BLOCK", watch, "Print the last events of this block, such as 2:17.")
      .flag("--list-knobs", list_knobs, "List the knobs with their ranges and meanings, and exit.")
      .flag("--scale", scale,
            "Measure the control plane of a large cluster, in place of runs with faults.")
      .list("--compare", "NAME=VALUE", compare,
            "With --scale, add a run in which this knob is different.")
      .check([&] { return choose_bug(plant); })
      .check([&]() -> Status {
        if (!scale && !compare.empty()) return Error(Code::invalid, "--compare needs --scale");
        if (!batch.focus.empty()) SP_CHECK(sim::add_focus(batch.focus, batch.run.pins));
        if (!scale) return sim::choose(batch.run, set, without, watch);
        if (seeds || jobs || !batch.focus.empty() || !without.empty() || !watch.empty() || shrink ||
            verbose || probes)
          return Error(Code::invalid,
                       "--scale goes only with --set, --compare, --nodes, --first-seed and "
                       "--list-knobs");
        if (nodes) set.push_back("nodes=" + std::to_string(*nodes));
        SP_TRY(at_scale, sim::choose_scale(set, compare));
        return {};
      });
  if (auto code = options.parse(argc, argv)) return *code;
  if (list_planted || list_focuses) {
    list_planted ? sim::print_planted() : sim::print_focuses();
    return cli::exit_done;
  }
  if (list_knobs) {
    scale ? sim::print_scale_knobs() : sim::print_knobs();
    return cli::exit_done;
  }
  if (scale)
    return sim::print_scale_runs(first_seed.value_or(1), at_scale) ? cli::exit_done
                                                                   : cli::exit_failed;
  batch.run.seed = first_seed.value_or(1);
  batch.seeds = seeds.value_or(100);
  batch.jobs = static_cast<uint32_t>(jobs.value_or(1));
  if (nodes) batch.run.pins[sim::Knob::nodes] = static_cast<int64_t>(*nodes);
  batch.run.faults_for = time;
  if (verbose)
    batch.run.line_sink = [](std::string_view line) {
      std::printf("%.*s\n", static_cast<int>(line.size()), line.data());
    };
  batch.ended = [&](uint64_t seed, const sim::ClusterRunResult& result) {
    sim::print_run(batch.run, seed, result, drawn || batch.seeds == 1);
  };
  const auto begin = std::chrono::steady_clock::now();
  const sim::BatchTotals totals = sim::run_batch(batch);
  const std::chrono::duration<double> real = std::chrono::steady_clock::now() - begin;
  if (shrink && totals.failures > 0)
    sim::print_shrunk(batch.run, totals.first_failure, totals.first_checker);
  return sim::print_totals(batch, totals, real.count(), probes) ? cli::exit_done : cli::exit_failed;
}
