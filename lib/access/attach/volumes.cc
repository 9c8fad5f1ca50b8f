#include "access/attach/volumes.h"

#include "access/client/servers.h"

namespace sp::attach {

// Owned by the presenter. It removes the volume from the list when it dies.
class LocalVolumes::Handle final : public client::BlockDevice {
 public:
  Handle(VolumeId id, std::unique_ptr<client::Volume> volume, std::shared_ptr<Open> open)
      : id_(id), volume_(std::move(volume)), open_(std::move(open)) {
    (*open_)[id_] = volume_.get();
  }
  ~Handle() override {
    const auto listed = open_->find(id_);
    if (listed != open_->end() && listed->second == volume_.get()) open_->erase(listed);
  }
  uint64_t size_bytes() const override { return volume_->size_bytes(); }
  bool read_only() const override { return volume_->read_only(); }
  void read(uint64_t offset, MutableBytes into, Done done) override {
    volume_->read(offset, into, std::move(done));
  }
  void write(uint64_t offset, Bytes from, Done done) override {
    volume_->write(offset, from, std::move(done));
  }
  void write_stored(uint64_t offset, Bytes from, Done done) override {
    volume_->write_stored(offset, from, std::move(done));
  }
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override {
    volume_->read_buffer(offset, size, into, std::move(done));
  }
  void write_buffer(uint64_t offset, const Buffer& from, Done done) override {
    volume_->write_buffer(offset, from, std::move(done));
  }
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override {
    volume_->write_zeroes(offset, size, std::move(done));
  }
  void discard(uint64_t offset, uint64_t size, Done done) override {
    volume_->discard(offset, size, std::move(done));
  }
  void flush(Done done) override { volume_->flush(std::move(done)); }
  client::Inventory* inventory() override { return volume_->inventory(); }

 private:
  VolumeId id_;
  std::unique_ptr<client::Volume> volume_;
  std::shared_ptr<Open> open_;
};

LocalVolumes::LocalVolumes(io::Host& host, const wire::ClusterKey& key, const wire::Identity& self)
    : host_(host), servers_(client::make_servers(host, key, self)) {}

std::unique_ptr<client::BlockDevice> LocalVolumes::open(const member::View& view,
                                                        const client::VolumeOptions& options,
                                                        Callback<void()> fenced) {
  auto volume = client::Volume::open(host_, view, servers_, options);
  volume->on_fenced(std::move(fenced));
  return std::make_unique<Handle>(options.volume, std::move(volume), open_);
}

void LocalVolumes::map_changed(const member::View& /*view*/,
                               const std::vector<map::Change>& /*changes*/) {
  for (const auto& [id, volume] : *open_) volume->map_changed();
}

member::Report LocalVolumes::report() {
  member::Report report;
  report.unreachable = servers_->unreachable();
  report.news.requests = servers_->meters().requests();
  for (const auto& [id, volume] : *open_) {
    if (const uint64_t age_ms = volume->counters().oldest_request_ms; age_ms > 0)
      report.requests_waiting.emplace_back(id, age_ms);
  }
  return report;
}

void LocalVolumes::describe(const member::View& view, meter::Snapshot& snapshot) {
  servers_->meters().describe(view.map(), snapshot);
}

}  // namespace sp::attach
