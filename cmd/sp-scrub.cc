// sp-scrub: reads and verifies what disks hold, and mends it from other copies.
//   sp-scrub start | pause | continue [DISK ...] | status
// Exit codes: sp(7). Disks are verified by themselves all the time: sp-scrub(8).
#include "tools/cli/background_work.h"
#include "tools/cli/disks.h"

using namespace sp;

int main(int argc, char** argv) {
  std::vector<std::string> disks;
  cli::Options options("sp-scrub",
                       "Verify the data on disks, and repair damage from other copies.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return remote.changing(options.verb(name, help))
        .optional_arguments("DISK", disks, "Disk numbers (default: all disks that are up).")
        .check([&] { return cli::check_disk_numbers(disks); });
  };
  const auto change = [&](const char* call, const char* done) {
    return cli::change_disks(remote, call, disks, done);
  };
  auto& starting = verb("start", "Start a new scrub now, from the beginning of each disk.");
  starting.run([&, wait = cli::add_wait_flag(starting, "the scrub is complete")] {
    const auto start = [&] { return change("DiskScrubStart", "scrubbing begins"); };
    return *wait ? cli::await_scrubs(remote, disks, start) : start();
  });
  verb("pause", "Pause scrubbing until 'continue' is run.").run([&] {
    return change("DiskScrubPause", "scrubbing is paused");
  });
  verb("continue", "Resume scrubbing where it was paused.").run([&] {
    return change("DiskScrubContinue", "scrubbing goes on");
  });
  options.verb("status", "Show the progress of each disk, and the damage found.").run([&] {
    return remote.list("DisksList", cli::columns::scrubs, [](const api::Value& disk) {
      return disk["generationLeft"].integer_or_zero() == -1;
    });
  });
  return options.execute(argc, argv);
}
