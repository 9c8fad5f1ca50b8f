#include "model/year/model_cluster.h"

#include <fmt/format.h>
#include <algorithm>
#include <bitset>

#include "api/calls/lists.h"
#include "api/errors.h"
#include "cluster/map/merges.h"
#include "platform/io/waits.h"

namespace sp::year {

namespace {

constexpr char model_token[] = "token-of-the-model";
constexpr ServiceId the_server{ServiceKind::server, 1, 1}, the_mgmt{ServiceKind::mgmt, 1, 1};
constexpr uint64_t model_start_id = 7;

Result<api::Value> value_of(const api::Response& response) {
  SP_TRY(api::Value body, api::parse_json(response.body, response.body.size()));
  if (response.status == 200) return body.take("data");
  return api::received_error(body["error"]["name"].text_or_empty(),
                             body["error"]["descr"].text_or_empty(), response.reason);
}

// As the HTTP server does.
std::string unescaped(std::string path) {
  for (size_t at = path.find('%'); at != std::string::npos; at = path.find('%', at + 1))
    path.replace(at, 3, 1, static_cast<char>(std::stoi(path.substr(at + 1, 2), nullptr, 16)));
  return path;
}

uint64_t bytes_in(const Content& content) {
  uint64_t bytes = 0;
  for (const auto& [block, value] : content) bytes += value.stamp == 0 ? 0 : value.bytes;
  return bytes;
}

}  // namespace

class ModelCluster::Counter final : public mgmt::UsageCount {
 public:
  explicit Counter(ModelCluster& cluster) : cluster_(cluster) {}
  void ask(Done done) override {
    cluster_.later([this, done = std::move(done)] { done(mgmt::Usage(cluster_.usage())); });
  }
  void map_changed() override {}

