// Gate: checks the token of a request before its body is read. It has the tokens of the files, and
// a copy of the tokens of the map (jobs/token_uses.cc). It remembers when each was last used.
// For requests of other members of the system it has a copy of the member list (system/keeper.h).
//
// A second token is valid beside the first while the files are changed. Refused tokens, and uses of
// the second one, are logged by address: the first at once, the rest as one count a minute. Of more
// than addresses_max addresses only the sum is kept, so strangers cannot flood the log or memory.
//
// An address that has tried guesses_max different wrong tokens gets one verdict a second, until it
// has sent no wrong token for a minute. A program that repeats one outdated token slows nobody.
// Valid tokens of the map always pass, since they cannot be guessed.
// Thread rule: any thread.
#pragma once
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "cluster/wire/trust_list.h"
#include "mgmt/planning/admission.h"
#include "platform/base/log.h"
#include "platform/io/clock.h"

namespace sp::mgmt {

class Gate {
 public:
  static constexpr size_t addresses_max = 16;
  static constexpr size_t guesses_max = 10, guessers_max = 4096;
  static constexpr auto quiet_time = std::chrono::minutes(1);
  enum class Token : uint8_t { wrong, first, second };
  using Uses = std::map<std::string, map::NoteTokenUse::Use>;  // by digest

  // The content of the files. `second`: empty for none. True: they differ from those before.
  bool set_tokens(std::string first, std::string second);
  Token which(std::string_view token) const;
  // Whether token_file holds the token `first`, and not a token of the map.
  bool holds_first() const;

  void set_rows(const std::map<uint32_t, map::Token>& tokens);
  void set_facts(bool tls_required, int64_t now_ms, bool is_current);  // see TokenFacts
  void set_members(const map::MemberList& list, ClusterId self);
  wire::TrustList trust_in_member(ClusterId member) const;  // without nodes if it is none

  // Counts the request for report() and uses().
  Admission admit(const Request& request);
  Uses uses() const;
  // Writes the lines that are due, and tells the gate the time. To be called several times a
  // second.
  void report(Log& log, io::Instant now);

 private:
  struct Tally {
    uint64_t requests = 0;  // since the last line
    std::optional<io::Instant> logged;
  };
  using Tallies = std::map<std::string, Tally>;  // by address
  struct Guesser {
    std::set<std::string> digests;  // at most guesses_max
    io::Instant guessed;
  };

  static void count(Tallies& tallies, const std::string& from);
  bool is_slowed(const std::string& source) const;
  void note_guess(const Request& request);

  mutable std::mutex mutex_;
  std::string first_, second_;
  std::map<uint32_t, map::Token> tokens_;
  map::MemberList members_;
  ClusterId self_ = 0;
  bool tls_required_ = false, is_current_ = false;
  int64_t now_ms_ = 0;
  io::Instant now_;
  Uses uses_;
  std::map<std::string, Guesser> guessers_;  // by address
  Tallies wrong_, refused_, by_second_;
};

}  // namespace sp::mgmt
