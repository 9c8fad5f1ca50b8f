// The life of a controller, its properties, its namespaces and its events.
#include "access/nvmf/controller.h"

#include <fmt/format.h>

#include "access/nvmf/server_impl.h"
#include "platform/base/planted.h"

namespace sp::nvmf {
namespace {

constexpr uint32_t at_capabilities = 0, at_version = 8, at_configuration = 0x14, at_status = 0x1c;
constexpr uint32_t enable_bit = 1, shutdown_bits = 3u << 14;
// Contiguous queues, 7.5 s to get ready, the NVM command set.
constexpr uint64_t capabilities = (queue_entries_max - 1) | 1u << 16 | 15u << 24 | 1ull << 37;
constexpr io::Duration shutdown_time_max = std::chrono::seconds(5);
constexpr uint32_t idle_discovery_ms_max = 120'000;

HostId registrant_of(const Connect& who) {
  if (who.host_id != HostId{}) return who.host_id;
  return load<HostId>(wire::digest(wire::Hash::sha256, {as_bytes(who.host)}));
}

}  // namespace

Controller::Controller(Server& server, uint16_t id, Connect who, Queue& admin_queue)
    : server_(server),
      id_(id),
      who_(std::move(who)),
      discovery_(who_.subsystem == discovery_name),
      registrant_(registrant_of(who_)),
      keep_alive_ms_(who_.keep_alive_ms),
      deadline_(server.host.reactor),
      queues_{&admin_queue},
      counts_{.host = who_.host,
              .peer = who_.peer.text(),
              .portal = who_.portal,
              .number = id,
              .begun_ms = server.host.clock.wall_ms()},
      events_{{{log_page::ana, 0x0302, 1u << 11},
               {log_page::changed_namespaces, 0x0002, 1u << 8},
               {log_page::discovery, 0xf002, 1u << 31},
               {log_page::reservation, 0x0006, 0}}} {}

wire::TargetSession Controller::session() const {
  wire::TargetSession session = counts_;
  for (const Queue* const queue : queues_) {
    if (queue == nullptr) continue;
    ++session.connections;
    session.open += queue->open_count();
  }
  session.open -= static_cast<uint32_t>(event_requests_.size());
  return session;
}

void Controller::count_failure(const Command& command, Answer answer) {
  std::string_view why;
  switch (answer) {
    case Answer::invalid_opcode:
    case Answer::invalid_log_page: why = "not supported"; break;
    case Answer::invalid_field: why = "a field is not valid or not supported"; break;
    case Answer::invalid_data_size:
    case Answer::invalid_data_type:
    case Answer::invalid_data_offset: why = "its data is described wrongly"; break;
    case Answer::fused_missing:
    case Answer::out_of_sequence: why = "out of turn"; break;
    case Answer::transport_error: why = "wrong data digest"; break;
    default: return;
  }
  const Submission& entry = command.entry;
  const bool of_fabrics = entry.opcode == fabrics::opcode;
  const char* const set = of_fabrics ? "fabrics" : command.queue->id() == 0 ? "admin" : "I/O";
  ++counts_.refused;
  counts_.refused_last =
      fmt::format("{} command {:02X}h, dword 10 {:X}h: {}", set,
                  of_fabrics ? entry.nsid & 0xff : entry.opcode, entry.dw10, why);
}

// Discovery tells only addresses, and nvme-cli brings no secret to it.
bool Controller::needs_proof() const {
  const auto known = server_.view.hosts.find(who_.host);
  return !discovery_ && known != server_.view.hosts.end() && !known->second.secret.empty();
}

bool Controller::ready() const {
  return state_ == State::live && (configuration_ & (enable_bit | shutdown_bits)) == enable_bit;
}

bool Controller::join(Queue& queue) {
  if (queue.id() != 0) {
    if (!has_room_for(queue.id())) return false;
    queues_[queue.id()] = &queue;
    return true;
  }
  if (!discovery_) server_.end_earlier_ones(*this);
  state_ = State::live;
  keep_alive();
  return true;
}

// A queue that has not joined ends nothing: anybody can open one.
void Controller::queue_ended(const Queue& queue) {
  if (queues_[queue.id()] != &queue) return;
  queues_[queue.id()] = nullptr;
  if (queue.id() == 0) {
    event_requests_.clear();
    if (SP_PLANTED_BUG(nvmf_queue_outlives_controller) && ready()) return deadline_.cancel();
    return end();
  }
  state_ = State::failed;
  stop_io();
  deadline_.arm(shutdown_time_max, [this] { end(); });
}

void Controller::stop_io() {
  namespaces_.clear();
  for (size_t id = 1; id < queues_.size(); ++id)
    if (Queue* const queue = std::exchange(queues_[id], nullptr)) queue->close();
}

void Controller::end() {
  if (std::exchange(state_, State::ended) == State::ended) return;
  const auto self = shared_from_this();
  deadline_.cancel();
  event_requests_.clear();
  stop_io();
  if (Queue* const queue = std::exchange(queues_[0], nullptr)) queue->close();
  server_.forget_controller(*this);
}

void Controller::keep_alive() {
  const uint64_t ms = keep_alive_ms_ == 0 && discovery_ ? idle_discovery_ms_max : keep_alive_ms_;
  if (ms == 0) return deadline_.cancel();
  deadline_.arm(std::chrono::seconds((ms + 999) / 1000), [this] {
    if (!discovery_)
      server_.host.log.warning("an NVMe host has fallen silent; its controller ends",
                               {{"host", who_.host}, {"from", counts_.peer}});
    end();
  });
}

void Controller::get_property(Command& command) {
  const uint32_t offset = command.entry.dw11;
  const auto tell = [&command](uint64_t value) {
    command.queue->finish(command, Answer::success, value);
  };
  if ((command.entry.dw10 & 7) == (offset == at_capabilities ? 1 : 0)) {
    const bool shut_down = (configuration_ & shutdown_bits) != 0;
    const bool fatal = state_ == State::failed && (configuration_ & enable_bit) != 0 && !shut_down;
    switch (offset) {
      case at_capabilities: return tell(capabilities);
      case at_version: return tell(version);
      case at_configuration: return tell(configuration_);
      case at_status:
        return tell((configuration_ & enable_bit) | (fatal ? 2 : 0) | (shut_down ? 8 : 0));
      default: break;
    }
  }
  command.queue->finish(command, Answer::invalid_field);
}

void Controller::set_property(Command& command) {
  if ((command.entry.dw10 & 7) != 0 || command.entry.dw11 != at_configuration)
    return command.queue->finish(command, Answer::invalid_field);
  const bool was_ready = ready();
  configuration_ = command.entry.dw12;
  if (!ready()) {
    stop_io();
    for (Command* const request : std::exchange(event_requests_, {}))
      request->queue->drop(*request);
  } else if (!was_ready) {
    events_enabled_ = 0;
    for (Event& event : events_) event.due = event.told = false;
    changed_namespaces_.clear();
    notices_.clear();
    const target::Group& group = *server_.view.find_portal(who_.portal).group;
    discovery_generation_ = server_.view_count();
    if (discovery_)
      discovery_entries_ = discovery_entries(group);
    else
      follow_namespaces(group, false);
  }
  command.queue->finish(command, Answer::success);
}

// A secret that is changed holds from the next authentication on.
void Controller::view_changed() {
  const target::Group* const group = server_.view.find_portal(who_.portal).group;
  const bool unproved = state_ != State::connecting && needs_proof() && !proved_;
  const bool forgotten =
      (proved_ || state_ == State::connecting) && !server_.view.hosts.contains(who_.host);
  if (group == nullptr || (!discovery_ && group->subsystem != who_.subsystem) || unproved ||
      forgotten)
    return end();
  if (!ready()) return;
  if (!discovery_) return follow_namespaces(*group, true);
  Page entries = discovery_entries(*group);
  if (entries == discovery_entries_) return;
  discovery_entries_ = std::move(entries);
  discovery_generation_ = server_.view_count();
  raise(log_page::discovery);
}

void Controller::follow_namespaces(const target::Group& group, bool tells) {
  for (uint32_t nsid = 1; nsid < namespaces_.size(); ++nsid)
    if (namespaces_[nsid] && !group.exports.contains(nsid)) follow_namespace(nsid, nullptr, tells);
  for (const auto& [nsid, exported] : group.exports) {
    const bool admitted = server_.view.admits(exported, who_.host, who_.peer);
    if (const Namespace* const space = find(nsid);
        space && (!admitted || space->uuid != exported.uuid))
      follow_namespace(nsid, nullptr, tells);
    if (admitted) follow_namespace(nsid, &exported, tells);
  }
}

void Controller::follow_namespace(uint32_t nsid, const target::Exported* exported, bool tells) {
  const Namespace* const before = find(nsid);
  const bool comes_or_goes = before == nullptr || exported == nullptr;
  const bool differs = comes_or_goes || before->size_bytes != exported->size_bytes ||
                       before->physical_block_bytes != exported->physical_block_bytes ||
                       before->read_only != exported->read_only;
  const bool moves = comes_or_goes || before->access.has_value() != (exported->device != nullptr);
  if (moves) ++ana_changes_;
  if (exported == nullptr) {
    namespaces_[nsid].reset();
    fail_commands(nsid, Answer::invalid_namespace, true);
  } else {
    if (nsid >= namespaces_.size()) namespaces_.resize(nsid + 1);
    if (before == nullptr) namespaces_[nsid] = std::make_unique<Namespace>();
    Namespace& space = *namespaces_[nsid];
    space.uuid = exported->uuid;
    space.size_bytes = exported->size_bytes;
    space.physical_block_bytes = exported->physical_block_bytes;
    space.read_only = exported->read_only;
    if (moves) space.ana_changes = ana_changes_;
    if (space.access && space.access->device() != exported->device) {
      space.access.reset();
      fail_commands(nsid, Answer::inaccessible, true);
    }
    if (!space.access && exported->device) {
      space.access.emplace(exported->device, to_hex(registrant_),
                           [this, nsid](target::Notice notice) { noticed(nsid, notice); });
      space.access->set_patience(std::chrono::seconds(command_patience_seconds));
    }
  }
  if (tells && moves) raise(log_page::ana);
  if (tells && differs) {
    changed_namespaces_.insert(nsid);
    raise(log_page::changed_namespaces);
  }
}

void Controller::fail_commands(uint32_t nsid, Answer answer, bool running) {
  for (size_t id = 1; id < queues_.size(); ++id)
    if (queues_[id] != nullptr) queues_[id]->fail_commands(nsid, answer, running);
}

Controller::Event* Controller::event_of(uint8_t page) {
  const auto found = std::ranges::find(events_, page, &Event::page);
  return found == events_.end() ? nullptr : &*found;
}

void Controller::raise(uint8_t page) {
  event_of(page)->due = true;
  tell_events();
}

// One that is not enabled stays due: Linux reads the ANA log first, and enables its event later.
void Controller::tell_events() {
  for (Event& event : events_) {
    if (event_requests_.empty()) return;
    if (!event.due || event.told || (events_enabled_ & event.enabled_by) != event.enabled_by)
      continue;
    event.told = true;
    Command& request = *event_requests_.front();
    event_requests_.pop_front();
    request.queue->finish(request, Answer::success, event.result | uint32_t{event.page} << 16);
  }
}

}  // namespace sp::nvmf
