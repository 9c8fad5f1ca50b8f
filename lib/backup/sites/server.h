// Server: the end of a session that is called (sp-site-protocol(7)). It is told which site calls,
// and takes nothing else on trust. It decides what is accepted, under which name, and how much. The
// caller sees only what is shared with it, and no verb deletes a snapshot.
//
// Thread rule: one reactor.
#pragma once
#include <map>
#include <set>
#include <vector>

#include "backup/sites/arrival.h"
#include "backup/sites/lanes.h"
#include "backup/sites/quota.h"

namespace sp::sites {

constexpr int64_t site_protocol = 1;

// A key that is taken away must not live on in a session. This runs until it is cancelled.
Task<> close_when_site_changes(Home& home, Link& link, api::Site site);

class Server {
 public:
  // `ticket`: by which further connections of the caller find add_lane(); empty: they cannot.
  Server(Home& home, std::string site, Pipes pipes, std::string ticket = "");
  void add_lane(Pipes pipes) { lanes_.admit(std::move(pipes)); }
  // Done when the link has ended and its work is over.
  Task<Status>& session() { return session_; }

 private:
  struct Question {
    uint32_t number = 0;
    api::Value json;
    std::string text(std::string_view key) const { return json[key].text_or_empty(); }
  };
  using Reply = Task<Result<std::string>>;  // JSON
  using Verb = Reply (Server::*)(Question&);
  Task<Status> run();
  void asked(uint32_t number, const api::Value& json);
  Reply dispatch(Question question);
  Result<const map::Volume*> shared(const std::string& identity);
  bool is_callers(std::string_view identity) const;
  bool is_sent_by_caller(const map::Volume& landing) const;
  Result<io::AtExit> take_slot();

  // server.cc
  Reply hello(Question& question);
  std::string welcome(const care::Config& config);
  Reply terms(Question& question);
  Reply obstacles(Question& question);
  // server_intake.cc
  Reply have(Question& question);
  Reply receive(Question& question);
  Status admit(const replicate::Head& head, bool is_new);
  Reply name(Question& question);
  Status check_point(const std::vector<Naming>& all);
  Reply abandon(Question& question);
  Reply expire(Question& question);
  Reply ended(Question& question);
  // server_lookup.cc
  Reply list(Question& question);
  Reply kin(Question& question);
  Reply give(Question& question);
  Reply digest(Question& question);
  bool is_damaged_base(const std::string& identity);

  Home& home_;
  api::Site site_;
  std::string caller_id_;  // of its cluster
  Resolver<Status> closed_;
  std::string ticket_;
  Lanes lanes_;
  Link link_;
  Quota quota_;
  bool greeted_ = false, welcomed_ = false;
  bool caller_avoids_damaged_ = false;   // it builds on no snapshot that have() calls damaged
  size_t streams_ = 0;                   // questions that move data
  std::map<std::string, Landed> whole_;  // and without a name, by identity
  std::set<std::string> naming_;         // entities
  std::vector<VolumeId> listed_;
  Task<> watching_;
  io::TaskGroup questions_;
  Task<Status> session_;
};

}  // namespace sp::sites
