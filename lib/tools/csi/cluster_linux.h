// Cluster: the control API, as the controller of sp-csi uses it. It remembers nothing about
// volumes. Thread rule: any thread. Each call borrows a client, and blocks.
#pragma once
#include <array>
#include <mutex>

#include "api/calls/lists.h"
#include "api/client.h"
#include "platform/base/log.h"
#include "tools/csi/busy_linux.h"

namespace sp::csi {

// A volume or a snapshot.
struct Row : api::ListedVolume {
  std::string on_volume{};
  void fields(api::Schema& v) {
    ListedVolume::fields(v);
    v("onVolume", on_volume, api::as::optional);
  }
};
using Rows = std::vector<Row>;

// Code::invalid for an empty id, and Code::not_found for one that nothing of this kind can have.
Status check_id(api::NameKind kind, const std::string& id);

template <class Outcome>
bool is_missing(const Outcome& outcome) {
  return !outcome.ok() && outcome.error().code() == Code::not_found;
}

class Shares;

class Cluster {
 public:
  enum class Rules { careful, drivers };  // see sp-api(7)

  Cluster(api::ClientOptions options, Log& to) : log(to), options_(std::move(options)) {}

  // These two find their volumes and snapshots in any member of a system.
  template <class Answer, class Request>
  Result<Answer> call_anywhere(Request request, Rules rules = Rules::careful) {
    api::EncodedCall call = encode_call(std::move(request));
    call.path.insert(0, "MultiCluster/");
    return api::decode_answer<Answer>(Request::call, send(call, rules));
  }
  template <class Request>
  Result<api::AnswerOf<Request>> change(Request request, Rules rules = Rules::careful) {
    return call_anywhere<api::AnswerOf<Request>>(std::move(request), rules);
  }
  // For a call that the own member answers.
  Status post(const api::EncodedCall& call);
  template <class Answer>
  Result<Answer> get(const std::string& path) {
    return api::decode_answer<Answer>({"GET", path}, send({path}, Rules::careful));
  }
  template <class Answer, class Request, class = decltype(Request::call)>
  Result<Answer> get(Request request) {
    return api::decode_answer<Answer>(Request::call,
                                      send(api::encode_call(std::move(request)), Rules::careful));
  }

  Result<Row> volume(const std::string& id) { return find(api::NameKind::volume, id); }
  Result<Row> snapshot(const std::string& id) { return find(api::NameKind::snapshot, id); }
  // The id for a name that Kubernetes has chosen: that name after the prefix of the tenant.
  Result<std::string> id_for(api::NameKind kind, const std::string& name);
  Result<uint64_t> quota_left_bytes();  // UINT64_MAX without a quota

  BusyNames busy;
  // A request for ranges holds one. Only a few requests of a tenant may wait in the management
  // service, and attachments need these places too.
  std::array<std::mutex, 4> range_turns;
  Log& log;
  Shares* shares = nullptr;  // null: shared file systems are not set up

 private:
  Result<api::Value> send(const api::EncodedCall& call, Rules rules);
  Result<Row> find(api::NameKind kind, const std::string& id);
  std::unique_ptr<api::Client> borrow(Rules rules);

  const api::ClientOptions options_;
  std::mutex mutex_;
  // A client that was used before knows the active service.
  std::map<Rules, std::vector<std::unique_ptr<api::Client>>> idle_;
};

}  // namespace sp::csi
