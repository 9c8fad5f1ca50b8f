// Transfers that a Caller begins: snapshots to the other site, and from it. One stream after the
// other, then all get their names at once.
//
// Thread rule: one reactor; `done` runs once, in a later turn, with the bytes of content that went
// over the link, and may destroy the object. The Caller outlives it.
#pragma once
#include "backup/sites/arrival.h"
#include "backup/sites/caller.h"
#include "platform/base/lifetime.h"

namespace sp::sites {

class Shipping {
 public:
  Shipping(Caller& caller, std::vector<Parcel> parcels, Gives<uint64_t> done);

 private:
  void pin(size_t index);
  void send(size_t index);
  void sent(size_t index);
  void name();
  void abandon(size_t index, const Status& why);
  void end(const Status& outcome);

  Caller& caller_;
  std::vector<Parcel> parcels_;
  std::vector<std::string> identities_;
  Gives<uint64_t> done_;
  std::optional<Departure> departure_;
  std::optional<Status> read_, received_;  // what became of the stream here, and there
  uint64_t bytes_ = 0;
  Lifetime life_;
};

// Code::damaged if an outdated copy was kept of one of them (map/loss.h). The site would take its
// blocks for those of the snapshot's time.
Status check_not_outdated(Home& home, const std::vector<Parcel>& parcels);

struct FetchOptions {
  std::string name;           // of the one snapshot; empty: "SITE:" and the name that it had
  std::string template_name;  // where there is no base; empty: the one that it has there
  Pairs tags;
};

class Fetching {
 public:
  // `rows`: of Caller::list(). Those that are here are left out.
  Fetching(Caller& caller, const std::vector<care::Row>& rows, FetchOptions options,
           Gives<uint64_t> done);

 private:
  void next();
  void fetch(const api::Value& kin);
  void fetched();
  void end(const Status& outcome);

  Caller& caller_;
  std::vector<std::string> identities_;
  FetchOptions options_;
  Gives<uint64_t> done_;
  std::vector<Naming> landed_;
  std::optional<Arrival> arrival_;
  std::optional<Status> given_, written_;  // what became of the stream there, and here
  uint64_t bytes_ = 0;
  Lifetime life_;
};

}  // namespace sp::sites
