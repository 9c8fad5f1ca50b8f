#include "tools/csi/join_linux.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cstdlib>
#include <ctime>
#include <thread>

#include "access/attach/ways_linux.h"
#include "tools/admin/ticket_io.h"
#include "tools/cli/node_keys.h"
#include "tools/cli/own_host.h"
#include "tools/csi/cluster_linux.h"
#include "tools/csi/kubernetes_linux.h"
#include "tools/csi/tool_linux.h"
#include "tools/csi/worker_record.h"

namespace sp::csi {

namespace {

constexpr auto join_pause = std::chrono::seconds(1), module_pause = std::chrono::seconds(5);
constexpr int silent_looks_max = 30;
// Kubernetes forgets an event after an hour.
constexpr auto event_repetition = std::chrono::minutes(20);

class PodEvents {
 public:
  PodEvents(std::string pod, std::string uid, Log& log)
      : pod_(std::move(pod)), uid_(std::move(uid)), log_(log) {}

  void warn(const char* reason, const std::string& message) {
    const auto now = std::chrono::steady_clock::now();
    if (message == last_message_ && now < repeat_at_) return;
    log_.warning("the worker waits", {{"why", message}});
    last_message_ = message;
    const Status sent = send(reason, message);
    repeat_at_ = now + (sent.ok() ? event_repetition : std::chrono::minutes(1));
    if (!sent.ok()) log_.warning("cannot create an event", {{"error", sent.error().message()}});
  }

 private:
  Status send(const char* reason, const std::string& message) const {
    SP_TRY(const Kubernetes kubernetes, Kubernetes::of_pod());
    const std::string now = fmt::format("{:%Y-%m-%dT%H:%M:%S}Z", fmt::gmtime(std::time(nullptr)));
    api::Json json;
    json.begin_object().put("apiVersion", "v1").put("kind", "Event").put("type", "Warning");
    json.key("metadata").begin_object().put("generateName", pod_ + '-').end_object();
    json.key("involvedObject").begin_object().put("apiVersion", "v1").put("kind", "Pod");
    json.put("namespace", kubernetes.own_namespace()).put("name", pod_).put("uid", uid_);
    json.end_object().key("source").begin_object().put("component", "sp-csi").end_object();
    json.put("reason", reason).put("message", message).put_number("count", 1);
    json.put("firstTimestamp", now).put("lastTimestamp", now);
    return kubernetes.create(kubernetes.own("events"), json.end_object().take());
  }

  const std::string pod_, uid_;
  Log& log_;
  std::string last_message_;
  std::chrono::steady_clock::time_point repeat_at_{};
};

void await_kernel_modules(std::optional<attach::Way> wanted, PodEvents& events) {
  while (true) {
    // What counts is whether a way works: the module may be built in, or the worker may load it.
    for (const char* module : {"nbd", "ublk_drv"}) (void)run_tool({"modprobe", module});
    const auto way = attach::choose_way(attach::probe_ways_of_pod(), wanted);
    if (way.ok()) return;
    events.warn("KernelModuleMissing", way.error().message());
    std::this_thread::sleep_for(module_pause);
  }
}

class WorkerJoin {
 public:
  WorkerJoin(cli::Config config, std::string node, cli::Ticket ticket)
      : config_(std::move(config)), node_(std::move(node)), ticket_(std::move(ticket)) {}

  // The devices of a replaced pod wait meanwhile, so a host goes on without the API server.
  bool is_host_already() const {
    const auto own = cli::own_host(config_);
    if (!own.ok()) return false;
    const auto kubernetes = Kubernetes::of_pod();
    if (!kubernetes.ok()) return true;
    const auto record = read_record(*kubernetes);
    if (!record.ok()) return !is_missing(record);
    const std::optional<api::Invitation>& invitation = record->invitation;
    return invitation && invitation->id == own->id;
  }

