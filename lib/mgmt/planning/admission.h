// Whether the token of a request is valid, and whose it is. Pure.
//
// A token of the map has the form sp_ID_SECRET. Any other text can only be the token of token_file.
#pragma once
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "api/request.h"
#include "cluster/map/system.h"
#include "mgmt/planning/caller.h"
#include "platform/io/random.h"

namespace sp::mgmt {

std::string draw_token(uint32_t id, io::Random& random);
std::optional<uint32_t> id_of_token(std::string_view token);  // nothing: it has another form
std::string digest_of_token(std::string_view token);

// Whether a token with these Token::networks may come from this Request::source.
bool is_in_networks(std::string_view networks, const std::string& source);
// Whether the token may come by plain HTTP from this Request::source.
bool may_come_in_clear(bool tls_required, const map::Token& row, const std::string& source);

struct Admission {
  std::string_view error;  // a name of api/errors.h; empty: the request is admitted
  std::string why;
  Caller caller;       // also of a refused request, if its secret is right
  std::string rules;   // Token::rules
  std::string digest;  // of a token of the map
};

// What a request is judged by.
struct TokenFacts {
  const std::map<uint32_t, map::Token>& tokens;
  bool tls_required = false;
  int64_t now_ms = 0;
  bool is_current = false;  // the service has a lease, so it knows all tokens
};

// `is_of_file`: the request carries the content of token_file, or of the second file.
Admission judge_token(const TokenFacts& facts, const Request& request, bool is_of_file);
// For the request of another member of the system. Its caller is named TOKEN@MEMBER.
Admission judge_member(const map::MemberList& list, ClusterId self, const MemberClaim& claim,
                       bool is_current);

}  // namespace sp::mgmt
