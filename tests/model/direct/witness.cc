#include "model/direct/witness.h"

#include <algorithm>

#include "storage/serve/trace.h"

namespace sp::sim {

using serve::version_text;

Witness::Witness(DataCluster& cluster)
    : cluster_(cluster), set_{cluster.group, 0}, copies_(cluster.servers.size()) {}

void Witness::completed(uint32_t generation, uint64_t block) {
  just_completed_.emplace_back(generation, block);
}

bool Witness::sees_early_content() const {
  return std::ranges::any_of(copies_, [](const Copy& copy) {
    return !copy.undecided.empty() && is_early(copy.undecided.back().version);
  });
}

void Witness::look() {
  const map::DiskSet& row = cluster_.control.map().sets.at(set_);
  const bool is_revised = std::exchange(revision_, row.revision) != row.revision;
  if (is_revised && map::may_decide(row, cluster_.options.min_copies))
    deciding_epochs_.insert(row.epoch);
  const bool concerns_all = is_revised || !just_completed_.empty();
  for (const auto& place : std::exchange(just_completed_, {})) {
    const auto newest = newest_.find(place);
    if (newest == newest_.end() || writes_[newest->second].orders.empty())
      return fail(row.acting.front(), "a direct write is complete, and no disk has its order");
    complete_.emplace_back(newest->second, *writes_[newest->second].orders.begin());
  }
  for (size_t i = 0; i < copies_.size(); ++i) {
    const ServerProcess& server = cluster_.servers[i];
    Copy& copy = copies_[i];
    const uint64_t events_run = server.host->events_run();
    const bool has_run = std::exchange(copy.events_run, events_run) != events_run;
    if (has_run || !server.up) read(server, copy);
    const bool is_in_base = std::ranges::count(row.base, server.disks[0]) != 0;
    if ((has_run || concerns_all) && copy.is_open && is_in_base) judge(server.disks[0], copy);
  }
}

void Witness::read(const ServerProcess& server, Copy& copy) {
  const store::Store* const store = server.up ? server.server->store(server.disks[0]) : nullptr;
  copy.is_open = store != nullptr;
  copy.undecided.clear();
  if (!copy.is_open) return;
  const store::SetRecord promise = store->set_record(set_).value_or(store::SetRecord());
  copy.passed = std::max(store->decided_to(set_), promise.complete_to);
  copy.undecided = store->undecided(set_);
  for (const store::WriteRecord& record : copy.undecided) {
    Write& write = writes_[record.operation];
    const uint32_t epoch = record.version.epoch();
    if (is_early(record.version)) {
      if (write.early_epoch == 0) write.early_epoch = promise.epoch;
    } else {
      write.orders.insert(record.version);
      if (!deciding_epochs_.contains(epoch))
        fail(server.disks[0], "has " + version_text(record.version) +
                                  ", which was ordered while the set might not decide");
    }
    if (record.ended_grant() != 0) ends_[{epoch, record.ended_grant()}] = record.version;
    const uint64_t first =
        uint64_t{record.object.index} * limits::blocks_per_object + record.first_block;
    store::OperationId& newest = newest_[{record.operation.generation, first}];
    newest = std::max(newest, record.operation);
  }
}

void Witness::judge(DiskId disk, const Copy& copy) {
  for (const auto& [operation, version] : complete_) {
    if (version > copy.passed &&
        std::ranges::count(copy.undecided, operation, &store::WriteRecord::operation) == 0)
      fail(disk, "is in base, and lacks the complete direct write " + version_text(version));
  }
  for (const store::WriteRecord& record : copy.undecided) {
    if (is_early(record.version)) judge_early(disk, copy, record);
  }
}

void Witness::judge_early(DiskId disk, const Copy& copy, const store::WriteRecord& early) {
  const auto has_reached = [&copy](Version wanted) {
    const auto reaches = [wanted](Version held) {
      return held.epoch() == wanted.epoch() && held >= wanted;
    };
    return reaches(copy.passed) ||
           std::ranges::any_of(copy.undecided, reaches, &store::WriteRecord::version);
  };
  const auto judge_one = [&](const char* what, Version version) {
    if (has_reached(version))
      fail(disk, "holds " + version_text(early.version) + ", and has passed its " + what + " " +
                     version_text(version));
  };
  const Write& write = writes_.at(early.operation);
  for (const Version order : write.orders) judge_one("order", order);
  if (const auto end = ends_.find({write.early_epoch, grant_of(early.version)}); end != ends_.end())
    judge_one("end", end->second);
}

void Witness::fail(DiskId disk, const std::string& what) {
  if (failure_.empty()) failure_ = "disk " + std::to_string(disk) + ": " + what;
}

}  // namespace sp::sim
