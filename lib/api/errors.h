// Errors of the control API: the names that clients see, and their ties to Code and to HTTP (table
// in sp-api(7)). Both ends use this table: the service to answer, Client to turn an answer back
// into an Error.
#pragma once
#include <string>
#include <string_view>

#include "platform/base/reason.h"

namespace sp::api {

struct ErrorKind {
  std::string_view name;
  Code code;
  int http_status;
  bool transient;  // the same request may succeed later
  Reason reason = Reason::none;
};

const ErrorKind& error_kind(Code code);              // for an Error of the system
const ErrorKind& error_kind(const Error& error);     // by its Reason, or else by its Code
const ErrorKind* error_kind(std::string_view name);  // nullptr: unknown

namespace names {
inline constexpr std::string_view invalid_param = "invalidParam",
                                  does_not_exist = "objectDoesNotExist", exists = "objectExists",
                                  refused = "operationRefused", not_supported = "notSupported",
                                  not_active = "notActive", no_such_call = "noSuchCall",
                                  wrong_method = "wrongMethod", not_authorised = "notAuthorized",
                                  too_large = "requestTooLarge", busy = "tooManyRequests",
                                  no_quorum = "noQuorum", try_again = "tryAgain",
                                  timeout = "timeout", in_use = "busy",
                                  other_version = "runIfVersionIsMismatch", forbidden = "forbidden",
                                  over_quota = "insufficientResources",
                                  cluster_unreachable = "clusterUnreachable",
                                  not_member = "notMember";
}  // namespace names

// An Error that clients see under this name, which is one of `names`.
Error error_named(std::string_view name, std::string description);

// The HTTP header that has the Reason of an error as a word, if its name does not imply the Reason.
inline constexpr char reason_header[] = "Sp-Reason";
std::string_view reason_word(Reason reason);   // empty: the header is not sent
Reason reason_of_word(std::string_view word);  // Reason::none for an unknown word

// The Error for the "name" and "descr" of an answer. `sent` is the Reason of its header.
Error received_error(std::string_view name, std::string description, Reason sent = Reason::none);

// {"error":{"name","descr","transient"}}; with `active` (where the active management service
// listens) when not empty.
std::string error_body(const ErrorKind& kind, std::string_view description,
                       std::string_view active = {});

}  // namespace sp::api
