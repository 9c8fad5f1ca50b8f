// A session's numbers and places, its end, and the requests that are not SCSI's.
#include "access/iscsi/session.h"

#include <fmt/format.h>

#include "access/iscsi/discovery.h"

namespace sp::iscsi {
namespace {

constexpr uint8_t event_drops_all_connections = 3;
constexpr uint32_t rejects_unread_max = 64;
constexpr uint32_t echo_bytes_max = 64 << 10, text_answer_bytes_max = 256 << 10;

}  // namespace

Session::Session(io::Host& host, const target::View& view, Link& link, Terms terms, uint16_t tsih,
                 Callback<void()> cold_reset)
    : host_(host),
      view_(view),
      link_(link),
      terms_(std::move(terms)),
      cold_reset_(std::move(cold_reset)),
      report_{.host = terms_.host,
              .peer = terms_.peer.text(),
              .portal = terms_.portal,
              .number = tsih,
              .connections = 1,
              .begun_ms = host.clock.wall_ms()},
      window_(terms_.target.empty() ? discovery_window_max : window_max),
      immediates_(terms_.target.empty() ? discovery_window_max : immediates_max),
      stat_sn_(terms_.stat_sn),
      exp_cmd_sn_(terms_.cmd_sn),
      max_cmd_sn_(exp_cmd_sn_ + window_ - 1),
      silence_(host.reactor) {
  const Parameters& agreed = terms_.parameters;
  link_.hand_over(*this, {agreed.header_digest, agreed.data_digest, terms_.segment_bytes_max()});
  if (terms_.target.empty()) return;
  const std::string nexus =
      fmt::format("{},i,0x{:012x},{}", terms_.host, terms_.isid, terms_.network);
  unit_ = std::make_unique<scsi::Unit>(
      host, view,
      scsi::Nexus{terms_.group, terms_.volume, terms_.host, terms_.peer, nexus, terms_.network},
      [this] {
        if (retire_all(false)) send_nop(no_tag);
      });
  host_.log.info("session begun",
                 {{"host", terms_.host}, {"from", report_.peer}, {"target", terms_.target}});
  watch();
}

wire::TargetSession Session::report() const {
  wire::TargetSession session = report_;
  session.refused = 0;
  unit_->count_into(session);
  session.open = static_cast<uint32_t>(tasks_.size() - spare_.size());
  session.refused += report_.refused;
  if (session.refused_last.empty()) session.refused_last = report_.refused_last;
  return session;
}

void Session::view_changed() {
  if (ended_) return;
  const auto known = view_.hosts.find(terms_.host);
  if (!terms_.proved && known != view_.hosts.end() && !known->second.secret.empty())
    return drop("the host has got a secret, and has to prove itself");
  if (unit_ != nullptr && !unit_->view_changed()) drop("the target is not served to it here");
}

// The message's Time2Wait of 0 replaces the two seconds that initiators negotiate.
void Session::drop(std::string_view why) {
  if (ended_) return;
  Header message = Header::of(Opcode::async_message, flag::final, no_tag);
  message.set(field::async_event, event_drops_all_connections).set(field::stat_sn, stat_sn_++);
  link_.send(message);
  end(why, Link::Closer::target);
}

void Session::end(std::string_view why, Link::Closer closer) {
  if (std::exchange(ended_, true)) return;
  if (unit_ != nullptr)
    host_.log.info("session ended",
                   {{"host", terms_.host}, {"target", terms_.target}, {"why", why}});
  unit_.reset();
  silence_.cancel();
  link_.finish(closer);
}

void Session::watch() {
  silence_.arm(silence_interval, [this] {
    // The first interval is the one in which it was last heard.
    if (++silent_intervals_ == 4) return drop("the host is silent");
    if (silent_intervals_ == 2) send_nop(new_transfer_tag());
    if (!ended_) watch();
  });
}

Link::Landing Session::place(const Header& header) {
  silent_intervals_ = 0;
  const uint32_t size = header[field::data_size];
  switch (header.opcode()) {
    case Opcode::command: return place_command(header);
    case Opcode::data_out: return place_data(header);
    case Opcode::nop_out:
    case Opcode::text_request:
      return {size == 0 ? Buffer() : Buffer::allocate(std::min(size, echo_bytes_max))};
    default: return {};
  }
}

void Session::arrived(const Header& header, Buffer data) {
  if (logging_out_) return;
  const Opcode opcode = header.opcode();
  const bool of_scsi =
      opcode == Opcode::command || opcode == Opcode::data_out || opcode == Opcode::task_request;
  if (of_scsi && unit_ == nullptr) return violated(header, "SCSI in a discovery session");
  switch (opcode) {
    case Opcode::command: return command(header, std::move(data));
    case Opcode::data_out: return data_out(header);
    case Opcode::task_request: return manage(header);
    case Opcode::nop_out: return nop(header, std::move(data));
    case Opcode::text_request: return text(header, data);
    case Opcode::logout_request: return log_out(header);
    case Opcode::login_request: return violated(header, "a login inside a session");
    case Opcode::snack: return reject(header, RejectReason::protocol_error, "SNACK");
    default:
      reject(header, RejectReason::not_supported,
             fmt::format("iSCSI opcode {:02x}h", static_cast<unsigned>(opcode)));
  }
}

// Gives a request its place. False: it is not to be acted on.
bool Session::admit(const Header& request) {
  if (request.immediate()) {
    if (extra_.taken >= immediates_) {
      reject(request, RejectReason::too_many_immediate, "too many immediate requests");
      return false;
    }
    ++extra_.taken;
    return true;
  }
  const uint32_t number = request[field::cmd_sn];
  if (number - exp_cmd_sn_ >= max_cmd_sn_ + 1 - exp_cmd_sn_) return false;  // in silence (4.2.2.1)
  if (number != exp_cmd_sn_) {  // no other connection can bring what is missing
    violated(request, "a gap in CmdSN");
    return false;
  }
  ++exp_cmd_sn_;
  ++numbered_.taken;
  return true;
}

void Session::release(const Header& request) {
  ++(request.immediate() ? extra_ : numbered_).answered;
}

Link::Window Session::leaving() {
  numbered_.taken -= std::exchange(numbered_.answered, 0);
  extra_.taken -= std::exchange(extra_.answered, 0);
  max_cmd_sn_ = exp_cmd_sn_ + window_ - 1 - numbered_.taken;
  return {exp_cmd_sn_, max_cmd_sn_};
}

void Session::answer(const Header& request, Header answer, Buffer data) {
  release(request);
  link_.send(answer.set(field::stat_sn, stat_sn_++), std::move(data));
}

// For a PDU that no request has a place for.
bool Session::take_extra_place() {
  ++extra_.answered;
  if (++extra_.taken <= immediates_ + rejects_unread_max) return true;
  end("the host sends, and does not read the answers", Link::Closer::target);
  return false;
}

void Session::reject(const Header& request, RejectReason reason, std::string_view what) {
  ++report_.refused;
  report_.refused_last = what;
  if (!take_extra_place()) return;
  Header refusal = Header::of(Opcode::reject, flag::final, no_tag);
  refusal.set(field::response, static_cast<uint8_t>(reason)).set(field::stat_sn, stat_sn_++);
  link_.send(refusal, Buffer::copy_of(request.bytes()));
}

void Session::violated(const Header& request, std::string_view what) {
  reject(request, RejectReason::protocol_error, what);
  end(fmt::format("the host breaks the protocol: {}", what), Link::Closer::target);
}

uint32_t Session::new_transfer_tag() {
  return transfer_tag_last_ = transfer_tag_last_ % (no_tag - 1) + 1;
}

// With a tag it asks for an answer; without, it only tells the window.
void Session::send_nop(uint32_t transfer_tag) {
  if (transfer_tag != no_tag && !take_extra_place()) return;
  Header nop = Header::of(Opcode::nop_in, flag::final, no_tag);
  link_.send(nop.set(field::transfer_tag, transfer_tag).set(field::stat_sn, stat_sn_));
}

void Session::nop(const Header& request, Buffer data) {
  if (request[field::tag] == no_tag || !admit(request)) return;
  Header echo = Header::of(Opcode::nop_in, flag::final, request[field::tag]);
  echo.set(field::lun, request.wide(field::lun)).set(field::transfer_tag, no_tag);
  const size_t size = std::min<size_t>(data.size(), terms_.parameters.segment_bytes);
  if (size < data.size()) data = Buffer::copy_of(data.bytes().first(size));
  answer(request, echo, std::move(data));
}

// One exchange at a time: a request without a transfer tag begins another one.
void Session::text(const Header& request, const Buffer& data) {
  if (!admit(request)) return;
  const auto refuse = [&](RejectReason reason, std::string_view what) {
    text_ = {};
    release(request);
    reject(request, reason, what);
  };
  if (request[field::transfer_tag] == no_tag)
    text_ = {.tag = request[field::tag]};
  else if (request[field::transfer_tag] != text_.transfer_tag || request[field::tag] != text_.tag)
    return refuse(RejectReason::invalid_field, "a text request that continues none");
  const bool continued = request.has(flag::continued);
  if (text_.asked.size() + data.size() > text_bytes_max ||
      (continued && request.has(flag::final)) || (!text_.answers.empty() && data.size() > 0))
    return refuse(RejectReason::protocol_error, "a text request that is too long or out of turn");
  text_.asked.append(as_text(data.bytes()));
  if (!continued && !take_text()) return refuse(RejectReason::protocol_error, "malformed keys");

  const Bytes rest = as_bytes(text_.answers).subspan(text_.told);
  const size_t size =
      std::min<size_t>({rest.size(), terms_.parameters.segment_bytes, text_answer_bytes_max});
  const bool more = size < rest.size(), last = !more && request.has(flag::final);
  text_.transfer_tag = last ? no_tag : new_transfer_tag();
  Header reply = Header::of(Opcode::text_response,
                            more   ? flag::continued
                            : last ? flag::final
                                   : 0,
                            text_.tag);
  answer(request, reply.set(field::transfer_tag, text_.transfer_tag),
         Buffer::copy_of(rest.first(size)));
  text_.told = more ? text_.told + size : 0;
  if (!more) std::string().swap(text_.answers);
}

bool Session::take_text() {
  const std::string asked = std::exchange(text_.asked, {});
  auto keys = parse_keys(asked);
  if (!keys) return false;
  if (const auto value = value_of(*keys, "SendTargets"))
    text_.answers += send_targets(view_, terms_, *value);
  std::erase_if(*keys, [](const Key& key) { return key.name == "SendTargets"; });
  text_.answers += renegotiate(*keys, terms_.parameters);
  return true;
}

}  // namespace sp::iscsi
