// MemberLinks: carries a request to one management service of another member of the system.
// http/member_links.h does it by HTTPS. Thread rule: one reactor.
#pragma once
#include <cstdint>
#include <functional>
#include <string>

#include "api/request.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/ids.h"

namespace sp::mgmt {

struct MemberQuestion {
  ClusterId cluster = 0;
  std::string keys;     // as in map::MemberContact; nothing is sent to a peer that has none of them
  std::string address;  // "IP:PORT"
  Request request;      // with `member`, and without a token
  bool is_brief = false;  // it is given up after two seconds of silence
  // It is asked again if it is lost, and no caller waits for it. So it may use a connection
  // that has been idle for seconds, which saves a handshake.
  bool is_periodic = false;
};

struct MemberAnswer {
  enum class Outcome { answered, not_sent, lost };
  Outcome outcome = Outcome::not_sent;
  int status = 0;
  std::string text{};  // the body of the answer, or why there is none
  Reason reason = Reason::none;
};

class MemberLinks {
 public:
  virtual ~MemberLinks() = default;
  // `done` runs once, in a later turn, unless the links are destroyed. The result is not 0.
  virtual uint64_t ask(MemberQuestion question, std::function<void(MemberAnswer)> done) = 0;
  virtual void stop(uint64_t number) = 0;  // `done` runs soon
};

}  // namespace sp::mgmt
