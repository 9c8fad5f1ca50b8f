// Caller: the end of a session that asks (sp-site-protocol(7)). What the other site says is bounded
// and checked here as well.
//
// Thread rule: one reactor. The Caller outlives its tasks.
#pragma once
#include "backup/sites/backlog.h"
#include "backup/sites/lanes.h"

namespace sp::sites {

// What a site says of itself in answer to hello.
struct Welcome {
  std::string you;  // how it calls this cluster
  int64_t now_s = 0;
  uint32_t at_once = 1;  // streams: the less of what both ends allow
  std::vector<std::string> accept;
  Pairs policies;  // those that it accepts and knows, with kept_there()
};

struct Listing {
  // "points": all of them; "newest": the newest whole one of each series; "others": backups and
  // exports; "one": the snapshot with `id`.
  std::string which = "points";
  std::string entity;  // as is_called() takes it; empty: all
  std::string id;      // the global id that it has where it was taken
};

class Caller {
 public:
  // Makes a further connection for the session with this ticket. None: there is only the first.
  using OpenLane = std::function<Result<Pipes>(const std::string& ticket)>;
  Caller(Home& home, api::Site site, Pipes pipes, OpenLane open_lane = nullptr);

  Task<Status> hello();  // first
  Task<Result<Holdings>> have();
  // As that site has them, with their identity in tag::origin. Those that came from here have
  // tag::from.
  Task<Result<std::vector<care::Row>>> list(Listing listing);
  // {"verb":VERB,"snapshot":IDENTITY} and `more`, members in JSON.
  Task<Result<api::Value>> ask(std::string_view verb, const std::string& identity,
                               std::string_view more = "");

  Home& home() { return home_; }
  Link& link() { return link_; }
  const api::Site& site() const { return site_; }
  const Welcome& welcome() const { return welcome_; }

 private:
  Status use_lanes(const std::string& ticket, uint64_t hello_bytes);
  using Page = std::function<void(const api::Value& page)>;
  Task<Status> pages(std::string members, Page each);

  Home& home_;
  api::Site site_;
  OpenLane open_lane_;
  Lanes lanes_;
  Link link_;
  Welcome welcome_;
};

}  // namespace sp::sites