 private:
  ModelCluster& cluster_;
};

ModelCluster::ModelCluster(Calendar& calendar, ClusterId id)
    : calendar_(calendar), state_(state::State::open("").value()) {
  map::ServiceUp server{{the_server, true, model_start_id, "10.0.0.1:4711", SP_VERSION}, {}};
  for (DiskId disk = 1; disk <= disk_count; ++disk)
    server.disks.push_back(
        {.id = disk, .server = the_server, .up = true, .uuid = disk, .capacity_bytes = disk_bytes});
  for (const map::Command& step : std::initializer_list<map::Command>{
           map::InitCluster{id, "model"}, map::PutNode{{.id = 1, .name = "one", .voting = true}},
           map::NodeUp{1}, map::RaiseFeatureLevel{Versions().feature_level_newest},
           map::EnrolKey{1, fmt::format("{:0128x}", id), "", 1}, server,
           map::ServiceUp{{the_mgmt, true, model_start_id, "10.0.0.1:81", SP_VERSION}, {}}}) {
    const Status applied = apply(step);
    SP_ASSERT(applied.ok());
  }
  api_ = mgmt::Api::make(calendar.host.host(), *this,
                         {.self = the_mgmt,
                          .token = model_token,
                          .start_id = model_start_id,
                          .usage = std::make_shared<Counter>(*this),
                          .keep_deleted = std::chrono::hours(24)});
  api_->map_changed();
}

ModelCluster::~ModelCluster() { api_.reset(); }

void ModelCluster::later(std::function<void()> work) {
  calendar_.host.post(
      life_.guard([box = std::make_shared<std::function<void()>>(std::move(work))] { (*box)(); }));
}

Task<Result<api::Value>> ModelCluster::send(api::EncodedCall request) {
  if (!request.members.empty()) request.json = api::encode(api::VolumesList{request.members});
  auto answer = Task<Result<api::Value>>::from_callback([&](auto resolve) {
    api_->handle({.method = request.is_post ? "POST" : "GET",
                  .path = std::string(api::path_prefix) + unescaped(request.path),
                  .json = request.json,
                  .token = model_token,
                  .careful = true},
                 [resolve](const api::Response& response) { resolve(value_of(response)); });
  });
  co_await answer;
  SP_AWAIT_DONE(io::next_turn(calendar_.host));
  co_return answer.take();
}

Result<api::Value> ModelCluster::get(const std::string& path) {
  return calendar_.wait(send({path}));
}

Result<api::Value> ModelCluster::post(const std::string& path, const std::string& json) {
  return calendar_.wait(send({path, true, json}));
}

Status ModelCluster::apply(const map::Command& command) {
  const state::Applied applied = state_->apply(state_->applied_index() + 1, command);
  usage_.reset();
  if (api_ && !applied.changes.empty()) api_->follow_names(applied.changes);
  if (api_) api_->map_changed();
  return applied.status;
}

void ModelCluster::command(const map::Command& command, Callback<void(Result<uint64_t>)> done) {
  later([this, command, box = std::make_shared<decltype(done)>(std::move(done))] {
    const Status status = apply(command);
    box->call_once(status.ok() ? Result<uint64_t>(map().index) : status.error());
    later([this] { serve(); });
  });
}

void ModelCluster::confirm(uint64_t /*index*/, io::Duration /*timeout*/,
                           Callback<void(Status)> done) {
  later([box = std::make_shared<decltype(done)>(std::move(done))] { box->call_once(Status()); });
}

void ModelCluster::reports(Callback<void(Result<std::vector<member::ServiceReport>>)> done) {
  later([this, box = std::make_shared<decltype(done)>(std::move(done))] {
    std::map<DiskId, uint64_t> used;
    for (const auto& [id, bytes] : usage().sets)
      for (const DiskId disk : map().sets.at(id).acting) used[disk] += bytes;
    member::ServiceReport server{the_server};
    server.report.fenced_index = map().index;
    for (const auto& [id, disk] : map().disks)
      server.report.disks.push_back({.disk = id,
                                     .blocks_total = disk_bytes / limits::block_bytes,
                                     .blocks_used = used[id] / limits::block_bytes,
                                     .objects_total = disk_bytes >> 18,
                                     .objects_used = used[id] / limits::object_bytes});
    box->call_once(std::vector{server});
  });
}

void ModelCluster::serve() {
  std::vector<map::Command> due;
  for (const auto& [id, set] : map().sets)
    if (!set.activated) due.emplace_back(map::SetActivated{id, set.epoch});
  for (const auto& [id, cut] : map().cuts) due.emplace_back(map::CloseCut{id, true});
  for (const map::Command& one : due) (void)apply(one);
}

Content ModelCluster::content_of(VolumeId volume) const {
  Content content;
  for (const VolumeId layer : map::chain_of(map(), map::layer_of(map(), volume)))
    if (const auto at = layers_.find(layer); at != layers_.end())
      content.insert(at->second.begin(), at->second.end());
  std::erase_if(content, [](const auto& pair) { return pair.second.stamp == 0; });
  return content;
}

Block ModelCluster::first_block_of(VolumeId volume) const {
  for (VolumeId layer = map::layer_of(map(), volume); layer != 0;
       layer = map::parent_of(map(), layer))
    if (const auto at = layers_.find(layer); at != layers_.end() && at->second.contains(0))
      return at->second.at(0);
  return {};
}

void ModelCluster::write(VolumeId volume, uint32_t block, Block value) {
  layers_[map::layer_of(map(), volume)][block] = value;
  usage_.reset();
}

std::map<VolumeId, std::vector<ModelCluster::Readers>> ModelCluster::readers() const {
  std::map<VolumeId, std::vector<Readers>> readers;
  for (const auto& [layer, content] : layers_) readers[layer].resize(content.size());
  for (const auto& [id, volume] : map().volumes) {
    std::bitset<limits::blocks_per_object> hidden;
    for (VolumeId layer = map::layer_of(map(), id); layer != 0;
         layer = map::parent_of(map(), layer)) {
      const auto content = layers_.find(layer);
      if (content == layers_.end()) continue;
      Readers* of_block = readers[layer].data();
      for (const auto& [block, value] : content->second) {
        if (!hidden[block]) *of_block = {of_block->count + 1, id};
        hidden.set(block);
        ++of_block;
      }
    }
  }
  return readers;
}

const mgmt::Usage& ModelCluster::usage() const {
  if (usage_) return *usage_;
  mgmt::Usage& usage = usage_.emplace();
  for (const auto& [layer, of_blocks] : readers()) {
    const Readers* read = of_blocks.data();
    for (const auto& [block, value] : layers_.at(layer)) {
      const Readers by = *read++;
      if (value.stamp == 0 || by.count == 0) continue;
      usage.held[layer] += value.bytes;
      usage.groups[map().volumes.at(by.last).group] += value.bytes;
      if (by.count == 1) usage.alone[by.last] += value.bytes;
    }
  }
  for (const auto& [id, set] : map().sets)
    usage.sets[id] = usage.groups[id.group] / map().groups.at(id.group).set_count;
  return usage;
}

uint64_t ModelCluster::bytes_held() const {
  uint64_t bytes = 0;
  for (const auto& [layer, content] : layers_) bytes += bytes_in(content);
  return bytes;
}

// A volume that moves takes room at both places until it has arrived.
uint64_t ModelCluster::final_fill_percent() const {
  std::map<GroupId, uint64_t> groups = usage().groups;
  for (const auto& [id, move] : map().moves)
    groups[map().volumes.at(move.copy).group] += bytes_in(content_of(id));
  std::map<DiskId, uint64_t> used;
  uint64_t most = 0;
  for (const auto& [id, set] : map().sets)
    for (const DiskId disk : set.target)
      most = std::max(most, used[disk] += groups[id.group] / map().groups.at(id.group).set_count);
  return most * 100 / disk_bytes;
}

void ModelCluster::sweep() {
  for (const auto& [layer, of_blocks] : readers()) {
    Content& content = layers_.at(layer);
    auto block = content.begin();
    for (const Readers& by : of_blocks)
      block = by.count == 0 ? content.erase(block) : std::next(block);
  }
  std::erase_if(layers_, [](const auto& pair) { return pair.second.empty(); });
  map::SpliceLayers splice;
  for (const map::Merge& merge : map::merges_of(map())) {
    for (const auto& [block, value] : layers_[merge.from]) layers_[merge.into][block] = value;
    layers_.erase(merge.from);
    splice.layers.push_back(merge.from);
  }
  usage_.reset();
  if (!splice.layers.empty()) (void)apply(splice);
}

void ModelCluster::finish_move(VolumeId volume) {
  const auto move = [&]() -> const map::Move& { return map().moves.at(volume); };
  const VolumeId copy = move().copy;
  if (!apply(map::BeginPass{volume, copy, true, calendar_.now_ms()}).ok()) return;
  if (move().phase == map::MovePhase::settling) (void)apply(map::CloseCut{move().cut, true});
  for (const auto& [block, value] : content_of(copy)) write(copy, block, {});
  for (const auto& [block, value] : content_of(move().next)) write(copy, block, value);
  const Status over = apply(map::NotePass{volume, copy, move().next, 0, true});
  SP_ASSERT(over.ok());
  serve();
}

void ModelCluster::settle(bool moves) {
  serve();
  if (moves) {
    for (const auto& [id, set] : decltype(map().sets)(map().sets)) {
      for (const DiskId disk : set.recovering)
        (void)apply(map::SetPromote{id, map().sets.at(id).revision, disk});
    }
    serve();
    for (const auto& [id, move] : decltype(map().moves)(map().moves)) finish_move(id);
  }
  sweep();
}

}  // namespace sp::year
