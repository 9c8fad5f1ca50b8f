// Server: the end of a session that is called (sp-site-protocol(7)). It is told which site calls,
// and takes nothing else on trust. It decides what is accepted, under which name, and how much. The
// caller sees only what is shared with it, and no verb deletes a snapshot.
//
// Thread rule: one reactor. `done` runs once, when the link has ended and its work is over.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "backup/sites/arrival.h"
#include "backup/sites/lanes.h"
#include "backup/sites/quota.h"
#include "platform/base/lifetime.h"

namespace sp::sites {

constexpr int64_t site_protocol = 1;

class Server {
 public:
  // `ticket`: by which further connections of the caller find add_lane(); empty: they cannot.
  Server(Home& home, std::string site, Pipes pipes, Done done, std::string ticket = "");
  void add_lane(Pipes pipes) { lanes_.admit(std::move(pipes)); }

 private:
  struct Question {
    uint32_t number = 0;
    api::Value json;
    std::string text(std::string_view key) const { return json[key].text_or_empty(); }
  };
  // An error is the answer; else reply() follows.
  using Verb = Status (Server::*)(const Question&);
  void asked(const Question& question);
  Status dispatch(const Question& question);
  void reply(uint32_t number, const Result<std::string>& json);
  Done replies(uint32_t number);
  void watch_site();
  void wind_up(io::Instant deadline);
  Result<const map::Volume*> shared(const std::string& identity);
  bool is_callers(std::string_view identity) const;
  bool is_sent_by_caller(const map::Volume& landing) const;
  Status check_slot() const;

  // server.cc
  Status hello(const Question& question);
  void welcome(const Question& question, const care::Config& config);
  Status terms(const Question& question);
  Status obstacles(const Question& question);
  // server_intake.cc
  Status have(const Question& question);
  Status receive(const Question& question);
  Status admit(const replicate::Head& head, bool is_new);
  Status name(const Question& question);
  Status check_point(const std::vector<Naming>& all);
  Status abandon(const Question& question);
  Status expire(const Question& question);
  Status ended(const Question& question);
  void mark_refused(const Quota::Stream& refused, const Done& done);
  // server_lookup.cc
  Status list(const Question& question);
  Status kin(const Question& question);
  Status give(const Question& question);
  Status digest(const Question& question);
  bool is_damaged_base(const std::string& identity);

  Home& home_;
  api::Site site_;
  std::string caller_id_;  // of its cluster
  Done done_;
  std::string ticket_;
  Lanes lanes_;
  Link link_;
  Quota quota_;
  bool greeted_ = false, welcomed_ = false;
  bool caller_avoids_damaged_ = false;  // it builds on no snapshot that have() calls damaged
  size_t open_ = 0;                     // questions
  std::map<uint32_t, std::shared_ptr<void>> jobs_;  // that move data, by their question
  std::map<std::string, Landed> whole_;             // and without a name, by identity
  std::set<std::string> naming_;                    // entities
  std::vector<VolumeId> listed_;
  io::Timer timer_;
  Lifetime life_;
};

}  // namespace sp::sites
