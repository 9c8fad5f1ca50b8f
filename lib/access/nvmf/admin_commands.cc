// The commands of the admin queue, and among them the features (Base 5.1).
#include "access/nvmf/controller.h"

namespace sp::nvmf {
namespace {

namespace feature {
constexpr uint8_t arbitration = 0x01, power = 0x02, temperature = 0x04, error_recovery = 0x05;
constexpr uint8_t write_cache = 0x06, queues = 0x07, atomicity = 0x0a, events = 0x0b;
constexpr uint8_t keep_alive = 0x0f, host_behaviour = 0x16, host_id = 0x81;
constexpr uint8_t notice_mask = 0x82, persistence = 0x83;
}  // namespace feature

constexpr uint32_t queues_granted = (io_queues_max - 1) * 0x10001;
constexpr uint32_t host_behaviour_bytes = 512, notice_mask_bits = 0xe;

std::optional<uint32_t> fixed_feature(uint8_t id) {
  switch (id) {
    case feature::arbitration: return 7;  // no limit to a burst
    case feature::persistence: return 1;
    case feature::power:
    case feature::temperature:
    case feature::error_recovery:
    case feature::write_cache:
    case feature::atomicity: return 0;
    default: return std::nullopt;
  }
}

}  // namespace

void Controller::run_admin(Command& command) {
  Queue& queue = *command.queue;
  if (!ready())
    return queue.finish(command,
                        state_ == State::failed ? Answer::queue_deleted : Answer::out_of_sequence);
  keep_alive();
  switch (command.entry.opcode) {
    case admin::keep_alive: return queue.finish(command, Answer::success);
    case admin::identify: return identify(command);
    case admin::get_log: return get_log(command);
    case admin::set_features: return set_features(command);
    case admin::get_features: return get_features(command);
    case admin::abort:  // "not aborted": the command gets its own answer when it is over
      ++counts_.aborts;
      return queue.finish(command, Answer::success, 1);
    case admin::event_request:
      if (event_requests_.size() == event_requests_max)
        return queue.finish(command, Answer::too_many_event_requests);
      event_requests_.push_back(&command);
      return tell_events();
    default: return queue.finish(command, Answer::invalid_opcode);
  }
}

void Controller::set_features(Command& command) {
  const Submission& entry = command.entry;
  const auto end_with = [&command](Answer answer, uint32_t result = 0) {
    command.queue->finish(command, answer, result);
  };
  const auto id = static_cast<uint8_t>(entry.dw10);
  if (discovery_ && id != feature::events && id != feature::keep_alive)
    return end_with(Answer::invalid_field);
  if (entry.dw10 >> 31 != 0) return end_with(Answer::not_saveable);
  switch (id) {
    case feature::queues:
      if ((entry.dw11 & 0xffff) == 0xffff || entry.dw11 >> 16 == 0xffff)
        return end_with(Answer::invalid_field);
      return end_with(Answer::success, queues_granted);
    case feature::events:
      events_enabled_ = entry.dw11;
      end_with(Answer::success);
      return tell_events();
    case feature::keep_alive:
      keep_alive_ms_ = entry.dw11;
      keep_alive();
      return end_with(Answer::success);
    case feature::host_behaviour:
      if (entry.data_size != host_behaviour_bytes) return end_with(Answer::invalid_data_size);
      retries_later_ = command.data.bytes()[0] == std::byte{1};
      return end_with(Answer::success);
    case feature::host_id: return end_with(Answer::out_of_sequence);  // Connect has set it
    case feature::notice_mask:
      if (entry.nsid != all_namespaces && find(entry.nsid) == nullptr)
        return end_with(Answer::invalid_namespace);
      for (uint32_t nsid = 1; nsid < namespaces_.size(); ++nsid)
        if (namespaces_[nsid] && (entry.nsid == nsid || entry.nsid == all_namespaces))
          namespaces_[nsid]->notices_masked = entry.dw11 & notice_mask_bits;
      return end_with(Answer::success);
    default: break;
  }
  const auto fixed = fixed_feature(id);
  if (!fixed) return end_with(Answer::invalid_field);
  end_with(*fixed == entry.dw11 ? Answer::success : Answer::not_changeable);
}

void Controller::get_features(Command& command) {
  const Submission& entry = command.entry;
  Queue& queue = *command.queue;
  const auto id = static_cast<uint8_t>(entry.dw10);
  const bool of_current_value = (entry.dw10 >> 8 & 7) == 0;
  if (!of_current_value || (discovery_ && id != feature::events && id != feature::keep_alive))
    return queue.finish(command, Answer::invalid_field);
  if ((id == feature::notice_mask || id == feature::persistence) && find(entry.nsid) == nullptr)
    return queue.finish(command, Answer::invalid_namespace);
  switch (id) {
    case feature::queues: return queue.finish(command, Answer::success, queues_granted);
    case feature::events: return queue.finish(command, Answer::success, events_enabled_);
    case feature::keep_alive: return queue.finish(command, Answer::success, keep_alive_ms_);
    case feature::host_behaviour: return queue.give_page(command, struct_bytes(retries_later_));
    case feature::host_id:
      if ((entry.dw11 & 1) == 0) return queue.finish(command, Answer::invalid_field);
      return queue.give_page(command, registrant_);
    case feature::notice_mask:
      return queue.finish(command, Answer::success, find(entry.nsid)->notices_masked);
    default: break;
  }
  const auto fixed = fixed_feature(id);
  queue.finish(command, fixed ? Answer::success : Answer::invalid_field, fixed.value_or(0));
}

}  // namespace sp::nvmf
