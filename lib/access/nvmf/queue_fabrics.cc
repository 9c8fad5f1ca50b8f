// How a queue finds its controller: Connect and authentication (Base 6).
#include <fmt/format.h>

#include "access/nvmf/controller.h"
#include "access/nvmf/queue.h"
#include "access/nvmf/server_impl.h"
#include "platform/io/near_end.h"

namespace sp::nvmf {
namespace {

constexpr uint32_t connect_data_bytes = 1024, name_field_bytes = 256;
constexpr uint32_t asks_for_authentication = 1u << 17, without_flow_control = 1u << 18;
constexpr uint32_t protocol_of_authentication = 0xe90101;  // SECP, SPSP1, SPSP0

std::string name_at(Bytes data, size_t offset) {
  const std::string_view field = as_text(data.subspan(offset, name_field_bytes));
  return std::string(field.substr(0, field.find('\0')));
}

// A listener on :: has its IPv4 connections as ::ffff:IP.
std::string without_mapping(std::string ip) {
  constexpr std::string_view prefix = "::ffff:";
  return ip.starts_with(prefix) && ip.find('.') != std::string::npos ? ip.substr(prefix.size())
                                                                     : ip;
}

}  // namespace

void Queue::run_fabrics(Command& command) {
  const auto type = static_cast<uint8_t>(command.entry.nsid);
  if (type == fabrics::connect) return connect(command);
  if (!controller_) return finish(command, Answer::out_of_sequence);
  if (type == fabrics::authentication_send || type == fabrics::authentication_receive)
    return authenticate(command, type == fabrics::authentication_send);
  if (!live_) return finish(command, Answer::authentication_required);
  if (id_ == 0 && type == fabrics::get_property) return controller_->get_property(command);
  if (id_ == 0 && type == fabrics::set_property) return controller_->set_property(command);
  finish(command, Answer::invalid_opcode);
}

void Queue::connect(Command& command) {
  const Submission& entry = command.entry;
  if (controller_) return finish(command, Answer::out_of_sequence);
  if (entry.data_size != connect_data_bytes) return finish(command, Answer::invalid_data_size);
  if ((entry.dw10 & 0xffff) != 0) return finish(command, Answer::incompatible_format);
  const uint32_t entries = (entry.dw11 & 0xffff) + 1;
  if (entries < 2 || entries > queue_entries_max)
    return finish(command, Answer::invalid_parameter, Connect::at_queue_size);
  const Bytes data = command.data.bytes();
  const Connect request{.portal = portal_,
                        .peer = peer_,
                        .local_ip = without_mapping(io::near_ip_of(*socket_)),
                        .subsystem = name_at(data, 256),
                        .host = name_at(data, 512),
                        .host_id = load<HostId>(data),
                        .controller = field_at<uint16_t>(data, 16),
                        .queue = static_cast<uint16_t>(entry.dw10 >> 16),
                        .keep_alive_ms = entry.dw12};
  const Server::Found found = server_.controller_for(request, *this);
  if (!found.controller) {
    server_.complain(peer_, found.why);
    return finish(command, found.answer, found.field);
  }
  controller_ = found.controller;
  id_ = request.queue;
  entries_ = entries;
  head_ = 1;
  tells_head_ = (entry.dw11 & without_flow_control) == 0;
  const bool must_prove = controller_->needs_proof();
  finish(command, Answer::success, controller_->id() | (must_prove ? asks_for_authentication : 0));
  if (!must_prove) go_live();
}

// A queue that is live may do it again, and goes on meanwhile.
void Queue::authenticate(Command& command, bool sends) {
  const Submission& entry = command.entry;
  if (entry.dw10 >> 8 != protocol_of_authentication) return finish(command, Answer::invalid_field);
  if (entry.dw11 != entry.data_size || entry.data_size == 0)
    return finish(command, Answer::invalid_data_size);
  if (!authentication_) {
    if (!sends || !controller_->needs_proof()) return finish(command, Answer::out_of_sequence);
    const Connect& who = controller_->who();
    const auto known = server_.view.with_open_secrets(server_.view.hosts.at(who.host));
    if (!known.ok()) {
      server_.complain(
          peer_, fmt::format("{} is not authenticated: {}", who.host, known.error().message()));
      finish(command, Answer::authentication_required);
      return close_after_sending();
    }
    authentication_ = std::make_unique<Authentication>(
        server_.host.random,
        Authentication::Parties{who.host, who.subsystem, known->secret, known->target_secret});
  }
  if (sends) {
    authentication_->take(command.data.bytes());
    finish(command, Answer::success);
  } else {
    give_page(command, authentication_->give().bytes());
  }
  if (authentication_->failed()) {
    server_.complain(peer_, fmt::format("{} is not authenticated: {}", controller_->who().host,
                                        authentication_->fault()));
    close_after_sending();
  } else if (authentication_->succeeded()) {
    authentication_.reset();
    if (id_ == 0) controller_->was_proved();
    if (!live_) go_live();
  }
}

void Queue::go_live() {
  if (!controller_->join(*this)) return close_after_sending();
  live_ = true;
  deadline_.cancel();
  server_.is_no_stranger(key_);
}

}  // namespace sp::nvmf
