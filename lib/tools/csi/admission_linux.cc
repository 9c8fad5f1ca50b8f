#include "tools/csi/admission_linux.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <thread>

#include "api/calls/workers.h"
#include "tools/csi/cluster_linux.h"
#include "tools/csi/kubernetes_linux.h"
#include "tools/csi/names.h"
#include "tools/csi/worker_record.h"

namespace sp::csi {

namespace {

constexpr auto admission_pause = std::chrono::seconds(2);
constexpr auto admission_timeout = std::chrono::seconds(10);
// In the other rounds, only new requests are read.
constexpr uint64_t rounds_per_review = 5;

using WorkerRecords = std::vector<WorkerRecord>;
using ListedWorkers = std::vector<api::ListedWorker>;

class Admission {
 public:
  Admission(Cluster& cluster, Kubernetes kubernetes)
      : cluster_(cluster), kubernetes_(std::move(kubernetes)) {}

  Status answer_new_requests() {
    SP_TRY(const WorkerRecords records, list_records("=asking"));
    for (const WorkerRecord& record : records)
      if (!record.invitation && record.refusal.empty()) answer(record);
    return {};
  }

  // A node exists before its host, and the host before the answer in its record. The lists are read
  // in the opposite order, so nothing new is taken for a leftover.
  Status review() {
    SP_TRY(const WorkerRecords records, list_records(""));
    SP_TRY(ListedWorkers workers, cluster_.get<ListedWorkers>("SpWorkersList"));
    WorkerRecords asking;
    for (const WorkerRecord& record : records) {
      if (!record.invitation)
        asking.push_back(record);
      else if (!has_valid_host(record, workers))
        note_failure(remove_record(record));
    }
    std::erase_if(workers, [](const auto& worker) { return worker.is_up || worker.attached > 0; });
    if (workers.empty() && asking.empty()) return {};

    SP_TRY(const api::Value nodes, kubernetes_.get("/api/v1/nodes"));
    std::set<std::string> present;
    for (const api::Value& node : nodes["items"].elements())
      present.insert(worker_name_of(node["metadata"]["name"].text_or_empty()));
    for (const WorkerRecord& record : asking) {
      if (present.contains(worker_name_of(record.node)))
        answer(record);
      else
        note_failure(remove_record(record));
    }
    std::erase_if(workers, [&](const auto& worker) { return present.contains(worker.name); });
    if (workers.empty()) return {};
    // Kubernetes still names such a worker by its number, which a later host may get.
    SP_TRY(const std::set<std::string> busy, workers_with_attachments());
    for (const api::ListedWorker& worker : workers)
      if (!busy.contains(worker.name)) note_failure(remove_host(worker));
    return {};
  }

  Status remove_all() {
    SP_TRY(const ListedWorkers workers, cluster_.get<ListedWorkers>("SpWorkersList"));
    SP_TRY(std::set<std::string> busy, workers_with_attachments());
    for (const api::ListedWorker& worker : workers)
      if (worker.attached > 0) busy.insert(worker.name);
    if (!busy.empty())
      return Error(Code::refused,
                   fmt::format("volumes are in use on {}, and would hang without the driver: stop "
                               "their pods, and wait until 'kubectl get volumeattachments' lists "
                               "none of sp-csi",
                               fmt::join(busy, ", ")));
    // The records go first, because a worker that has one believes that it is a host.
    SP_TRY(const WorkerRecords records, list_records(""));
    for (const WorkerRecord& record : records) SP_CHECK(remove_record(record));
    for (const api::ListedWorker& worker : workers) SP_CHECK(remove_host(worker));
    return {};
  }

 private:
  // A rebuild of the cluster's state keeps a host, but not its key.
  static bool has_valid_host(const WorkerRecord& record, const ListedWorkers& workers) {
    return std::ranges::any_of(workers, [&record](const api::ListedWorker& worker) {
      return record.invitation && worker.id == record.invitation->id &&
             worker.name == worker_name_of(record.node) && worker.key != "none" &&
             worker.key != "revoked";
    });
  }

  Result<WorkerRecords> list_records(const char* condition) {
    SP_TRY(const api::Value list,
           kubernetes_.get(fmt::format("{}?labelSelector={}{}", kubernetes_.own("configmaps"),
                                       WorkerRecord::label, condition)));
    WorkerRecords records;
    for (const api::Value& object : list["items"].elements())
      if (const auto record = WorkerRecord::read(object)) records.push_back(*record);
    return records;
  }

  Result<std::set<std::string>> workers_with_attachments() {
    SP_TRY(const api::Value list, kubernetes_.get("/apis/storage.k8s.io/v1/volumeattachments"));
    std::set<std::string> names;
    for (const api::Value& one : list["items"].elements())
      if (one["spec"]["attacher"].text_or_empty() == driver_name)
        names.insert(worker_name_of(one["spec"]["nodeName"].text_or_empty()));
    return names;
  }

  std::string path_of(const WorkerRecord& record) const {
    return kubernetes_.own("configmaps/" + WorkerRecord::name_for(record.node));
  }

  // One bad record must not keep out the other workers.
  void answer(WorkerRecord record) {
    const auto invitation = cluster_.get<api::Invitation>(
        api::SpWorkerJoin{.name = worker_name_of(record.node), .public_key = record.public_key});
    const std::string refusal = invitation.ok() ? "" : invitation.error().message();
    if (invitation.ok()) {
      record.invitation = *invitation;
      cluster_.log.info("admitted a worker", {{"node", record.node}, {"host", invitation->id}});
    } else if (refusal == record.refusal) {
      return;
    }
    record.refusal = refusal;
    note_failure(kubernetes_.patch(path_of(record), record.json()));
  }

  Status remove_record(const WorkerRecord& record) {
    Status removed = kubernetes_.remove(path_of(record), record.version);
    return is_missing(removed) ? Status() : removed;
  }

  Status remove_host(const api::ListedWorker& worker) {
    Status removed = cluster_.post(api::encode_call(api::SpWorkerRemove{.name = worker.name}));
    if (removed.ok())
      cluster_.log.info("removed a worker", {{"worker", worker.name}, {"host", worker.id}});
    return is_missing(removed) ? Status() : removed;
  }

  // Another controller may have been faster.
  void note_failure(const Status& status) {
    if (!status.ok() && status.error().code() != Code::stale)
      cluster_.log.warning("cannot update a worker", {{"error", status.error().message()}});
  }

  Cluster& cluster_;
  const Kubernetes kubernetes_;
};

Status run_admission_round(Cluster& cluster, bool is_review) {
  SP_TRY(Kubernetes kubernetes, Kubernetes::of_pod());
  Admission admission(cluster, std::move(kubernetes));
  return is_review ? admission.review() : admission.answer_new_requests();
}

}  // namespace

void run_admission(api::ClientOptions access, Log& log) {
  access.timeout = admission_timeout;
  Cluster cluster(std::move(access), log);
  for (uint64_t round = 0;; ++round) {
    const bool is_review = round % rounds_per_review == 0;
    if (const Status status = run_admission_round(cluster, is_review); !status.ok() && is_review)
      log.warning("cannot review the workers", {{"error", status.error().message()}});
    std::this_thread::sleep_for(admission_pause);
  }
}

Status remove_all_workers(api::ClientOptions access, Log& log) {
  Cluster cluster(std::move(access), log);
  SP_TRY(Kubernetes kubernetes, Kubernetes::of_pod());
  return Admission(cluster, std::move(kubernetes)).remove_all();
}

}  // namespace sp::csi
