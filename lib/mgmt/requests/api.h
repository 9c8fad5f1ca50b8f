// Api: the control API (sp-api(7)) over a Member, without HTTP: requests in, responses out.
// http/server.h puts HTTP around it, the simulator drives it as it is.
//
// Only the active management service answers (map.cluster.active_mgmt, while its lease lasts);
// another one answers `notActive` with the address of the active one. One that is not active any
// more when the answer is there does not give it (`tryAgain`): its successor need not know of the
// change yet. A change is answered with success when it is agreed and, where it concerns the data
// path (attachments, sizes, deletion), in force on every live server; a snapshot when its cut was
// closed as taken (take_snapshots.h). Changes that read before they write (templates, sizes) are
// taken one after the other. Requests beyond limits::api_requests_in_flight_max, and waits beyond
// limits::api_waits_max, are answered `tooManyRequests`. Snapshots whose time has come are deleted
// without a request (expiry.h), and so is what is in the trash (emptier.cc). Thread rule: one
// reactor. `done` never runs inside handle(). Destroying the Api drops what is pending, without an
// answer.
#pragma once
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/request.h"
#include "cluster/member/member.h"
#include "mgmt/planning/api_names.h"
#include "platform/base/callback.h"
#include "platform/base/ids.h"
#include "platform/io/host.h"

namespace sp::audit {
class Store;
}

namespace sp::client {
class Servers;
}

namespace sp::mgmt {

class Core;
class Gate;
class MemberLinks;
class UsageCount;

// Where SpSeries asks. Port 0: nowhere.
struct SeriesPlaces {
  io::Address second, minute;
  std::function<std::string()> authorization{};  // the value of that header; null or empty: none
};

// Who may ask, and by which rules.
struct Access {
  std::shared_ptr<Gate> gate;  // the tokens that are valid; null: ApiOptions::token alone
  std::optional<bool> careful_by_default;  // of sp.toml; nothing: as the cluster's past says
  // What is wrong with the operator's certificates, one sentence each; may be null.
  std::function<std::vector<std::string>()> certificate_warnings{};
  std::shared_ptr<audit::Store> audit{};        // null: changes go only to the log
  std::shared_ptr<wire::KeyStore> node_keys{};  // null: no sealed secret can be opened
  std::shared_ptr<MemberLinks> links{};         // null: this cluster cannot be in a system
};

struct ApiOptions {
  ServiceId self;
  std::string token;      // what requests must carry
  uint64_t start_id = 0;  // of this process: an older map that shows its predecessor is too old
  std::shared_ptr<UsageCount> usage;  // null: nobody knows how much is stored
  // What is deleted can be had back for so long, while there is room; 0: it is gone.
  std::chrono::milliseconds keep_deleted{0};
  SeriesPlaces series{};
  Access access{};
  std::shared_ptr<client::Servers> servers{};  // null: no server can be asked
  // For the mover. The function gives an instance for a client of this node that nobody else has
  // while the process lives. Null: this service moves nothing.
  std::function<Result<uint8_t>()> claim_instance{};
  member::Options member{};  // of this service
};

class Api {
 public:
  virtual ~Api() = default;
  // `member` outlives the Api.
  static std::unique_ptr<Api> make(io::Host& host, member::Member& member, ApiOptions options);

  virtual void handle(Request request, Callback<void(Response)> done) = 0;
  virtual Core& core() = 0;        // for what works beside the Api
  virtual void map_changed() = 0;  // to be called after each change of the Member's map
  // Likewise, before map_changed(). If nobody calls it, an unknown name takes a search of all rows.
  virtual void follow_names(const std::vector<map::Change>& changes) = 0;
  // Requests that have no answer yet, in words; empty: none.
  virtual std::string open_work() const = 0;
};

}  // namespace sp::mgmt
