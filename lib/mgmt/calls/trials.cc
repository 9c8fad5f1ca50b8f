// Calls about disks that are taken out, tested and scrubbed (map/disk_care.h).
#include "mgmt/calls/arguments.h"

namespace sp::mgmt {

namespace {

// What is wanted of the disk that the path names; the request says nothing else.
Reply change_care(Context& context, map::CareForDisk command) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  SP_CHECK(check_no_members(context));
  command.disk = disk;
  command.now_ms = context.time_ms();
  return context.commit(command);
}

Reply disk_eject(Context& context) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  SP_CHECK(check_no_members(context));
  map::TakeDiskOut command;
  command.disk = disk;
  command.why = "ejected by an administrator";
  command.retire = true;
  command.now_ms = context.time_ms();
  return context.commit_and_confirm(command);
}

Reply disk_retest(Context& context) { return change_care(context, {.test = true}); }
Reply disk_allow_reads(Context& context) { return change_care(context, {.allow_reads = true}); }
Reply disk_scrub_start(Context& context) { return change_care(context, {.scrub = true}); }
Reply disk_scrub_pause(Context& context) { return change_care(context, {.scrub_paused = true}); }
Reply disk_scrub_continue(Context& context) {
  return change_care(context, {.scrub_paused = false});
}

}  // namespace

CallRows trial_calls() {
  return {
      {{"POST", "DiskEject/{disk}", "Take a disk out of use.", needs(Role::operator_)}, disk_eject},
      {{"POST", "SpDiskRetest/{disk}",
        "Test a disk that is out of use, and return it to use if it passes.",
        needs(Role::operator_)},
       disk_retest},
      {{"POST", "SpDiskAllowReads/{disk}",
        "Let a disk answer reads without the other copies, although its data may be stale.",
        needs(Role::operator_)},
       disk_allow_reads},
      {{"POST", "DiskScrubStart/{disk}", "Start to scrub a disk, which verifies all of its data.",
        needs(Role::operator_)},
       disk_scrub_start},
      {{"POST", "DiskScrubPause/{disk}", "Pause all scrubbing of a disk until DiskScrubContinue.",
        needs(Role::operator_)},
       disk_scrub_pause},
      {{"POST", "DiskScrubContinue/{disk}", "Continue the scrubbing of a disk.",
        needs(Role::operator_)},
       disk_scrub_continue}};
}

}  // namespace sp::mgmt
