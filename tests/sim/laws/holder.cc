#include "sim/laws/holder.h"

#include "platform/base/client_id.h"

namespace sp::sim::laws {

namespace {

constexpr uint8_t holder_instance_first = 30;  // after the visitors
constexpr auto holder_pause = std::chrono::milliseconds(100);

}  // namespace

Holder::Holder(Cluster& cluster, uint8_t number, std::string holder_name, map::Rights holder_rights)
    : name(std::move(holder_name)),
      rights(holder_rights),
      cluster_(cluster),
      node_(cluster.clients.front().node),
      instance_(static_cast<uint8_t>(holder_instance_first + number)),
      host_(cluster.world.add_host("holder." + std::to_string(number), cluster.node(node_).ip)),
      data_(Buffer::allocate(limits::block_bytes)),
      pause_(std::in_place, host_.host().reactor) {}

ClientId Holder::client() const { return client_of(node_, instance_); }

void Holder::attach(VolumeId volume, bool force, const Done& done) {
  client::StandaloneOptions options = cluster_.standalone_options(node_);
  options.volume = "~" + std::to_string(volume);
  options.rights = rights;
  options.force = force;
  options.instance = instance_;
  attempt_ = client::Standalone::attach(host_.host(), std::move(options),
                                        [this, told = std::make_shared<Done>(done)](
                                            Result<std::unique_ptr<client::Standalone>> result) {
                                          if (!result.ok())
                                            return end_and_tell(result.error(), *told);
                                          attached_ = std::move(result).value();
                                          write();
                                          (*told)(Status());
                                        });
}

void Holder::detach(const Done& done) {
  is_leaving_ = true;
  attached_->detach([this, told = std::make_shared<Done>(done)](const Status& status) {
    end_and_tell(status, *told);
  });
}

void Holder::end() {
  if (host_.alive()) host_.kill(Cluster::Death::process);
  pause_.reset();
  attempt_.reset();
  attached_.reset();
}

// In a later turn, because a completion must not destroy its caller.
void Holder::end_and_tell(const Status& status, const Done& done) {
  const auto tell = std::make_shared<std::function<void()>>([status, done] { done(status); });
  cluster_.world.at(io::Duration(0), [this, tell] {
    end();
    (*tell)();
  });
}

bool Holder::goes_on_after(const Status& status) {
  if (status.ok() || is_leaving_) return !is_leaving_;
  if (status.error().code() != Code::closed) wrong_ = name + ": " + status.error().message();
  end_and_tell(status, [](const Status&) {});
  return false;
}

void Holder::write() {
  if (rights == map::Rights::read_only) return read();
  encode_stamp(data_.mutable_bytes(), {0, block}, rounds_ + 1);
  attached_->volume().write(block * limits::block_bytes, data_.bytes(), [this](const Status& done) {
    if (goes_on_after(done)) read();
  });
}

void Holder::read() {
  attached_->volume().read(
      block * limits::block_bytes, data_.mutable_bytes(), [this](const Status& done) {
        if (!goes_on_after(done)) return;
        ++rounds_;
        if (rights == map::Rights::read_write && decode_stamp(data_.bytes(), {0, block}) != rounds_)
          wrong_ = name + " does not read what it has written";
        pause_->arm(holder_pause, [this] { write(); });
      });
}

}  // namespace sp::sim::laws
