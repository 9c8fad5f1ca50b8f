// Remote: what commands that front the control API have in common: finding and asking the
// management service, printing its answers, confirming what destroys.
//
//   cli::Options options("sp-volume", "...");
//   cli::Remote remote(options);                       // adds --config, --timeout, --json and the
//   like options.verb("list", "...").run([&] { return remote.list("VolumesList",
//   cli::columns::volumes); }); return options.execute(argc, argv);
//
// All methods return the exit code, after printing the answer to stdout or the error to stderr.
#pragma once
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/calls/list_filter.h"
#include "api/client.h"
#include "api/fields.h"
#include "tools/cli/columns.h"
#include "tools/cli/options.h"
#include "tools/cli/output.h"

namespace sp::cli {

class Remote;

// Repeating the name, --yes, --dry-run: for verbs that destroy.
struct Confirmation {
  std::string repeated;
  bool yes = false;
  bool now = false;  // for good, where it could be had back
  // `name` is what the verb destroys.
  void add(Options& verb, Remote& remote, const std::string& name);
};

// Any request of api/calls converts to this, so the methods that take one need not be templates.
struct AnyCall : api::EncodedCall {
  AnyCall(api::EncodedCall call)
      : EncodedCall(std::move(call)) {}  // NOLINT(google-explicit-constructor)
  template <class Request, class = decltype(Request::call)>
  AnyCall(Request request)  // NOLINT(google-explicit-constructor)
      : EncodedCall(encode_call(std::move(request))) {}
};

// A POST without members. Such calls need no declaration in api/calls.
AnyCall plain_post(std::string name);
AnyCall plain_post(const std::string& name, const std::string& argument);

class Remote {
 public:
  // With `any_member` the command has --in, which sends its calls to another member of the system.
  enum class Reach { any_member, own_cluster };
  explicit Remote(Options& options, Reach reach = Reach::any_member);
  // Gives the verb --dry-run. Each change that it sends is then only checked by the cluster, and
  // the answer has no members of its own (sp-api(7), "Repeating and checking changes").
  Options& changing(Options& verb);
  Options& creating(Options& verb);                                 // also --exist-ok
  void set_member(std::string name) { member_ = std::move(name); }  // as --in does
  // From now on, calls about volumes and snapshots find them in any member of the system, unless
  // --in is given. Not for a verb that uses the servers, because serials differ between members.
  Remote& everywhere();
  // Code::exists if another member has a volume or snapshot of this name. A member that is down
  // causes only a warning, so that its backups can be restored.
  Status check_not_elsewhere(const std::string& name);
  // As --in with the member that has this volume, if that is not this cluster. Changes still
  // find the volume by its name, so they are refused if that is ambiguous.
  Status turn_to_owner_of(const std::string& volume);
  // Ends everywhere(): from now on, only the member that has this volume or snapshot is asked.
  void turn_to_owner(const api::Value& row);
  // SpAttachmentsList. After everywhere() that of all members, if they all answer. Otherwise that
  // of this cluster, and `lack` says why.
  Result<api::Value> attachments(Status* lack = nullptr, const api::ListFilter& filter = {});
  const std::string& member() const { return member_; }  // of --in, or empty
  // Goes on through the socket of this node's management service, if there is one and the GET
  // `probe` finds no active service at the addresses of sp.toml.
  void use_socket_if_unreachable(const std::string& probe);
  // After a long run: later calls go to the management nodes that sp.toml has by then.
  void follow_config();
  // Code::invalid with --in: for what needs more of a cluster than its API.
  Status check_own_cluster() const;

