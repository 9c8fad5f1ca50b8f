#include "tools/csi/evictor_linux.h"

#include <fmt/format.h>

#include <algorithm>
#include <thread>

#include "tools/csi/cluster_linux.h"
#include "tools/csi/kubernetes_linux.h"
#include "tools/csi/names.h"

namespace sp::csi {

namespace {

using Clock = std::chrono::steady_clock;
constexpr auto round_pause = std::chrono::seconds(1);
// The list of nodes is large. Between two lists, only workers that fell silent are read.
constexpr auto list_pause = std::chrono::seconds(10);
constexpr size_t suspects_per_round = 4;
constexpr auto alert_length = std::chrono::minutes(5);
constexpr auto cluster_timeout = std::chrono::seconds(5);
// The cluster must have missed a worker for so long. By then it also misses all others that the
// same fault has cut off, even if Kubernetes has not noticed them yet.
constexpr auto silence_min = std::chrono::seconds(10);
constexpr auto eviction_interval = std::chrono::seconds(10);
// After a large fault, the workers do not all return at the same moment.
constexpr auto calm_after_outage = std::chrono::seconds(60);
constexpr size_t workers_for_one_loss = 3;

struct ClusterServices {
  struct Client {
    std::string status{};
    void fields(api::Schema& v) { v("status", status); }
  };
  std::string status{};
  std::map<std::string, Client> clients{};  // by number
  void fields(api::Schema& v) {
    v("clusterStatus", status);
    v("clients", clients);
  }
};

// A member that Kubernetes has left out never speaks for an eviction.
struct WorkerNode {
  std::string name, number, boot_id, version;
  std::vector<std::string> other_taints;  // as JSON
  std::string ready;                      // "True", "False", or "Unknown" if kubelet is silent
  std::optional<std::string> evicted_in;  // the boot id in our taint
  bool is_out_of_service = false;         // by any taint
  bool has_our_volumes = false, has_other_volumes = false;
};

bool is_our_taint(const api::Value& taint) {
  return taint["key"].text_or_empty() == eviction_taint &&
         taint["value"].text_or_empty().starts_with(eviction_value_prefix);
}

WorkerNode read_worker(const api::Value& node, std::string number) {
  WorkerNode worker;
  worker.version = node["metadata"]["resourceVersion"].text_or_empty();
  worker.name = node["metadata"]["name"].text_or_empty();
  worker.number = std::move(number);
  const api::Value& status = node["status"];
  worker.boot_id = status["nodeInfo"]["bootID"].text_or_empty();
  for (const api::Value& condition : status["conditions"].elements())
    if (condition["type"].text_or_empty() == "Ready")
      worker.ready = condition["status"].text_or_empty();
  for (const api::Value& taint : node["spec"]["taints"].elements()) {
    worker.is_out_of_service |= taint["key"].text_or_empty() == eviction_taint;
    if (is_our_taint(taint))
      worker.evicted_in = taint["value"].text_or_empty().substr(sizeof eviction_value_prefix - 1);
    else
      worker.other_taints.push_back(api::to_json(taint));
  }
  const std::string ours = fmt::format("kubernetes.io/csi/{}^", driver_name);
  const auto note_volume = [&](const api::Value& name) {
    (name.text_or_empty().starts_with(ours) ? worker.has_our_volumes : worker.has_other_volumes) =
        true;
  };
  for (const api::Value& volume : status["volumesAttached"].elements()) note_volume(volume["name"]);
  for (const api::Value& name : status["volumesInUse"].elements()) note_volume(name);
  return worker;
}

// In the order of their names. A node on which the driver is not registered has no number.
std::vector<WorkerNode> read_nodes(const api::Value& nodes, const api::Value& registrations) {
  std::map<std::string, std::string> numbers;
  for (const api::Value& one : registrations["items"].elements())
    for (const api::Value& driver : one["spec"]["drivers"].elements())
      if (driver["name"].text_or_empty() == driver_name)
        numbers[one["metadata"]["name"].text_or_empty()] = driver["nodeID"].text_or_empty();
  std::vector<WorkerNode> workers;
  for (const api::Value& node : nodes["items"].elements())
    workers.push_back(read_worker(node, numbers[node["metadata"]["name"].text_or_empty()]));
  std::ranges::sort(workers, {}, &WorkerNode::name);
  return workers;
}

Status set_taint(const Kubernetes& kubernetes, const WorkerNode& worker, bool is_set) {
  api::Json json;
  json.begin_object().key("metadata").begin_object();
  json.put("resourceVersion", worker.version);
  json.end_object().key("spec").begin_object().key("taints").begin_array();
  for (const std::string& taint : worker.other_taints) json.raw(taint);
  if (is_set) {
    json.begin_object().put("key", eviction_taint).put("effect", "NoExecute");
    json.put("value", eviction_value_prefix + worker.boot_id).end_object();
  }
  json.end_array().end_object().end_object();
  return kubernetes.patch("/api/v1/nodes/" + worker.name, json.take());
}

class Evictor {
 public:
  Evictor(api::ClientOptions access, Log& log) : cluster_(std::move(access), log), log_(log) {}

