#include "api/errors.h"

#include "api/value.h"

namespace sp::api {

namespace {

// The first kind of a code is the one that an Error of that code is shown as.
constexpr ErrorKind kinds[] = {
    {names::invalid_param, Code::invalid, 400, false},
    {names::does_not_exist, Code::not_found, 404, false},
    {names::exists, Code::exists, 409, false},
    {names::try_again, Code::transient, 503, true},
    {names::refused, Code::refused, 409, false},
    {names::timeout, Code::timed_out, 504, false},
    {names::no_quorum, Code::unreachable, 503, true},
    {names::not_authorised, Code::not_authorised, 401, false},
    {"dataDamaged", Code::damaged, 500, false},
    {"ioError", Code::io, 500, false},
    {"noSpace", Code::no_space, 507, false},
    {"versionMismatch", Code::stale, 409, false},
    {"connectionClosed", Code::closed, 503, true},
    {"interrupted", Code::interrupted, 503, true},
    {"failed", Code::failed, 500, false},
    {names::not_active, Code::transient, 503, true, Reason::not_active},
    {names::busy, Code::transient, 503, true, Reason::too_many_requests},
    {names::no_such_call, Code::invalid, 404, false, Reason::no_such_call},
    {names::wrong_method, Code::invalid, 405, false, Reason::wrong_method},
    {names::too_large, Code::invalid, 413, false, Reason::too_large},
    {names::not_supported, Code::refused, 501, false, Reason::not_supported},
    {names::in_use, Code::refused, 409, false, Reason::in_use},
    {names::other_version, Code::stale, 409, false, Reason::other_version},
    {names::forbidden, Code::not_authorised, 403, false, Reason::forbidden},
    {names::over_quota, Code::no_space, 507, false, Reason::over_quota},
    {names::cluster_unreachable, Code::unreachable, 503, true, Reason::cluster_unreachable},
    {names::not_member, Code::not_authorised, 403, false, Reason::not_member},
};

constexpr std::pair<Reason, std::string_view> reason_words[] = {
    {Reason::unknown_name, "unknownName"},           {Reason::unknown_client, "unknownClient"},
    {Reason::unknown_cluster, "unknownCluster"},     {Reason::level_too_low, "levelTooLow"},
    {Reason::level_unsupported, "levelUnsupported"},
};

}  // namespace

const ErrorKind& error_kind(Code code) {
  for (const ErrorKind& kind : kinds) {
    if (kind.code == code) return kind;
  }
  SP_UNREACHABLE();
}

const ErrorKind* error_kind(std::string_view name) {
  for (const ErrorKind& kind : kinds) {
    if (kind.name == name) return &kind;
  }
  return nullptr;
}

const ErrorKind& error_kind(const Error& error) {
  for (const ErrorKind& kind : kinds) {
    if (kind.code == error.code() && kind.reason == error.reason()) return kind;
  }
  return error_kind(error.code());
}

Error error_named(std::string_view name, std::string description) {
  const ErrorKind* const kind = error_kind(name);
  SP_ASSERT(kind != nullptr);
  return Error(kind->code, std::move(description)).because(kind->reason);
}

std::string_view reason_word(Reason reason) {
  for (const auto& [known, word] : reason_words) {
    if (known == reason) return word;
  }
  return {};
}

Reason reason_of_word(std::string_view word) {
  for (const auto& [reason, known] : reason_words) {
    if (known == word) return reason;
  }
  return Reason::none;
}

Error received_error(std::string_view name, std::string description, Reason sent) {
  const ErrorKind* const kind = error_kind(name);
  Error error(kind != nullptr ? kind->code : Code::failed, std::move(description));
  return std::move(error).because(kind != nullptr && kind->reason != Reason::none ? kind->reason
                                                                                  : sent);
}

std::string error_body(const ErrorKind& kind, std::string_view description,
                       std::string_view active) {
  Json json;
  json.begin_object().key("error").begin_object();
  json.put("name", kind.name).put("descr", description).put_boolean("transient", kind.transient);
  if (!active.empty()) json.put("active", active);
  json.end_object().end_object();
  return json.take();
}

}  // namespace sp::api
