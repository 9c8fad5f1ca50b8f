// sp-scrub: reads and verifies what disks hold, and mends it from other copies.
//   sp-scrub start | pause | continue [DISK ...] | status
// Exit codes: sp(7). Disks are verified by themselves all the time: sp-scrub(8).
#include "cli/disks.h"

using namespace sp;

int main(int argc, char** argv) {
  std::vector<std::string> disks;
  cli::Options options("sp-scrub",
                       "Verify the data on disks, and repair damage from other copies.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help, const char* call, const char* done) {
    options.verb(name, help)
        .optional_arguments("DISK", disks, "Disk numbers (default: all disks that are up).")
        .check([&] { return cli::check_disk_numbers(disks); })
        .run([&, call, done] { return cli::change_disks(remote, call, disks, done); });
  };
  verb("start", "Start a new scrub now, from the beginning of each disk.", "DiskScrubStart",
       "scrubbing begins");
  verb("pause", "Pause scrubbing until 'continue' is run.", "DiskScrubPause",
       "scrubbing is paused");
  verb("continue", "Resume scrubbing where it was paused.", "DiskScrubContinue",
       "scrubbing goes on");
  options.verb("status", "Show the progress of each disk, and the damage found.").run([&] {
    return remote.list("DisksList", cli::columns::scrubs, [](const api::Value& disk) {
      return disk["generationLeft"].integer_or_zero() == -1;
    });
  });
  return options.execute(argc, argv);
}
