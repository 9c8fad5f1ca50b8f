#include "access/iscsi/login.h"

#include <algorithm>

#include "cluster/map/target_rules.h"
#include "platform/base/text.h"

namespace sp::iscsi {
namespace {

constexpr uint32_t login_requests_max = 128;

uint8_t current_stage(const Header& request) { return request[field::flags] >> 2 & 3; }
uint8_t next_stage(const Header& request) { return request[field::flags] & 3; }

bool is_iscsi_name(std::string_view name) {
  return !name.empty() && name.size() <= map::target_name_bytes_max &&
         std::ranges::none_of(name, [](unsigned char c) { return c <= ' ' || c == 0x7f; });
}

}  // namespace

Login::Login(const target::View& view, io::Random& random, std::string portal, io::Address peer)
    : view_(view), random_(random), terms_{.peer = std::move(peer), .portal = std::move(portal)} {}

Login::Step Login::step(Next next, uint8_t flags) const {
  Step step{next, Header::of(Opcode::login_response, flags, request_[field::tag])};
  step.answer.set(field::isid, terms_.isid).set(field::stat_sn, requests_ - 1);
  return step;
}

Login::Step Login::refuse(LoginStatus status, std::string why, Next next) const {
  Step refusal = step(next, 0);
  refusal.answer.set(field::login_status, static_cast<uint16_t>(status));
  refusal.why = std::move(why);
  return refusal;
}

const target::KnownHost* Login::host_with_secret() const {
  const auto known = view_.hosts.find(terms_.host);
  return known == view_.hosts.end() || known->second.secret.empty() ? nullptr : &known->second;
}

Login::Step Login::take(const Header& request, Bytes data) {
  request_ = request;
  terms_.stat_sn = ++requests_;
  if (auto refusal = check_header()) return *refusal;
  text_bytes_ += data.size();
  if (text_bytes_ > text_bytes_max || requests_ > login_requests_max)
    return refuse(LoginStatus::initiator_error, "its login is too long");
  if (answering_) {
    if (!data.empty()) return refuse(LoginStatus::initiator_error, "it interrupts an answer");
    return conclude();
  }
  asked_.append(as_text(data));
  if (request.has(flag::continued)) return step(Next::request, stage_ << 2);
  const std::string text = std::exchange(asked_, {});
  const auto keys = parse_keys(text);
  if (!keys) return refuse(LoginStatus::initiator_error, "its keys are malformed");
  if (auto refusal = take_names(*keys)) return *refusal;
  if (auto refusal = take_keys(*keys)) return *refusal;
  return conclude();
}

Login::Refusal Login::check_header() {
  if (request_.opcode() != Opcode::login_request)
    return refuse(LoginStatus::invalid_during_login, "it has not logged in");
  if (requests_ == 1) {
    terms_.isid = request_.wide(field::isid);
    terms_.cid = static_cast<uint16_t>(request_[field::cid]);
    terms_.cmd_sn = request_[field::cmd_sn];
    stage_ = current_stage(request_);
  }
  if (request_[field::version_min] != 0)
    return refuse(LoginStatus::unsupported_version, "it speaks another version of iSCSI");
  // A session ends with its only connection, so none is there to be joined or continued.
  if (request_[field::tsih] != 0)
    return refuse(LoginStatus::no_such_session, "it asks for a second connection of a session");
  const uint8_t next = next_stage(request_);
  const bool leads_on = !request_.has(flag::continued) && next > stage_ &&
                        (next == operational || next == full_feature);
  if (stage_ > operational || current_stage(request_) != stage_ ||
      (request_.has(flag::transit) && !leads_on) || request_.wide(field::isid) != terms_.isid)
    return refuse(LoginStatus::initiator_error, "its requests do not follow the stages of a login");
  return std::nullopt;
}

// Initiators repeat these in later stages. They cannot change: the secret goes by the name.
Login::Refusal Login::take_names(std::span<const Key> keys) {
  const auto host = value_of(keys, "InitiatorName"), target = value_of(keys, "TargetName");
  const auto type = value_of(keys, "SessionType");
  if (type && type != "Normal" && type != "Discovery")
    return refuse(LoginStatus::unsupported_session_type, "its SessionType is not known");
  if (terms_.host.empty()) {
    const bool normal = type != "Discovery";
    if (!host || (normal && !target))
      return refuse(LoginStatus::missing_parameter, "InitiatorName or TargetName is missing");
    if (!is_iscsi_name(*host) || (normal && !is_iscsi_name(*target)))
      return refuse(LoginStatus::initiator_error, "InitiatorName or TargetName is no iSCSI name");
    terms_.host = lower_case(*host);
    if (normal) terms_.target = lower_case(*target);
  }
  const bool discovery = terms_.target.empty();
  if ((host && lower_case(*host) != terms_.host) ||
      (target && !discovery && lower_case(*target) != terms_.target) ||
      (type && (type == "Discovery") != discovery))
    return refuse(LoginStatus::initiator_error, "it changes a name in the middle of its login");
  return std::nullopt;
}

Login::Refusal Login::take_keys(std::span<const Key> keys) {
  std::vector<Key> of_security, offers;
  for (const Key& key : keys) {
    if (key.name == "InitiatorName" || key.name == "InitiatorAlias" || key.name == "TargetName" ||
        key.name == "SessionType")
      continue;
    if (!said_.emplace(key.name).second)
      return refuse(LoginStatus::initiator_error, "it negotiates a key twice");
    (key.name == "AuthMethod" || key.name.starts_with("CHAP_") ? of_security : offers)
        .push_back(key);
  }
  if (auto refusal = authenticate(of_security)) return refusal;
  answers_ += negotiate(offers, terms_.parameters);
  const target::Portal* const portal = view_.find_portal(terms_.portal).portal;
  if (portal != nullptr && !terms_.target.empty() && !std::exchange(tag_told_, true))
    add_key(answers_, "TargetPortalGroupTag", std::to_string(portal->network));
  if (stage_ == operational && !std::exchange(segment_told_, true))
    add_key(answers_, "MaxRecvDataSegmentLength", std::to_string(terms_.segment_bytes_max()));
  return std::nullopt;
}

Login::Refusal Login::authenticate(std::span<const Key> keys) {
  if (keys.empty()) return std::nullopt;
  const target::KnownHost* const host = host_with_secret();
  if (const auto methods = value_of(keys, "AuthMethod")) {
    const std::string_view method = host != nullptr ? "CHAP" : "None";
    if (std::ranges::count(parse_list(*methods), method) == 0)
      return refuse(LoginStatus::not_authenticated,
                    host != nullptr ? "it has a secret, and does not offer CHAP"
                                    : "it insists on authentication, and has no secret here");
    add_key(answers_, "AuthMethod", method);
    if (host != nullptr) chap_.emplace();
    if (host == nullptr || keys.size() == 1) return std::nullopt;
  }
  if (stage_ != security || !chap_ || host == nullptr)
    return refuse(LoginStatus::not_authenticated, "it sends keys of CHAP out of turn");
  const auto opened = view_.with_open_secrets(*host);
  if (!opened.ok()) return refuse(LoginStatus::not_authenticated, opened.error().message());
  const auto answers = chap_->take(keys, *opened, random_);
  if (!answers.ok()) return refuse(LoginStatus::not_authenticated, answers.error().message());
  answers_ += *answers;
  terms_.proved = chap_->proved();
  return std::nullopt;
}

// The answer to a request whose keys have been taken.
Login::Step Login::conclude() {
  bool transit = request_.has(flag::transit);
  if (stage_ == security && chap_ && !terms_.proved) {
    transit = false;
    // A redirect comes before CHAP: libiscsi cannot begin its exchange anew at the next portal.
    const Refusal early = find_target();
    if (early &&
        (early->status() == LoginStatus::moved || early->status() == LoginStatus::unavailable))
      return *early;
  } else if (transit || stage_ != security) {
    if (host_with_secret() != nullptr && !terms_.proved)
      return refuse(LoginStatus::not_authenticated, "it has a secret, and does not offer CHAP");
    if (auto refusal = find_target()) return *refusal;
  }
  answering_ = answers_.size() > segment_bytes_default;
  uint8_t flags = stage_ << 2;
  if (answering_) {
    flags |= flag::continued;
  } else if (transit) {
    stage_ = next_stage(request_);
    flags |= flag::transit | stage_;
  }
  Step answer = step(stage_ == full_feature ? Next::session : Next::request, flags);
  answer.text = answers_.substr(0, segment_bytes_default);
  answers_.erase(0, segment_bytes_default);
  return answer;
}

Login::Refusal Login::find_target() {
  const auto [group, portal] = view_.find_portal(terms_.portal);
  if (group == nullptr)
    return refuse(LoginStatus::unavailable, "the portal is not served here", Next::view);
  if (terms_.target.empty()) return std::nullopt;
  const auto found = std::ranges::find_if(
      group->exports, [this](const auto& entry) { return entry.second.name == terms_.target; });
  if (found == group->exports.end())
    return refuse(LoginStatus::not_found, "the portal's group has no such target", Next::view);
  const target::Exported& exported = found->second;
  if (!view_.admits(exported, terms_.host, terms_.peer))
    return refuse(LoginStatus::not_authorized, "it is not exported to this host at this address",
                  Next::view);
  const bool own = exported.owner == view_.self;
  const target::Portal* const there =
      own && !portal->of_group ? portal : target::portal_of_owner(*group, exported, *portal);
  if (there != nullptr && there != portal) {
    Step moved = refuse(LoginStatus::moved, "");
    add_key(moved.text, "TargetAddress",
            there->address.text() + ',' + std::to_string(there->network));
    return moved;
  }
  if (exported.device == nullptr)
    return refuse(LoginStatus::unavailable, "no service in this network serves the target",
                  Next::view);
  terms_.group = group->name;
  terms_.volume = exported.volume;
  terms_.network = portal->network;
  return std::nullopt;
}

}  // namespace sp::iscsi
