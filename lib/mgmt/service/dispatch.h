// Takes a request from its path to the handler of its call, and the handler's reply to a response.
// Thread rule: one reactor.
#pragma once
#include "mgmt/planning/prefixes.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

const CallRows& calls();  // all, sorted by name
// Null if there is no such call. It checks neither the caller nor the members.
const Call* call_of(const Request& request);

class Dispatcher {
 public:
  static Task<Response> run(Core& core, Request request,
                            bool is_own_part);  // see Core::run_request

 private:
  Dispatcher(Core& core, Request request, bool is_own_part);
  ~Dispatcher();
  Reply start();
  Status read_body(const Call& call);
  Reply run_as_guest(const Call* call);
  Reply run_call(const Call& call);
  Error not_active();
  Result<ReplyBody> as_dry_run(Result<ReplyBody> reply) const;
  Response respond(Result<ReplyBody> reply);
  void add_outcome(std::string& data) const;
  void record_outcome(std::string_view outcome);

  Core& core_;
  Context context_;
  const bool is_own_part_;
  std::string_view path_;  // of the call, without prefixes
  std::optional<Prefixes> prefixes_;
  std::vector<io::Address> active_at_;  // if another service is the active one
  bool has_preview_ = false;
  bool has_outcome_ = false;
};

}  // namespace sp::mgmt
