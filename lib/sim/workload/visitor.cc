#include "sim/workload/visitor.h"

#include <optional>
#include <utility>

#include "platform/base/limits.h"

namespace sp::sim {

namespace {

constexpr uint8_t visitor_instance_first = 26;  // between the clients and the photographers
constexpr auto visitor_patience = std::chrono::seconds(60);
constexpr auto visitor_attach_pause = std::chrono::milliseconds(200);

}  // namespace

Visitor::Visitor(Cluster& cluster, uint8_t number, Advance advance)
    : cluster_(cluster),
      advance_(std::move(advance)),
      node_(cluster.clients.front().node),
      instance_(static_cast<uint8_t>(visitor_instance_first + number)),
      host_(cluster.world.add_host("visitor." + std::to_string(number), cluster.node(node_).ip)),
      block_(Buffer::allocate(limits::block_bytes)) {}

template <class Start>
Status Visitor::run(const std::string& what, Start start) {
  const auto outcome = std::make_shared<std::optional<Status>>();
  start([outcome](const Status& status) { *outcome = status; });
  if (advance_([&outcome] { return outcome->has_value(); }, visitor_patience)) return **outcome;
  const std::string why = attached_ ? attached_->volume().waits_for() : attempt_->waits_for();
  end();
  return Error(Code::timed_out, what + " does not end: " + why + cluster_.waiting());
}

Status Visitor::attach(const std::string& volume, map::Rights rights, client::Writer writer) {
  const io::Instant until = cluster_.world.now() + visitor_patience;
  for (;;) {
    Status status = attach_once(volume, rights, writer);
    if (status.ok() || status.error().code() == Code::not_found || cluster_.world.now() >= until)
      return status;
    const io::Instant again = cluster_.world.now() + visitor_attach_pause;
    if (!advance_([&] { return cluster_.world.now() >= again; }, visitor_patience)) return status;
  }
}

Status Visitor::attach_once(const std::string& volume, map::Rights rights, client::Writer writer) {
  if (!host_.alive()) host_.restart();
  client::StandaloneOptions options = cluster_.standalone_options(node_);
  options.volume = volume;
  options.rights = rights;
  options.writer = writer;
  options.force = rights == map::Rights::read_write;
  options.instance = instance_;
  return run("attaching " + volume, [&](auto done) {
    attempt_ = client::Standalone::attach(
        host_.host(), std::move(options),
        [this, done](Result<std::unique_ptr<client::Standalone>> result) {
          if (!result.ok()) return done(result.error());
          attached_ = std::move(result).value();
          done(Status());
        });
  });
}

Status Visitor::detach() {
  Status status = run("detaching", [this](auto done) { attached_->detach(done); });
  end();
  return status;
}

void Visitor::end() {
  if (host_.alive()) host_.kill(Cluster::Death::process);
  attempt_.reset();
  attached_.reset();
}

Status Visitor::write(uint64_t block, uint64_t stamp, uint32_t count) {
  const Buffer data = Buffer::allocate(size_t{count} * limits::block_bytes);
  for (size_t i = 0; i < count; ++i)
    encode_stamp(data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes),
                 {0, block + i}, stamp);
  return run("a write of block " + std::to_string(block), [this, block, &data](auto done) {
    attached_->volume().write(block * limits::block_bytes, data.bytes(), done);
  });
}

void Visitor::start_write(uint64_t block, uint64_t stamp) {
  encode_stamp(block_.mutable_bytes(), {0, block}, stamp);
  attached_->volume().write(block * limits::block_bytes, block_.bytes(), [](const Status&) {});
}

Status Visitor::discard(uint64_t first, uint64_t count) {
  return run("a discard of block " + std::to_string(first), [this, first, count](auto done) {
    attached_->volume().discard(first * limits::block_bytes, count * limits::block_bytes, done);
  });
}

Result<client::ObjectBlocks> Visitor::look_up(uint32_t object, VolumeId since) {
  SP_CHECK(run("a look at object " + std::to_string(object), [this, object, since](auto done) {
    attached_->volume().look_up(object, since, looked_up_, done);
  }));
  return looked_up_;
}

Result<uint64_t> Visitor::read(uint64_t block) {
  SP_CHECK(run("a read of block " + std::to_string(block), [this, block](auto done) {
    attached_->volume().read(block * limits::block_bytes, block_.mutable_bytes(), done);
  }));
  if (const auto stamp = decode_stamp(block_.bytes(), {0, block})) return *stamp;
  return Error(Code::invalid, "block " + std::to_string(block) + " holds what nobody wrote there");
}

}  // namespace sp::sim
