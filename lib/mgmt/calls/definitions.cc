// SpDefinitionWrite and SpDefinitionRead. For these, the service is a client of its cluster.
#include "api/calls/definitions.h"

#include <fmt/format.h>

#include "backup/sites/home.h"
#include "backup/volumecare/definition.h"
#include "mgmt/moves/mover_link.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr auto definition_patience = std::chrono::seconds(8);  // twice is less than a run waits
constexpr auto definition_tick = std::chrono::milliseconds(50);

// It has one volume attached at a time, and a client number of its own: the mover ends all
// attachments of its number that no move needs.
class DefinitionClient {
 public:
  explicit DefinitionClient(Core& core)
      : core_(core), lock_(core.host.reactor), changed_(core.host.reactor) {}

  // Writes `content` to the beginning of the volume. Without content, it yields that of the volume.
  Task<Result<std::string>> transfer(VolumeId id, std::string content) {
    io::Reactor& reactor = core_.host.reactor;
    SP_AWAIT_VALUE(const io::TaskLock::Guard turn, lock_.acquire());
    device_.reset();
    Task<Status> work = attach_and_transfer(id, std::move(content));
    SP_AWAIT_DONE(io::wait_at_most(reactor, work, definition_patience));
    Status outcome = Error(Code::timed_out, "the volume does not answer: see 'sp-status'");
    if (work.is_done())
      outcome = work.take();
    else
      work.cancel();
    SP_AWAIT_DONE(io::next_turn(reactor));  // not inside what is destroyed here
    device_.reset();
    const Buffer read = std::exchange(buffer_, Buffer());
    Task<> releasing = release_all();
    SP_AWAIT_DONE(io::wait_at_most(reactor, releasing, definition_patience));
    SP_CO_CHECK(outcome);
    co_return std::string(as_text(read.bytes()));
  }

 private:
  Task<Result<MoverLink*>> connect() {
    if (!links_ || (links_->own() != nullptr && links_->own()->is_lost()))
      links_.emplace(core_, changed_, &instance_);
    while (true) {
      const Result<MoverLink*> link = links_->to(core_.map().cluster.id);
      if (link.ok() || link.error().code() != Code::transient) co_return link;
      SP_AWAIT_DONE(changed_.wait(definition_tick));
    }
  }

  Task<Status> attach_and_transfer(VolumeId id, std::string content) {
    SP_AWAIT(MoverLink* const link, connect());
    const bool writes = !content.empty();
    // Force fences a write that an earlier request has given up.
    map::Reassign reassign;
    reassign.force = writes;
    map::Reassignment& change = reassign.volumes.emplace_back();
    change.volume = id;
    (writes ? change.read_write : change.read_only).push_back(link->client());
    const map::Command command = reassign;
    SP_AWAIT(const uint64_t index, core_.propose(command));
    const map::Attachment* const row = core_.map().attachment(id, link->client());
    if (row == nullptr) co_return Error(Code::transient, "the volume was detached meanwhile");
    const uint32_t generation = row->generation;
    if (writes) SP_AWAIT_CHECK(core_.confirm(index, definition_patience));
    const map::Command ready = map::AttachmentReady{id, link->client(), generation, "sp-mgmt"};
    SP_AWAIT_CHECK(link->propose(ready));
    while (!link->has_attachment(id, generation)) SP_AWAIT_DONE(changed_.wait(definition_tick));
    device_ = link->open(id);
    if (writes) buffer_ = Buffer::copy_of(as_bytes(content));
    auto done = Task<Status>::from_callback([&](auto resolve) {
      if (writes)
        device_->write_buffer(0, buffer_, resolve);
      else
        device_->read_buffer(0, care::definition_volume_bytes, buffer_, resolve);
    });
    co_await done;
    co_return done.take();
  }

  // Also what a cancelled request, or a killed process with this number, has left.
  Task<> release_all() {
    MoverLink* const link = links_->own();
    if (link == nullptr) co_return;
    std::vector<map::Command> commands;
    for (const auto& [key, row] : core_.map().attachments)
      if (row.client == link->client())
        commands.emplace_back(map::AttachmentGone{row.volume, row.client, row.generation});
    for (const map::Command& command : commands)
      SP_AWAIT_DONE(io::best_effort(link->propose(command)));
    SP_AWAIT_DONE(io::next_turn(core_.host.reactor));
  }

  Core& core_;
  io::TaskLock lock_;
  io::Wakeup changed_;
  uint8_t instance_ = 0;
  std::optional<MoverLinks> links_;
  Buffer buffer_;
  std::shared_ptr<client::Volume> device_;
};

Status check_may_transfer(Context& context) {
  if (!context.core().options.claim_instance)
    return error_named(names::not_supported, "this management service cannot attach volumes");
  return context.check_may_wait();
}

Reply definition_write(Context& context, SpDefinitionWrite request) {
  SP_CO_TRY(const map::Volume* const volume, context.volume(request.volume));
  if (!care::is_definition_volume(sites::row_of(context.map(), *volume)))
    co_return Error(Code::refused, fmt::format("'{}' is not the volume of a definition",
                                               shown_name(context.map(), *volume)));
  SP_CO_TRY(std::string content, care::definition_content(std::move(request.definition)));
  SP_CO_CHECK(check_may_transfer(context));
  SP_CO_CHECK(context.begin_outside_map());
  auto& client = context.core().shared<DefinitionClient>();
  SP_AWAIT_CHECK(client.transfer(volume->id, std::move(content)));
  co_return context.ok();
}

Reply definition_read(Context& context, SpDefinitionRead request) {
  SP_CO_TRY(const map::Volume* const snapshot, context.snapshot(request.snapshot));
  if (snapshot->size_bytes != care::definition_volume_bytes ||
      !care::is_definition(sites::row_of(context.map(), *snapshot)))
    co_return Error(Code::refused, fmt::format("'{}' is not the snapshot of a definition",
                                               shown_name(context.map(), *snapshot)));
  SP_CO_CHECK(check_may_transfer(context));
  auto& client = context.core().shared<DefinitionClient>();
  SP_AWAIT(const std::string content, client.transfer(snapshot->id, ""));
  SP_CO_TRY(Definition definition, care::definition_in(content));
  co_return encode(std::move(definition));
}

}  // namespace

CallRows definition_calls() { return {definition_write, definition_read}; }

}  // namespace sp::mgmt
