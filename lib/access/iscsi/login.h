// Login: the requests of one connection until its session begins (RFC 7143, 6.3), without I/O.
// Until a host that has a secret has proved itself, it gets no session, also none for discovery:
// it learns only where to log in to a target that is exported to it, and that it can name.
// A Login keeps no pointer into the View, which may change between any two calls.
#pragma once
#include <set>
#include <string>

#include "access/iscsi/chap.h"

namespace sp::iscsi {

constexpr uint32_t session_segment_bytes_max = 1 << 20;  // that a normal session takes

enum class LoginStatus : uint16_t {
  success = 0x0000,
  moved = 0x0101,
  initiator_error = 0x0200,
  not_authenticated = 0x0201,
  not_authorized = 0x0202,
  not_found = 0x0203,
  unsupported_version = 0x0205,
  missing_parameter = 0x0207,
  unsupported_session_type = 0x0209,
  no_such_session = 0x020a,
  invalid_during_login = 0x020b,
  unavailable = 0x0301,
  out_of_resources = 0x0302,
};

struct Terms {       // of a session
  std::string host;  // in small letters, as `target`
  io::Address peer;
  std::string portal;
  uint64_t isid = 0;
  uint16_t cid = 0;
  bool proved = false;  // by CHAP
  std::string target;   // empty: a discovery session, without the next three
  std::string group;
  VolumeId volume = 0;
  uint16_t network = 0;
  uint32_t cmd_sn = 0, stat_sn = 0;  // the next ones
  Parameters parameters;
  uint32_t segment_bytes_max() const {
    return target.empty() ? segment_bytes_default : session_segment_bytes_max;
  }
};

class Login {
 public:
  enum class Next : uint8_t {
    request,  // send the answer
    session,  // give it a TSIH, and send it
    end,      // send it, and end the connection
    // As `end`, but another View may have a better answer: the caller may wait, and look_again().
    view,
  };
  struct Step {
    Next next = Next::request;
    Header answer;
    std::string text;
    std::string why;  // of a refusal, for the log
    LoginStatus status() const { return static_cast<LoginStatus>(answer[field::login_status]); }
  };

  Login(const target::View& view, io::Random& random, std::string portal, io::Address peer);
  Step take(const Header& request, Bytes data);
  Step look_again() { return conclude(); }
  Step refuse(LoginStatus status, std::string why, Next next = Next::end) const;
  const Terms& terms() const { return terms_; }

 private:
  enum Stage : uint8_t { security = 0, operational = 1, full_feature = 3 };
  using Refusal = std::optional<Step>;

  Refusal check_header();
  Refusal take_names(std::span<const Key> keys);
  Refusal take_keys(std::span<const Key> keys);
  Refusal authenticate(std::span<const Key> keys);
  Refusal find_target();
  Step conclude();
  Step step(Next next, uint8_t flags) const;
  const target::KnownHost* host_with_secret() const;

  const target::View& view_;
  io::Random& random_;
  Terms terms_;
  Header request_;
  uint8_t stage_ = security;
  uint32_t requests_ = 0;
  size_t text_bytes_ = 0;
  std::string asked_, answers_;  // text that is continued, each way
  std::set<std::string, std::less<>> said_;
  std::optional<Chap> chap_;  // once it is the method
  bool answering_ = false, tag_told_ = false, segment_told_ = false;
};

}  // namespace sp::iscsi