  // Prints the objects of an answer: an array, an object of objects, or one object. `chosen`: those
  // to print, by members that have a column.
  // `filter`: as of get_at_least().
  int list(const std::string& call, const char* columns,
           const std::function<bool(const api::Value&)>& chosen = nullptr,
           const api::ListFilter& filter = {});
  // As list(), of all members, with the column IN in a system. If members are unreachable, it
  // prints the rows of the others and returns exit_unreachable.
  int list_everywhere(const std::string& call, const char* columns, const char* more_in_system = "",
                      const api::ListFilter& filter = {});
  // Of a list, only the object of that name (all when it is empty); Code::not_found.
  int list_named(const std::string& call, const char* columns, const std::string& name);
  // The list that is a member of the answer.
  int list_inside(const std::string& call, const char* member, const char* columns);
  // What was asked for already.
  int print(const api::Value& data, const char* columns, bool upright = false,
            const std::function<bool(const api::Value&)>& chosen = nullptr);
  // The members of an object, one a line.
  int print_pairs(const api::Value& object, const char* key, const char* value);
  // One object, its fields below each other.
  int show(const std::string& call, const char* columns);
  // Proposes a change and prints `done` when it is confirmed (with --json: the answer).
  int change(const AnyCall& call, const std::string& done);
  // For --json of a verb that prints something else than the answer: the object `shown`, or each
  // object of that list, with the members "changed" and "dryRun" of `answer`.
  static api::Value with_outcome(api::Value shown, const api::Value& answer);

  // For good: nobody wants it back. What was not asked for by name, as half an import.
  Status remove_leftover(const std::string& volume);

  // A call of api/calls, with its typed answer.
  template <class Request>
  Result<api::AnswerOf<Request>> call(Request request) {
    return api::decode_answer<api::AnswerOf<Request>>(Request::call,
                                                      send(encode_call(std::move(request))));
  }
  // The "data" of the answer as it is, such as for --json.
  Result<api::Value> send(const AnyCall& call);
  // `members`: as of api::Client::get.
  Result<api::Value> get(const std::string& call, const std::vector<std::string>& members = {},
                         const api::ListFilter& filter = {});
  // The rows that fit, and perhaps others, because release 0.4.0 has no filters.
  Result<api::Value> get_at_least(const std::string& call, const api::ListFilter& filter,
                                  const std::vector<std::string>& members = {});
  int told(const Result<api::Value>& data, const std::string& done) const;  // as change() ends
  int failed(const Error& error) const;
  Result<Config> config() const;  // fails as check_own_cluster() does
  Result<NodeConfig> own(const Config& config) const { return cluster_.own(config); }
  const ClusterOptions& cluster_options() const { return cluster_; }

  bool dry_run = false, exist_ok = false;
  OutputOptions output;
  std::chrono::milliseconds timeout{60'000};
  void set_timeout(std::chrono::milliseconds length);  // also after the first call
  // How long what copies data may stand still: --timeout where it is given. Else longer, as what
  // was copied so far would be lost to a restart of a server.
  std::chrono::milliseconds patience() const;

 private:
  Result<api::Client*> client();
  bool is_ambiguous(const Result<api::Value>& found) const;
  std::string routed(const std::string& call) const;

  Options& options_;
  ClusterOptions cluster_;
  std::string member_;  // empty: this cluster
  bool is_everywhere_ = false;
  bool has_turned_by_name_ = false;
  std::chrono::milliseconds given_timeout_{-1};
  std::optional<api::Client> client_;
};

// Whether a change has changed anything. A service of version 0.4.0 does not say so.
bool has_changed(const api::Value& answer);
// The same members as JSON text without braces, for a verb that finds this out by itself.
std::string outcome_members(bool changed, bool is_dry_run);

// A new size, or "+SIZE" to grow by.
struct SizeChange {
  bool relative = false;
  uint64_t bytes = 0;
};
Result<SizeChange> parse_size_change(const std::string& text);
// Code::invalid for a name that nothing of this kind can have.
Status checked_name(api::NameKind kind, const std::string& name);

template <class T>
Status checked(Result<T> result) {
  return result.ok() ? Status() : Status(std::move(result).error());
}
// For a member of a request: an empty text is an option that was not given.
std::optional<std::string> if_given(const std::string& text);
Status check_tags(const std::vector<std::string>& tags);  // each must be NAME=VALUE
// Code::invalid as from check_tags(), and for a name that is given twice.
Result<api::Schema::Tags> parse_tags(const std::vector<std::string>& tags);

}  // namespace sp::cli
