#include "model/year/model_site.h"

#include <algorithm>
#include <cstring>

#include "access/client/inventory.h"
#include "backup/sites/dr_talk.h"
#include "backup/sites/server.h"

namespace sp::year {

namespace {

// A volume or snapshot of one object.
class StampDevice final : public client::BlockDevice,
                          public client::Inventory,
                          public sites::Attached {
 public:
  using Done = client::BlockDevice::Done;
  StampDevice(io::Host& host, ModelCluster& cluster, VolumeId volume)
      : host_(host),
        cluster_(cluster),
        volume_(volume),
        size_bytes_(cluster.map().volumes.at(volume).size_bytes),
        content_(cluster.content_of(volume)) {}

  client::BlockDevice& device() override { return *this; }
  client::Inventory* inventory() override { return this; }
  uint64_t size_bytes() const override { return size_bytes_; }
  bool read_only() const override { return false; }

  void read(uint64_t offset, MutableBytes into, Done done) override {
    std::memset(into.data(), 0, into.size());
    for (size_t at = 0; at < into.size(); at += limits::block_bytes)
      if (const auto block = content_.find(block_at(offset + at)); block != content_.end())
        std::memcpy(&into[at], &block->second.stamp, sizeof(uint64_t));
    complete(std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    for (size_t at = 0; at < from.size(); at += limits::block_bytes) {
      Block block;
      std::memcpy(&block.stamp, &from[at], sizeof block.stamp);
      put(offset + at, block);
    }
    complete(std::move(done));
  }
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override {
    if (cluster_.map().volumes.contains(volume_)) content_ = cluster_.content_of(volume_);
    for (const auto& [block, value] : content_)
      if (block >= block_at(offset) && block < block_at(offset + size))
        put(uint64_t{block} * limits::block_bytes, {});
    complete(std::move(done));
  }
  void discard(uint64_t offset, uint64_t size, Done done) override {
    write_zeroes(offset, size, std::move(done));
  }
  void flush(Done done) override { complete(std::move(done)); }

  void look_up(uint32_t /*object*/, VolumeId since, client::ObjectBlocks& into,
               Done done) override {
    Content before = since == 0 ? Content() : cluster_.content_of(since);
    into = {};
    for (const auto& [block, value] : content_) {
      into.content.set(block);
      into.changed.set(block, before[block] != value);
      before.erase(block);
    }
    for (const auto& [block, value] : before) into.changed.set(block);
    complete(std::move(done));
  }
  void list(uint32_t object, VolumeId /*since*/, client::ObjectList& into, Done done) override {
    into = {.objects = {object}, .next = object + uint64_t{1}};
    complete(std::move(done));
  }

 private:
  static uint32_t block_at(uint64_t offset) {
    return static_cast<uint32_t>(offset / limits::block_bytes);
  }
  void put(uint64_t offset, Block block) {
    if (cluster_.map().volumes.contains(volume_)) cluster_.write(volume_, block_at(offset), block);
  }
  void complete(Done done) {
    host_.reactor.post(
        [box = std::make_shared<Done>(std::move(done))] { box->call_once(Status()); });
  }

  io::Host& host_;
  ModelCluster& cluster_;
  VolumeId volume_;
  uint64_t size_bytes_;
  Content content_;  // when it was attached, or last zeroed
};

class ModelHome final : public sites::Home {
 public:
  ModelHome(Calendar& calendar, ModelCluster& cluster)
      : Home(calendar.host.host(), cluster), calendar_(calendar), cluster_(cluster) {}

  const map::Map& map() const override { return cluster_.map(); }
  int64_t now_s() const override { return calendar_.now_s(); }
  bool holds(VolumeId /*volume*/) const override { return false; }
  bool holds_any() const override { return false; }
  Task<Result<std::unique_ptr<sites::Attached>>> attach(VolumeId volume, map::Rights) override {
    SP_AWAIT_DONE(io::next_turn(host().reactor));
    if (row(volume) == nullptr) co_return Error(Code::not_found, "it is deleted");
    co_return std::make_unique<StampDevice>(host(), cluster_, volume);
  }

 private:
  Calendar& calendar_;
  ModelCluster& cluster_;
};

// One direction of a session.
struct MemoryPipe {
  void deliver() {
    if (!wants || (bytes.empty() && !ended)) return;
    const size_t size = std::min(into.size(), bytes.size());
    std::memcpy(into.data(), bytes.data(), size);
    bytes.erase(0, size);
    wants.call_once(size);
  }
  std::string bytes;
  bool ended = false;
  MutableBytes into;
  Callback<void(Result<size_t>)> wants;
};

class PipeReader final : public replicate::ByteSource {
 public:
  PipeReader(io::Reactor& reactor, std::shared_ptr<MemoryPipe> pipe)
      : reactor_(reactor), pipe_(std::move(pipe)) {}
  ~PipeReader() override { pipe_->wants.reset(); }
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    pipe_->into = into;
    pipe_->wants = std::move(done);
    reactor_.post([pipe = pipe_] { pipe->deliver(); });
  }

 private:
  io::Reactor& reactor_;
  std::shared_ptr<MemoryPipe> pipe_;
};

class PipeWriter final : public replicate::ByteSink {
 public:
  PipeWriter(io::Reactor& reactor, std::shared_ptr<MemoryPipe> pipe)
      : reactor_(reactor), pipe_(std::move(pipe)), timer_(reactor) {}
  ~PipeWriter() override {
    pipe_->ended = true;
    reactor_.post([pipe = pipe_] { pipe->deliver(); });
  }
  void write(Bytes head, Bytes body, Callback<void(Status)> done) override {
    pipe_->bytes.append(as_text(head)).append(as_text(body));
    written_ = std::move(done);
    timer_.arm(std::chrono::microseconds(100), [this] {
      reactor_.post([pipe = pipe_] { pipe->deliver(); });
      written_.call_once(Status());
    });
  }
  void write_zeros(uint64_t /*size*/, Callback<void(Status)> /*done*/) override {
    SP_UNREACHABLE();
  }
  void finish(Callback<void(Status)> /*done*/) override { SP_UNREACHABLE(); }

