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

}  // namespace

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
void disk_scrub_start(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub = true; });
}
void disk_scrub_pause(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub_paused = true; });
}
void disk_scrub_continue(const ContextPtr& context) {
  change_care(context, [](map::CareForDisk& command) { command.scrub_paused = false; });
}

}  // namespace sp::api
