// Context: one request to the control API, as its handler sees it. It outlives the handler's task.
// Call: the handler of one call. A file of handlers ends with a function `CallRows NAME_calls()`,
// which the build finds. Thread rule: one reactor.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "api/call.h"
#include "api/errors.h"
#include "cluster/map/command.h"
#include "mgmt/requests/audit_records.h"
#include "mgmt/requests/core.h"

namespace sp::mgmt {

// The JSON of a success, or the whole response of the members that have run the request.
struct ReplyBody {
  ReplyBody(std::string json) : data(std::move(json)) {}  // NOLINT(google-explicit-constructor)
  ReplyBody(const char* json) : data(json) {}             // NOLINT(google-explicit-constructor)
  ReplyBody(Response response);                           // NOLINT(google-explicit-constructor)
  std::string data;
  std::unique_ptr<Response> relayed;
};
using Reply = Task<Result<ReplyBody>>;
inline constexpr char nothing_exists[] = "";  // see Call::or_existing

class Rehearsal;

class Context {
 public:
  Context(Core& core, Request request);
  ~Context();

  Core& core() const { return core_; }
  const map::Map& map() const;  // in a dry run, with the commands that it has rehearsed
  member::Member& member() { return core_.member; }
  io::Host& host();
  int64_t time_ms() const { return core_.time_ms(); }
  const ServiceId& self() const { return core_.options.self; }
  std::chrono::milliseconds keep_deleted() const { return core_.options.keep_deleted; }
  VolumeNames& volume_names();

  const Request& request() const { return request_; }
  const Caller& caller() const { return caller_; }
  const std::string& argument(size_t i) const { return arguments_.at(i); }
  const std::string& from() const { return request_.from; }
  bool careful() const { return request_.careful; }
  // By name or "~GLOBALID"; errors as of find_volume and find_snapshot (api/fields.h).
  Result<const map::Volume*> volume(std::string_view name);
  Result<const map::Volume*> snapshot(std::string_view name);
  const VolumeIndex& index() const;  // of map(); until the next wait
  // Whether the volume or snapshot exists for the caller. volume() and snapshot() find no other.
  bool sees(VolumeId volume) const;

  // A side effect that the caller should know of: the member "note" of an answer that is an object.
  void note(const std::string& text) { note_ += (note_.empty() ? "" : "; ") + text; }
  std::string ok() const { return encode(Changed{core_.map().index}); }

  // A dry run rehearses its commands (rehearsal.h), and succeeds where it would wait for their
  // effect. Only a handler that acts in another way than through its Context needs these.
  bool is_dry_run() const { return rehearsal_ != nullptr; }
  void count_as_change() { has_effect_ = true; }           // for the member "changed" of the answer
  Status begin_outside_map();                              // count_as_change(); it ends a dry run
  Result<uint64_t> rehearse(const map::Command& command);  // without a check of the permission

  Task<Result<Reports>> reports();
  Task<Usage> count_usage();
  // Takes Core::turn. The next proposal gives it back, and so does the end of the request.
  Task<> take_turn();
  bool has_turn() const { return turn_ != nullptr; }
  void end_turn() { turn_.reset(); }

  // Checks the caller's permission, and yields the index at which the command was agreed.
  Task<Result<uint64_t>> propose(map::Command command);
  // For handlers that can cope with some refusals. They return explain() of the others.
  struct Proposed {
    uint64_t index = 0;
    std::optional<Error> refusal{};
  };
  Task<Result<Proposed>> try_propose(map::Command command);
  Error explain(const Error& refusal) const;
  void name_stale(std::string_view name) {
    stale_name_ = name;
  }                                                // what explain() calls Code::stale
  Task<Status> confirm(uint64_t index);            // until every server has put it in force
  Reply commit(map::Command command);              // propose(), ok()
  Reply commit_and_confirm(map::Command command);  // propose(), confirm(), ok()
  // Creates the bucket if necessary. An empty value deletes its key.
  Task<Status> put_pairs(std::string bucket, std::map<std::string, std::string> pairs);