 private:
  io::Reactor& reactor_;
  std::shared_ptr<MemoryPipe> pipe_;
  io::Timer timer_;
  Callback<void(Status)> written_;
};

class ModelSession final : public dr::Peer {
 public:
  ModelSession(Calendar& calendar, ModelSite& from, ModelSite& to)
      : calendar_(calendar), here_(calendar, from.cluster), there_(calendar, to.cluster) {}
  ~ModelSession() override {
    caller_.reset();
    if (server_)
      calendar_.world.run_until([this] { return server_->session().is_done(); },
                                std::chrono::minutes(1));
  }

  Status open(const std::string& from, const std::string& to) {
    SP_TRY(api::Site site, calendar_.wait(here_.read_site(to)));
    const auto out = std::make_shared<MemoryPipe>(), back = std::make_shared<MemoryPipe>();
    io::Reactor& reactor = calendar_.host;
    server_.emplace(there_, from,
                    sites::Pipes{std::make_unique<PipeReader>(reactor, out),
                                 std::make_unique<PipeWriter>(reactor, back)});
    caller_.emplace(here_, std::move(site),
                    sites::Pipes{std::make_unique<PipeReader>(reactor, back),
                                 std::make_unique<PipeWriter>(reactor, out)});
    return calendar_.wait(caller_->hello());
  }

  Status talk_of_terms() override {
    SP_TRY(superseded_, calendar_.wait(sites::talk_of_terms(*caller_)));
    return {};
  }
  Result<sites::Objections> ask_obstacles(
      const std::string& plan, const std::vector<const care::Entity*>& machines) override {
    return calendar_.wait(sites::ask_obstacles(*caller_, plan, machines));
  }

  sites::Report send(sites::RunOptions options) override {
    options.held = [this](const care::Point& point) {
      return superseded_.contains(point.entity) ? superseded_.at(point.entity) : "";
    };
    return calendar_.wait(sites::send_backlog(*caller_, options));
  }
  Result<std::vector<care::Row>> list(const sites::Listing& listing) override {
    return calendar_.wait(caller_->list(listing));
  }

 private:
  Calendar& calendar_;
  ModelHome here_, there_;
  std::optional<sites::Server> server_;
  std::optional<sites::Caller> caller_;
  sites::Superseded superseded_;
};

}  // namespace

ModelSite::ModelSite(Calendar& calendar, cli::Remote& remote, std::string own_name,
                     std::string site_name, ClusterId id)
    : Cluster(remote),
      name(std::move(own_name)),
      site(std::move(site_name)),
      cluster(calendar, id),
      calendar_(calendar) {}

Result<std::unique_ptr<dr::Peer>> ModelSite::dial(ModelSite& other) {
  auto session = std::make_unique<ModelSession>(calendar_, *this, other);
  SP_CHECK(session->open(site, other.site));
  return std::unique_ptr<dr::Peer>(std::move(session));
}

std::unique_ptr<sites::Home> ModelSite::home() {
  return std::make_unique<ModelHome>(calendar_, cluster);
}

dr::DialPeer ModelSite::dialer(ModelSite* other) {
  return [this, other](vcctl::Cluster&, const std::string&) -> Result<std::unique_ptr<dr::Peer>> {
    if (other == nullptr) return Error(Code::unreachable, "the site does not answer");
    return dial(*other);
  };
}

Task<Result<api::Value>> ModelSite::send(api::EncodedCall request) {
  if (interrupts && interrupts(request)) return Error(Code::interrupted, "interrupted");
  return calendar_.wait(cluster.send(std::move(request)));
}

Task<> ModelSite::pause(io::Duration length) {
  calendar_.world.run_for(length);
  return Nothing();
}

}  // namespace sp::year