  // False while the controller has not answered.
  Result<bool> ask() {
    SP_TRY(const Kubernetes kubernetes, Kubernetes::of_pod());
    const auto record = read_record(kubernetes);
    if (!record.ok() && !is_missing(record)) return record.error();
    const WorkerRecord wish{.node = node_,
                            .public_key = crypto::KeyPair(ticket_.seed).public_key().text()};
    if (!record.ok() || record->public_key != wish.public_key) {
      SP_CHECK(record.ok() ? kubernetes.patch(record_path(kubernetes), wish.json())
                           : kubernetes.create(kubernetes.own("configmaps"), wish.json()));
      return false;
    }
    if (!record->refusal.empty()) return Error(Code::refused, record->refusal);
    const std::optional<api::Invitation>& invitation = record->invitation;
    if (!invitation) return false;
    SP_CHECK(become_host(*invitation));
    return true;
  }

 private:
  std::string record_path(const Kubernetes& kubernetes) const {
    return kubernetes.own("configmaps/" + WorkerRecord::name_for(node_));
  }

  Result<WorkerRecord> read_record(const Kubernetes& kubernetes) const {
    SP_TRY(const api::Value object, kubernetes.get(record_path(kubernetes)));
    return WorkerRecord::read(object).value_or(WorkerRecord());
  }

  // As another host, sp-block would remove them by force. Wrong values must not cause that.
  Status check_devices_stay(const cli::NodeConfig& host) const {
    const auto own = cli::own_host(config_);
    if ((own.ok() && own->id == host.id) || os::list_folder(host.block_dir + "-byid").empty())
      return {};
    return Error(Code::refused,
                 fmt::format("this worker is to become another host, but has devices in {}: roll "
                             "back a change of the cluster or tenant, or drain and reboot it",
                             host.block_dir));
  }

  Status become_host(const api::Invitation& invitation) {
    ticket_.node = invitation.id;
    ticket_.name = invitation.name;
    ticket_.until_s = invitation.valid_until_s;
    SP_TRY(ticket_.trust, wire::TrustList::parse(invitation.trust));
    if (ticket_.trust.cluster != config_.cluster_id)
      return Error(Code::refused, "the controller belongs to another cluster: check the values");
    const cli::NodeConfig host = cli::host_config(config_, ticket_.node, ticket_.name);
    SP_CHECK(check_devices_stay(host));
    SP_CHECK(os::make_folder(host.state_dir));
    SP_CHECK(cli::redeem(ticket_, *cli::key_store(config_, host), std::time(nullptr)));
    return cli::save_own_host(config_, host);
  }

  const cli::Config config_;
  const std::string node_;
  cli::Ticket ticket_;
};

Result<std::string> pod_variable(const char* name) {
  const char* const value = std::getenv(name);
  if (value != nullptr && *value != '\0') return std::string(value);
  return Error(Code::invalid,
               fmt::format("{} is not set: only the chart of sp-kubernetes(7) runs this", name));
}

}  // namespace

Status join_worker(const cli::ClusterOptions& cluster, const std::string& way) {
  SP_TRY(const std::string node, pod_variable("NODE_NAME"));
  SP_TRY(const std::string pod, pod_variable("POD_NAME"));
  SP_TRY(const std::string uid, pod_variable("POD_UID"));
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::Ticket ticket, cli::draw_ticket());
  std::optional<attach::Way> wanted;
  if (!way.empty()) {
    SP_TRY(wanted, attach::parse_way(way));
  }
  Log log = Log::to_stderr("sp-csi", LogLevel::info);
  PodEvents events(pod, uid, log);
  await_kernel_modules(wanted, events);

  WorkerJoin join(config, node, ticket);
  if (join.is_host_already()) return {};
  for (int looks = 1;; ++looks) {
    const Result<bool> joined = join.ask();
    if (joined.ok() && *joined) break;
    if (!joined.ok())
      events.warn("NotAdmitted", joined.error().message());
    else if (looks >= silent_looks_max)
      events.warn("NotAdmitted", "the controller of sp-csi does not answer: see its log");
    std::this_thread::sleep_for(join_pause);
  }
  log.info("this worker has joined the cluster", {{"node", node}});
  return {};
}

}  // namespace sp::csi
