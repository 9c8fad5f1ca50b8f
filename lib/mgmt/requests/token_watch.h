// TokenWatch: notices a caller that ends the policies of volumes, or deletes many volumes. The
// record is in a bucket that no caller may change, and the finding TOKEN-DESTROYS shows it. The
// count of the last hour is in memory, so it begins again when another service becomes active.
// Thread rule: the reactor's.
#pragma once
#include <string>
#include <vector>

#include "api/findings.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

constexpr char token_harm_bucket[] = "sp-token-harm";

class TokenWatch {
 public:
  // Before the command is proposed.
  TokenWatch(Context& context, const map::Command& command);
  // After it is agreed. It cannot fail, because the change is made already.
  Task<> record();

 private:
  Context& context_;
  std::vector<std::string> deleted_, ended_;  // the names of volumes
  bool is_grave_ = false;                     // one of them is enough for the finding
};

void find_token_harm(const map::Map& map, int64_t now_ms, Findings& findings);

}  // namespace sp::mgmt
