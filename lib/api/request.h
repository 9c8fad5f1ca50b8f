// A request to the control API and its response, without HTTP. Plain values.
#pragma once
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "platform/base/reason.h"

namespace sp::api {

// What another member of the system states about its request (sp-system(7)).
struct MemberClaim {
  uint64_t cluster = 0;
  uint64_t membership = 0,
           own_membership = 0;  // in its list: of itself, and of the cluster that it asks
  // Of its caller. `role` is empty if the request is the member's own.
  std::string role{}, tenant{}, token_name{};
  bool is_proven = false;   // a management node of that cluster vouches for the connection
  uint32_t host_token = 0;  // the id of the token, if its role is host
};

struct Request {
  std::string method;  // GET or POST
  std::string path;    // decoded, from the first '/': "/ctrl/1.0/VolumesList"
  std::string json;    // the body of a POST, the `json` argument of a GET; may be empty
  std::string token;   // of the header "Authorization: Storpool v1:TOKEN"
  std::string from;    // address of who asks; empty: this process itself
  // Of a command that a person types: what a driver of a cloud may do, and would be unsafe for a
  // person, is refused (sp-api(7), "Two sets of rules").
  bool careful = false;
  bool by_default = false;  // it names no rules: those of the cluster decide (settings.h)
  std::string source{};     // the IP address of the client; empty: it is on this host
  std::string relay{};      // that of the management service which passed the request on, or empty
  bool is_encrypted = false;            // it came by TLS, all the way
  bool is_local_root = false;           // by the local socket, from root or the service's user
  std::optional<MemberClaim> member{};  // in the place of `token`
};

struct Response {
  int status = 200;      // of HTTP
  std::string body;      // JSON
  std::string active{};  // with `notActive`: where the active service listens
  bool careful = false;  // the request was taken by the careful rules
  std::vector<std::string> active_elsewhere{};  // the same service on its other networks
  Reason reason = Reason::none;                 // of an error
};

inline constexpr std::string_view path_prefix = "/ctrl/1.0/";
// The header that says whether a request is careful, and its values.
inline constexpr char rules_header[] = "Sp-Rules", careful_rules[] = "careful",
                      driver_rules[] = "driver";

}  // namespace sp::api
