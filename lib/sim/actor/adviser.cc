#include "sim/actor/adviser.h"

#include <algorithm>

#include "sim/cluster/spare_journal.h"

namespace sp::sim {

namespace {

bool has_cure(const api::Value& finding, std::string_view kind) {
  return finding["cure"]["kind"].text_or_empty() == kind;
}

Management::Call call_of_cure(const api::Value& cure) {
  return Management::post(cure["path"].text_or_empty(), api::to_json(cure["body"]));
}

}  // namespace

void Adviser::ask(Management::Call call, const Management::Done& done) {
  is_busy_ = true;
  if (call.method == "POST") {
    ++calls_;
    cluster_.note("the adviser calls " + call.path + " " + call.json);
  }
  cluster_.administrate(std::move(call), [this, done](const Management::Answer& answer) {
    is_busy_ = false;
    if (done) done(answer);
  });
}

void Adviser::tend() {
  if (is_busy_) return;
  ask(Management::get("SpStatus"), [this](const Management::Answer& answer) {
    if (answer.ok()) follow(answer.data);
  });
}

void Adviser::follow(const api::Value& status) {
  std::vector<api::Value> findings;
  std::string troubles;
  for (const api::Value& finding : status["warnings"].elements()) {
    const std::string code = finding["code"].text_or_empty();
    if (finding["severity"].text_or_empty() == "note" || passed_over.contains(code)) continue;
    findings.push_back(finding);
    if (!finding["disks"].elements().empty()) troubles += code + api::to_json(finding["disks"]);
  }
  const auto takes = [&](bool (Adviser::*step)(const api::Value&)) {
    return std::ranges::any_of(findings, [&](const api::Value& one) { return (this->*step)(one); });
  };
  const io::Instant now = cluster_.world.now();
  if (std::exchange(troubles_, troubles) != troubles) troubles_since_ = now;
  if (gives_up_ && now - troubles_since_ >= patience_ &&
      (takes(&Adviser::accept_loss) || takes(&Adviser::replace_drive)))
    troubles_since_ = now;
  else
    takes(&Adviser::repair);
}

bool Adviser::repair(const api::Value& finding) {
  if (!has_cure(finding, "repair")) return false;
  const Management::Call call = call_of_cure(finding["cure"]);
  io::Instant& repeat_at = repeat_at_[call.path];
  if (cluster_.world.now() < repeat_at) return false;
  repeat_at = cluster_.world.now() + patience_;
  const bool is_of_journal = finding["code"].text_or_empty() == "JOURNAL";
  ask(call, [this, path = call.path, is_of_journal](const Management::Answer& answer) {
    if (!is_of_journal || answer.kind != Management::Answer::Kind::refused) return;
    api::Json body;
    body.begin_object().put("path", add_spare_journal(cluster_)).end_object();
    ask(Management::post(path, body.take()), {});
  });
  return true;
}

bool Adviser::accept_loss(const api::Value& finding) {
  if (!has_cure(finding, "loss")) return false;
  const auto previewed = [this,
                          call = call_of_cure(finding["cure"])](const Management::Answer& listed) {
    if (!listed.ok()) return;
    ask(call, [this, loss = Loss{call.path, listed.data}](const Management::Answer& answer) {
      if (answer.kind != Management::Answer::Kind::refused) losses_.push_back(loss);
    });
  };
  ask(Management::get(finding["cure"]["preview"].text_or_empty()), previewed);
  return true;
}

bool Adviser::replace_drive(const api::Value& finding) {
  const std::string code = finding["code"].text_or_empty();
  if (code != "DISK-DOWN" && code != "DISK-RETIRED") return false;
  const auto disk = static_cast<DiskId>(finding["disks"].elements().at(0).integer_or_zero());
  if (!replaced_.insert(disk).second) return false;
  Cluster::Node& node =
      cluster_.node(static_cast<NodeId>(finding["nodes"].elements().at(0).integer_or_zero()));
  const std::vector<DiskId>& disks = node.server->disks;
  const std::string path =
      node.server->paths.at(static_cast<size_t>(std::ranges::find(disks, disk) - disks.begin()));
  cluster_.note("the adviser puts in an empty drive disk=" + std::to_string(disk));
  cluster_.end_server(node, Cluster::Death::process);
  ++node.server->held;
  io::SimDisks& media = cluster_.world.disks();
  if (media.exists(path)) media.remove(path);
  const Status added = media.add(path, cluster_.setup.disk_bytes);
  SP_ASSERT(added.ok());
  is_busy_ = true;
  cluster_.format_disk(path, disk, [this, &node](uint64_t) {
    is_busy_ = false;
    if (--node.server->held == 0) cluster_.start_server(node);
  });
  return true;
}

}  // namespace sp::sim
