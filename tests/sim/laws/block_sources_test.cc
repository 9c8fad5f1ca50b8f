// The sources of blocks that a cluster gives: a volume with each past, through each device that a
// command reads. tests/model/year has the opened backups.
#include "access/attach/shared_device.h"
#include "access/attach/volumes.h"
#include "backup/stream/lenient.h"
#include "block_source.h"
#include "sim/laws/law.h"

namespace sp::sim::laws {

namespace {

constexpr uint64_t source_objects = 40;
constexpr uint64_t source_blocks = source_objects * limits::blocks_per_object;
constexpr uint8_t source_instance = 30;

// The volume "v", and what it has to hold.
class SourceVolume {
 public:
  explicit SourceVolume(Case& on)
      : one(on),
        node_(on.cluster.clients.front().node),
        host_(on.cluster.world.add_host("copier", on.cluster.node(node_).ip)) {}
  ~SourceVolume() { host_.kill(Cluster::Death::process); }

  Status post(const std::string& path, const std::string& json = "") {
    SP_CHECK(one.post(path, json));
    return {};
  }

  // Stamp 0 discards.
  Status write(const test::Stamps& changes) {
    SP_CHECK(attach(map::Rights::read_write));
    for (const auto& change : changes) {
      const uint64_t offset = change.first * limits::block_bytes;
      std::memcpy(block_.data(), &change.second, sizeof change.second);
      SP_CHECK(run([&](auto done) {
        client::Volume& volume = attached_->volume();
        change.second == 0 ? volume.discard(offset, block_.size(), done)
                           : volume.write(offset, block_, done);
      }));
      stamps[change.first] = change.second;
    }
    std::erase_if(stamps, [](const auto& block) { return block.second == 0; });
    return run([this](auto done) { attached_->detach(done); });
  }

  Status check_devices() {
    SP_CHECK(attach(map::Rights::read_only));
    client::Volume& volume = attached_->volume();
    replicate::Lenient lenient(host_.host(), volume, volume);
    attach::LocalVolumes volumes(host_.host());
    attach::SharedDevice served(open_in(volumes));
    const std::map<std::string, client::BlockDevice*> devices = {
        {"of a command", &volume}, {"that skips damage", &lenient}, {"of sp-block", &served}};
    for (const auto& [name, device] : devices) {
      Status kept = test::BlockSource(one.cluster.world, host_.host(), *device)
                        .check(source_blocks * limits::block_bytes, stamps);
      if (!kept.ok()) return std::move(kept).error().with("the device " + name);
    }
    return {};
  }

  Case& one;
  std::string name = "v";
  test::Stamps stamps;

 private:
  template <class Start>
  Status run(Start start) {
    const auto outcome = std::make_shared<std::optional<Status>>();
    start([outcome](const Status& status) { *outcome = status; });
    if (one.advance()([&outcome] { return outcome->has_value(); }, std::chrono::seconds(10)))
      return **outcome;
    return broken("a request gets no answer");
  }

  Status attach(map::Rights rights) {
    host_.kill(Cluster::Death::process);
    attached_.reset();
    host_.restart();
    client::StandaloneOptions options = one.cluster.standalone_options(node_);
    options.volume = name;
    options.rights = rights;
    options.instance = source_instance;
    return run([&](auto done) {
      attempt_ = client::Standalone::attach(
          host_.host(), options, [this, done](Result<std::unique_ptr<client::Standalone>> result) {
            if (!result.ok()) return done(result.error());
            attached_ = std::move(result).value();
            done(Status());
          });
    });
  }

  std::unique_ptr<client::BlockDevice> open_in(attach::Volumes& volumes) {
    const map::Map& map = attached_->member().map();
    client::Owner owner{&attached_->member(), one.cluster.standalone_options(node_).key, {}};
    owner.self.cluster = one.cluster.cluster_id;
    owner.self.service = {ServiceKind::client, node_, source_instance};
    owner.self.start_id = map.services.at(owner.self.service).start_id;
    return volumes.open(owner, 1, {map.find_volume(name)->id, attached_->generation(), true},
                        [] {});
  }

  const NodeId node_;
  io::SimHost& host_;
  std::array<std::byte, limits::block_bytes> block_{};
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
};

// At both ends of the volume, and on both sides of the border between two objects.
const test::Stamps first_content = {
    {0, 1}, {1023, 2}, {1024, 3}, {35'000, 4}, {source_blocks - 1, 5}};
const test::Stamps later_content = {{0, 6}, {7, 7}, {1024, 0}, {35'000, 0}};

Status as_snapshot(SourceVolume& source) {
  SP_CHECK(source.post("VolumeSnapshot/v", R"({"name":"point"})"));
  const test::Stamps taken = source.stamps;
  SP_CHECK(source.write(later_content));
  source.stamps = taken;
  source.name = "point";
  return {};
}

Status as_clone(SourceVolume& source) {
  SP_CHECK(source.post("VolumeCreate", R"({"name":"clone","baseOn":"v"})"));
  source.name = "clone";
  return source.write(later_content);
}

Status as_shrunk_and_grown(SourceVolume& source) {
  SP_CHECK(source.post("VolumeSnapshot/v", "{}"));
  SP_CHECK(source.post("VolumeUpdate/v", R"({"size":4194304,"shrinkOk":true})"));
  source.stamps.erase(source.stamps.lower_bound(limits::blocks_per_object), source.stamps.end());
  const std::string size = fmt::format(R"({{"size":{}}})", source_blocks * limits::block_bytes);
  return source.one.await(
      "it does not grow again", [&] { return source.post("VolumeUpdate/v", size).ok(); },
      std::chrono::minutes(1));
}

}  // namespace

TEST_CASE("each source of blocks gives its content, and reports its holes") {
  const std::map<std::string, std::function<Status(SourceVolume&)>> pasts = {
      {"volume", [](SourceVolume& source) { return source.write(later_content); }},
      {"snapshot", as_snapshot},
      {"clone", as_clone},
      {"shrunk and grown volume", as_shrunk_and_grown}};
  for (const auto& past : pasts) {
    judge("sources: " + past.first, plain_setup(), [&past](Case& one) -> Status {
      SourceVolume source(one);
      SP_CHECK(
          source.post("VolumeCreate", fmt::format(R"({{"name":"v","template":"work","size":{}}})",
                                                  source_blocks * limits::block_bytes)));
      SP_CHECK(source.write(first_content));
      SP_CHECK(past.second(source));
      return source.check_devices();
    });
  }
}

}  // namespace sp::sim::laws