  void look(const Result<Kubernetes>& kubernetes) {
    const Status status = kubernetes.ok() ? judge(*kubernetes) : kubernetes.error();
    if (status.ok()) return;
    if (is_missing(kubernetes)) {
      is_watching_ = false;
      down_since_.clear();
    } else {
      complain("", "cannot watch the workers", status.error().message());
    }
  }

 private:
  Status watch_cluster() {
    const auto services = cluster_.get<ClusterServices>("ServicesList");
    if (!services.ok() || services->status == "down") {
      down_since_.clear();
      return services.ok() ? Error(Code::unreachable, "the cluster has no quorum")
                           : services.error();
    }
    std::map<std::string, Clock::time_point> down;
    running_.clear();
    for (const auto& client : services->clients) {
      const auto known = down_since_.find(client.first);
      if (client.second.status == "running")
        running_.insert(client.first);
      else
        down[client.first] = known != down_since_.end() ? known->second : Clock::now();
    }
    down_since_ = std::move(down);
    return {};
  }

  Status judge(const Kubernetes& kubernetes) {
    SP_CHECK(watch_cluster());
    if (Clock::now() < next_list_at_) {
      SP_TRY(const bool is_urgent, has_dead_suspect(kubernetes));
      if (!is_urgent) return {};
    }
    next_list_at_ = Clock::now() + list_pause;
    SP_TRY(const auto registrations, kubernetes.get("/apis/storage.k8s.io/v1/csinodes"));
    SP_TRY(const auto nodes, kubernetes.get("/api/v1/nodes"));
    std::vector<WorkerNode> workers = read_nodes(nodes, registrations);
    for (const WorkerNode& worker : workers)
      if (worker.number.empty()) report_if_lost(worker);
    std::erase_if(workers, [](const WorkerNode& worker) { return worker.number.empty(); });
    if (!std::exchange(is_watching_, true))
      log_.info("watching for dead workers", {{"workers", workers.size()}});

    for (const WorkerNode& worker : workers) {
      if (worker.ready == "True" && !worker.is_out_of_service) complaints_.erase(worker.name);
      SP_CHECK(readmit_if_restarted(kubernetes, worker));
    }
    workers_ = std::move(workers);
    if (is_calm())
      for (const WorkerNode& worker : workers_) SP_CHECK(evict_if_dead(kubernetes, worker));
    complaints_.erase("");
    return {};
  }

  // The eviction itself goes by a new list, because other workers may be lost too.
  Result<bool> has_dead_suspect(const Kubernetes& kubernetes) {
    if (!is_calm() || Clock::now() < next_eviction_at_) return false;
    size_t count = 0;
    for (const WorkerNode& known : workers_) {
      const Clock::duration silence = silence_of(known);
      if (known.is_out_of_service || silence < silence_min || silence > alert_length) continue;
      if (++count > suspects_per_round) break;
      // As a list, because the role of the evictor may not get a node.
      SP_TRY(const auto nodes,
             kubernetes.get("/api/v1/nodes?fieldSelector=metadata.name=" + known.name));
      for (const api::Value& node : nodes["items"].elements())
        if (const WorkerNode now = read_worker(node, known.number);
            is_dead(now) && !now.has_other_volumes)
          return true;
    }
    return false;
  }