  // Fails if too many requests wait already. Ask before the first proposal.
  Status check_may_wait() const;
  // As Core::until. It fails, as a change that is agreed, if too many requests wait.
  Task<Result<bool>> wait(std::function<bool()> holds, io::Duration timeout);

  // The rest is for routing, permissions and the audit log. A handler gets a typed request instead.
  const Value& json() const { return json_; }
  void set_json(Value json) { json_ = std::move(json); }
  void set_caller(Caller caller) { caller_ = std::move(caller); }
  void set_asker(ClusterId member) { caller_.asker = member; }
  void begin_elsewhere();  // before other members get the request
  bool is_exist_ok() const { return is_exist_ok_; }
  bool has_changed() const { return has_changed_; }  // one of its commands was agreed
  std::function<bool()> is_obsolete;  // if it holds, a transient refusal is not waited out

 private:
  friend class Call;
  friend class Dispatcher;
  bool may_wait() const;
  Task<Result<uint64_t>> agree(map::Command command);

  Core& core_;
  Request request_;
  Caller caller_;
  Value json_;
  std::vector<std::string> arguments_;  // what {names} of the call's path stood for
  std::optional<Fields> faults_;        // of the members of `json_`
  // When it began to read the map. A long list may take longer than the lease, and is still right.
  io::Instant looked_at_;
  io::TaskLock::Guard turn_;
  std::string_view stale_name_;
  RequestTrail trail_;
  std::string note_;
  std::vector<map::DirectoryKey> new_keys_;  // of the names that its commands give
  std::unique_ptr<Rehearsal> rehearsal_;
  bool is_exist_ok_ = false;
  bool tells_change_ = false;  // its answer has the member "changed"
  bool has_effect_ = false;    // the value of that member
  bool has_changed_ = false;
  bool is_elsewhere_ = false;
  bool is_audited_ = false;   // a change that has reached its call (audit.h)
  bool from_anyone_ = false;  // see even_without_quorum
};

class Call : public CallInfo {
 public:
  // A call without members, whose answer no program of ours depends on. It needs no declaration.
  Call(const CallInfo& info, Reply (*handler)(Context&));
  // The handler runs only for a valid request. A call without members ignores the body.
  template <class Request>
  Call(Reply (*handler)(Context&, Request))  // NOLINT(google-explicit-constructor)
      : Call(Request::call, reinterpret_cast<Handler>(handler), visit<Request>) {}
  // The handler adds faults of its own, and calls finish(), so that all are reported together.
  template <class Request>
  Call(Reply (*handler)(Context&, Request, Fields&))  // NOLINT(google-explicit-constructor)
      : Call(Request::call, reinterpret_cast<Handler>(handler), visit<Request, Fields&>) {}

  // For a call that creates something. With the prefix ExistOk/, the handler of `compare` runs
  // first (calls/existing.h). If it answers `nothing_exists`, the call runs as usual.
  Call or_existing(Call compare) &&;

  Reply run(Context& context) const;
  // Whether it has the member "dryRun". Only such a call gives its own answer in a dry run.
  bool has_preview() const;
  std::vector<MemberInfo> members;

 private:
  // A std::function for each call would take much longer to compile.
  using Handler = void (*)();
  using Visit = Reply (*)(Schema&, Handler, Context*);
  Call(const CallInfo& info, Handler handler, Visit visit);
  Reply run_handler(Context& context) const;
  static Reply run_unless_existing(const Call* call, Context& context);

  template <class Request, class... Faults>
  static Reply visit(Schema& schema, Handler handler, Context* context) {
    Request request{};
    request.fields(schema);
    if (context == nullptr) return {};
    if constexpr (sizeof...(Faults) == 0) SP_CHECK(schema.reader()->finish());
    return reinterpret_cast<Reply (*)(Context&, Request, Faults...)>(handler)(
        *context, std::move(request), static_cast<Faults>(*schema.reader())...);
  }

  Handler handler_;
  Visit visit_ = nullptr;
  std::shared_ptr<const Call> compare_;
};
using CallRows = std::vector<Call>;

}  // namespace sp::mgmt
