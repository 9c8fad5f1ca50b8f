#include "storage/nvme/service.h"

#include <algorithm>

#include "storage/nvme/drive.h"

namespace sp::nvme {

namespace {

constexpr size_t links_max = 1024;
constexpr io::Duration rest_pause = std::chrono::milliseconds(20);

}  // namespace

Service::Service(io::Host& host, Bus& bus, ServiceOptions options)
    : host_(host), bus_(bus), options_(options), timer_(host.reactor) {
  for (const std::string& serial : bus_.inherited())
    drives_[serial] = std::make_unique<Drive>(host_, bus_, serial, options_, true);
}

Service::~Service() = default;

void Service::accept(std::unique_ptr<Link> link) {
  if (links_.size() >= links_max) return;
  const uint64_t id = ++link_last_;
  link->listen([this, id](Message message) { hear(id, std::move(message)); },
               [this, id] {
                 links_.erase(id);
                 for (const auto& [serial, drive] : drives_) drive->look();
               });
  links_[id] = std::move(link);
}

void Service::hear(uint64_t link, Message message) {
  const std::string serial = message.name.serial;
  if (!drives_.contains(serial)) {
    std::erase_if(drives_, [](const auto& entry) { return entry.second->is_unknown(); });
    drives_[serial] = std::make_unique<Drive>(host_, bus_, serial, options_, false);
    if (stopping_) drives_[serial]->retire();
  }
  drives_[serial]->hear(links_.at(link), std::move(message));
}

std::vector<DriveFacts> Service::drives() const {
  std::vector<DriveFacts> list;
  for (const auto& [serial, drive] : drives_)
    if (!drive->is_unknown()) list.push_back(drive->facts());
  return list;
}

void Service::read_log(const std::string& serial, uint8_t page, uint32_t size_bytes, LogRead done) {
  SP_ASSERT(size_bytes > 0 && size_bytes <= page_bytes && size_bytes % 4 == 0);
  const auto found = drives_.find(serial);
  if (found == drives_.end()) return done(Error(Code::not_found, serial + " is no direct drive"));
  found->second->read_log(page, size_bytes, std::move(done));
}

void Service::stop(Callback<void()> done) {
  stopped_ = std::move(done);
  stopping_ = true;
  for (const auto& [serial, drive] : drives_) drive->retire();
  await_rest();
}

void Service::await_rest() {
  timer_.arm(rest_pause, [this] {
    const bool at_rest = std::all_of(drives_.begin(), drives_.end(),
                                     [](const auto& entry) { return entry.second->is_at_rest(); });
    if (at_rest) return stopped_.call_once();
    await_rest();
  });
}

}  // namespace sp::nvme
