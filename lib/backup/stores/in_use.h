// Which stored points are being restored. A reader keeps an object in the store while it works, so
// that a prune on any computer leaves its point alone. The object of a reader that was killed stops
// counting after an hour. Thread rule: one reactor. The Index outlives what is made of it.
#pragma once
#include <set>

#include "backup/stores/catalogue.h"
#include "cluster/map/map.h"
#include "platform/io/host.h"

namespace sp::stores {

constexpr int64_t use_mark_lasts_s = 3600;

class UseMark {
 public:
  UseMark(io::Host& host, const StoredPoint& point);
  // The mark is renewed until remove(), also after an error. A restore must go on without it.
  Task<Status> put();
  Task<> remove();

 private:
  Task<> renew();

  io::Host& host_;
  ObjectStore& store_;
  std::string folder_, name_;
  Task<> renewing_;
};

struct UseMarks {
  std::set<std::string> ids;  // of the points in use
  Names expired;
};
Task<Result<UseMarks>> read_use_marks(Index& index, int64_t now_s);
Task<Status> remove_use_marks(Index& index, Names names);

// The identities of the snapshots whose backups this cluster still needs: it is fetching them from
// this store, has fetched them, or has a hold on them.
std::set<std::string> identities_in_use(const map::Map& map, const std::string& store);

}  // namespace sp::stores