  Clock::duration silence_of(const WorkerNode& worker) const {
    const auto down = down_since_.find(worker.number);
    return down == down_since_.end() ? Clock::duration() : Clock::now() - down->second;
  }

  bool is_dead(const WorkerNode& worker) const {
    return worker.ready == "Unknown" && !worker.is_out_of_service && worker.has_our_volumes &&
           !worker.boot_id.empty() && silence_of(worker) >= silence_min;
  }

  // Without its number, the cluster cannot confirm that it has lost the worker too.
  void report_if_lost(const WorkerNode& worker) {
    if (worker.ready == "Unknown" && !worker.is_out_of_service && worker.has_our_volumes)
      complain(worker.name, "the worker is not evicted",
               "its CSINode does not list sp-csi: see Evicting by hand in sp-kubernetes(7)");
    else
      complaints_.erase(worker.name);
  }

  // Only a restart removes the mounts and the processes that belong to the fenced attachments.
  Status readmit_if_restarted(const Kubernetes& kubernetes, const WorkerNode& worker) {
    if (!worker.evicted_in || worker.ready != "True") return {};
    if (worker.boot_id == *worker.evicted_in) {
      complain(worker.name, "the worker stays out of service", "it has not restarted: reboot it");
    } else if (running_.contains(worker.number)) {
      SP_CHECK(set_taint(kubernetes, worker, false));
      log_.info("the worker has restarted, and is in service again", {{"worker", worker.name}});
    }
    return {};
  }

  bool is_calm() {
    const auto lost = std::ranges::count_if(workers_, [this](const WorkerNode& worker) {
      return worker.ready == "Unknown" || worker.is_out_of_service ||
             !running_.contains(worker.number);
    });
    const size_t lost_max =
        workers_.size() < 2 ? 0 : std::max<size_t>(workers_.size() / workers_for_one_loss, 1);
    const bool is_outage = std::cmp_greater(lost, lost_max);
    if (is_outage && !is_outage_)
      log_.warning("too many workers are lost, so none is evicted",
                   {{"lost", lost}, {"workers", workers_.size()}});
    is_outage_ = is_outage;
    if (is_outage) next_eviction_at_ = Clock::now() + calm_after_outage;
    return !is_outage;
  }

  Status evict_if_dead(const Kubernetes& kubernetes, const WorkerNode& worker) {
    if (!is_dead(worker) || Clock::now() < next_eviction_at_) return {};
    // Kubernetes would take those from the worker too, and their driver may not fence it.
    if (worker.has_other_volumes) {
      complain(worker.name, "the worker is not evicted", "it has volumes of another driver");
      return {};
    }
    SP_CHECK(set_taint(kubernetes, worker, true));
    next_eviction_at_ = Clock::now() + eviction_interval;
    log_.warning("evicted a dead worker", {{"worker", worker.name}, {"number", worker.number}});
    return {};
  }

  // Once, and not in each round. `worker` is empty for a trouble of the evictor itself.
  void complain(const std::string& worker, std::string_view event, const std::string& why) {
    if (std::exchange(complaints_[worker], why) == why) return;
    if (worker.empty())
      log_.warning(event, {{"error", why}});
    else
      log_.warning(event, {{"worker", worker}, {"why", why}});
  }

  Cluster cluster_;
  Log& log_;
  std::vector<WorkerNode> workers_;                      // as of the last list
  std::set<std::string> running_;                        // the numbers of clients
  std::map<std::string, Clock::time_point> down_since_;  // by these numbers
  std::map<std::string, std::string> complaints_;
  Clock::time_point next_list_at_{}, next_eviction_at_{};
  bool is_watching_ = false, is_outage_ = false;
};

}  // namespace

void run_evictor(api::ClientOptions access, const std::function<Result<Kubernetes>()>& account,
                 Log& log) {
  access.timeout = cluster_timeout;
  Evictor evictor(std::move(access), log);
  while (true) {
    evictor.look(account());
    std::this_thread::sleep_for(round_pause);
  }
}

}  // namespace sp::csi
