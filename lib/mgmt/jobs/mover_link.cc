#include "mgmt/jobs/mover_link.h"

#include "access/client/guest.h"
#include "access/client/servers.h"
#include "platform/base/client_id.h"

namespace sp::replicate {

MoverLink::MoverLink(io::Host& host, member::Options options, std::function<void()> changed)
    : host_(host),
      self_(options.self),
      changed_(std::move(changed)),
      servers_(client::make_servers(host, options.key, options.self)) {
  member::Member::Events events;
  events.map_changed = [this](const std::vector<map::Change>&) {
    std::erase_if(volumes_, [](const auto& volume) { return volume.expired(); });
    for (const auto& volume : volumes_) volume.lock()->map_changed();
    changed_();
  };
  events.make_report = [this] {
    return member::Report{.fenced_index = member_->map().index,
                          .unreachable = servers_->unreachable()};
  };
  member_ = member::Member::start(host, std::move(options), std::move(events));
}

ClientId MoverLink::client() const { return client_of(self_.service.node, self_.service.instance); }

bool MoverLink::is_registered() const {
  return client::shows_process(member_->map(), self_) &&
         member_->map().services.at(self_.service).up;
}

const map::Attachment* MoverLink::attachment(VolumeId volume) const {
  return member_->map().volumes.contains(volume) ? member_->map().attachment(volume, client())
                                                 : nullptr;
}

std::shared_ptr<client::Volume> MoverLink::open(const map::Attachment& row) {
  std::shared_ptr<client::Volume> volume =
      client::Volume::open(host_, *member_, servers_,
                           {.volume = row.volume,
                            .generation = row.generation,
                            .read_only = row.rights == map::Rights::read_only});
  volume->detaching();
  volumes_.push_back(volume);
  return volume;
}

}  // namespace sp::replicate
