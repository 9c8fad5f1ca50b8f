// Calls about disks that are taken out, tested and scrubbed (map/disk_care.h).
#include "api/fields.h"
#include "mgmt/calls.h"

namespace sp::api {

namespace {

// What is wanted of the disk that the path names; the request says nothing else.
template <class Function>
void change_care(const ContextPtr& context, Function change) {
  const map::Disk* disk = disk_argument(*context);
  if (disk == nullptr) return;
  Fields fields(context->json());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  map::CareForDisk command;
  command.disk = disk->id;
  command.now_ms = context->time_ms();
  change(command);
  context->command(command, [context](uint64_t) { context->reply_ok(); });
}

void disk_eject(const ContextPtr& context) {
  const map::Disk* disk = disk_argument(*context);
  if (disk == nullptr) return;
  Fields fields(context->json());
  if (const Status status = fields.finish(); !status.ok()) return context->fail(status.error());
  map::TakeDiskOut command;
  command.disk = disk->id;
  command.why = "ejected by an administrator";
  command.retire = true;
  command.now_ms = context->time_ms();
  context->command_and_confirm(command);
}

void disk_retest(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.test = true; });
}
void disk_allow_reads(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.allow_reads = true; });
}
void disk_scrub_start(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub = true; });
}
void disk_scrub_pause(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub_paused = true; });
}
void disk_scrub_continue(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub_paused = false; });
}

}  // namespace

CallRows trial_calls() {
  static constexpr Call rows[] = {
      {"POST", "DiskEject/{disk}", disk_eject, "Take a disk out of use.", needs(Role::operator_)},
      {"POST", "SpDiskRetest/{disk}", disk_retest,
       "Test a disk that is out of use, and return it to use if it passes.",
       needs(Role::operator_)},
      {"POST", "SpDiskAllowReads/{disk}", disk_allow_reads,
       "Let a disk answer reads without the other copies, although its data may be stale.",
       needs(Role::operator_)},
      {"POST", "DiskScrubStart/{disk}", disk_scrub_start,
       "Start to scrub a disk, which verifies all of its data.", needs(Role::operator_)},
      {"POST", "DiskScrubPause/{disk}", disk_scrub_pause,
       "Pause all scrubbing of a disk until DiskScrubContinue.", needs(Role::operator_)},
      {"POST", "DiskScrubContinue/{disk}", disk_scrub_continue, "Continue the scrubbing of a disk.",
       needs(Role::operator_)},
  };
  return rows;
}

}  // namespace sp::api
