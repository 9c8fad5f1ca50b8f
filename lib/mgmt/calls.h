// The calls of the control API. A call is a private function in a file of calls/ or status/, and
// one row at the end of that file. calls.cc joins the rows of all files into one table.
#pragma once
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "api/errors.h"
#include "api/value.h"
#include "cluster/map/command.h"
#include "mgmt/api.h"
#include "mgmt/audit_records.h"
#include "mgmt/caller.h"
#include "mgmt/core.h"
#include "mgmt/usage.h"

namespace sp::api {

struct Call;

// One request on its way. Exactly one of reply, reply_ok, fail, end_elsewhere ends it.
class Context : public std::enable_shared_from_this<Context> {
 public:
  Context(std::shared_ptr<Core> core, Request request, Callback<void(Response)> done);
  ~Context();

  const map::Map& map() const { return core_->member.map(); }
  member::Member& member() { return core_->member; }
  io::Host& host() { return core_->host; }
  // Since 1970, for what gets a date: of the whole cluster, where its beacons know it.
  int64_t time_ms() const;
  const ServiceId& self() const { return core_->options.self; }
  // By name or "~GLOBALID"; errors as of find_volume and find_snapshot (api/fields.h).
  Result<const map::Volume*> volume(std::string_view name);
  Result<const map::Volume*> snapshot(std::string_view name);
  const Caller& caller() const { return caller_; }
  // Whether the volume or snapshot exists for the caller. volume() and snapshot() find no other.
  bool sees(VolumeId volume) const;
  VolumeNames& volume_names() { return core_->names; }
  const Request& request() const { return request_; }
  const Value& json() const { return json_; }
  const std::string& argument(size_t i) const { return arguments_.at(i); }
  const std::string& from() const { return request_.from; }
  bool careful() const { return request_.careful; }
  std::chrono::milliseconds keep_deleted() const { return core_->options.keep_deleted; }
  Core& core() { return *core_; }
  bool active() const { return core_->active(); }
  bool in_place() const { return core_->in_place(); }
  std::string move_waits_for(VolumeId volume) const;
  bool expires(VolumeId snapshot) const { return core_->expiring.count(snapshot) != 0; }
  // As long as what it returns lives, it is not deleted because of its date.
  std::shared_ptr<void> keep(VolumeId snapshot) const;

  // A side effect that the caller should know of: the member "note" of an answer that is an object.
  void note(const std::string& text) { note_ += (note_.empty() ? "" : "; ") + text; }
  void reply(std::string data);  // success; `data` is JSON
  void reply_ok();               // {"ok":true,"generation":N}
  void fail(const Error& error) { fail(error_kind(error.code()), error.message()); }
  void fail(std::string_view name, std::string_view description);
  void fail(const ErrorKind& kind, std::string_view description, std::string_view active = {});
  void fail_command(const Error& error);
  // Other members run the request. end_elsewhere() ends it with their answer.
  void begin_elsewhere();
  void end_elsewhere(Response response);
  // For calls across members (system/routing.h).
  void run(const Call& call);
  void set_json(Value json) { json_ = std::move(json); }
  void set_caller(Caller caller) { caller_ = std::move(caller); }
  void set_asker(ClusterId member) { caller_.asker = member; }
  void hold(std::shared_ptr<void> claim) { claims_.push_back(std::move(claim)); }  // to the end
  // If the request would fail, has changed nothing, and `has_moved` holds, `again` runs instead.
  void if_moved(std::function<bool()> has_moved, std::function<void()> again);
  void name_stale(std::string_view name) { stale_name_ = name; }  // of commands refused so

  using Reports = Result<std::vector<member::ServiceReport>>;
  // What all services have reported.
  void reports(std::function<void(Reports)> then);
  // Counts what is stored (usage.h), and goes on with that.
  void count_usage(std::function<void(const Usage&)> then);
  // Runs `work` when earlier changes given to in_turn are agreed or refused (their command() has
  // completed).
  void in_turn(std::function<void()> work);
  bool has_turn() const { return in_turn_; }
  void end_turn();  // for work that goes on without a command
  // Proposes; on success runs `then` with the index, else fails the request. Ends the turn.
  void command(const map::Command& command, std::function<void(uint64_t)> then);
  // The same; the request goes on, and does not fail, where `copes` returns true.
  void command_or(const map::Command& command, std::function<void(uint64_t)> then,
                  std::function<bool(const Error&)> copes);
  // command, confirm, reply_ok.
  void command_and_confirm(const map::Command& command);
  void confirm(uint64_t index, std::function<void()> then);
  // False: too many requests wait already, and this one has failed. To be asked before anything is
  // agreed on.
  bool may_wait();
  // Runs `then(true)` once `over()` holds for the map, `then(false)` after `timeout`.
  void wait(std::function<bool()> over, io::Duration timeout, std::function<void(bool)> then);

 private:
  friend struct Core;
  friend class CallRunner;
  bool waits_full() const { return core_->waits.size() + core_->passed >= limits::api_waits_max; }
  void looks_now() { looked_at_ = core_->host.clock.now(); }
  struct Proposal;
  void propose(map::Command command, const std::shared_ptr<Proposal>& proposal);
  void record_outcome(std::string_view outcome);
  void respond(int status, std::string body, std::string_view active = {});
  std::shared_ptr<Core> core_;
  Request request_;
  Caller caller_;
  Callback<void(Response)> done_;
  Value json_;
  std::vector<std::string> arguments_;  // what {names} of the call's path stood for
  std::function<void(bool)> after_wait_;
  io::Instant looked_at_;     // when the turn began that reads the map: a long list may take longer
                              // than the lease, and is right all the same
  bool has_changed_ = false;  // a command of this request was agreed
  bool in_turn_ = false;
  bool of_all_clusters_ = false;  // the answer is one of a list
  std::string_view stale_name_;
  RequestTrail trail_;
  std::string note_;
  std::vector<std::shared_ptr<void>> claims_;
  std::vector<map::DirectoryKey> new_keys_;  // of the names that its commands give
  std::function<bool()> has_moved_;
  std::function<void()> route_again_;
  bool is_elsewhere_ = false;
  bool is_audited_ = false;   // a change that has reached its call (audit.h)
  bool from_anyone_ = false;  // see Call::without_quorum
};

// tests/style/api_page.sh reads the rows from the sources, and puts them into sp-api(7).
struct Call {
  std::string_view method;
  std::string_view path;  // after the prefix; "{x}" takes one part, "{x...}" the rest
  void (*run)(const ContextPtr&);
  std::string_view summary;     // one sentence, the first of the entry in sp-api(7)
  CallRule rule{};              // who may make the call
  bool without_quorum = false;  // answered by any management service, whatever its map's age
};
constexpr bool even_without_quorum = true;  // for Call::without_quorum in a row
using CallRows = std::span<const Call>;
// All calls, sorted by name. The name of a call is its path up to the first '/'.
CallRows calls();

// Takes a request from its path to the function that answers it.
class CallRunner {
 public:
  // `is_own_part`: it is this cluster's part of a call across members, with the prefix AtOwner/.
  static void run(const std::shared_ptr<Core>& core, Request request, Callback<void(Response)> done,
                  bool is_own_part = false);
};

// The disk that the path names, or the request has failed.
const map::Disk* disk_argument(Context& context);

}  // namespace sp::api
