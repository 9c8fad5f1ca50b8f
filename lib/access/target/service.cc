#include "access/target/service.h"

#include <algorithm>

#include "access/attach/guest_view.h"
#include "access/client/room_wait.h"
#include "cluster/map/reach.h"
#include "cluster/map/target_rules.h"
#include "platform/base/planted.h"

namespace sp::target {

namespace {

constexpr auto look_interval = std::chrono::milliseconds(100);
constexpr auto confirm_patience = std::chrono::seconds(5);

bool concerns_hosts(const map::Change& change) {
  using map::Table;
  return (change.table >= Table::target_name && change.table <= Table::export_) ||
         change.table == Table::volume || change.table == Table::attachment ||
         change.table == Table::service || change.table == Table::remote_export ||
         change.table == Table::departure;
}

}  // namespace

struct Service::Keeping {
  map::SetReservation command;
  Callback<void(Status)> kept;
};

Service::Service(io::Host& host, ServiceOptions options, Addresses& addresses)
    : host_(host),
      options_(std::move(options)),
      self_(client_of(options_.member.self.service.node, options_.member.self.service.instance)),
      volumes_(host, options_.member, options_.protocol, options_.tuning,
               {[this] { drop_lost(); },
                [this](const std::vector<map::Change>& changes) { map_changed(changes); },
                [this](wire::TargetNews& news) { add_news(news); },
                [this](const wire::CopyNote& note) { copies_.receive(note); }}),
      member_(&volumes_.member()),
      sources_(host, *member_, volumes_.servers(), self_, options_.shortcuts),
      view_{.self = self_},
      front_(options_.make_front(host, view_)),
      portals_(host, options_.protocol, addresses, *front_),
      reach_(host, options_.protocol, self_, addresses),
      leased_(host.clock.now()),
      up_since_(leased_),
      timer_(host.reactor) {
  timer_.arm(look_interval, [this] { tick(); });
}

Service::~Service() { *alive_ = false; }

void Service::map_changed(const std::vector<map::Change>& changes) {
  sources_.map_changed();
  if (changes.empty() || std::ranges::any_of(changes, concerns_hosts)) follow();
}

void Service::drop_lost() {
  for (auto at = owned_.begin(); at != owned_.end();) {
    const auto& [id, owned] = *at;
    if (volumes_.generation_of(id) == owned.generation) {
      ++at;
      continue;
    }
    if (owned.device) {
      host_.log.info("export given up", {{"volume", id}, {"generation", owned.generation}});
      owned.device->close();
    }
    at = owned_.erase(at);
  }
}

void Service::follow() {
  const map::Map& map = member_->map();
  uint64_t needed = 0;
  for (const auto& [id, row] : map.exports) {
    const uint32_t generation = row.owner == self_ ? volumes_.generation_of(id) : 0;
    if (generation == 0) continue;
    Owned& owned = owned_.try_emplace(id, Owned{generation, map.index}).first->second;
    if (owned.device) continue;
    if (owned.since <= confirmed_ || SP_PLANTED_BUG(target_answers_before_confirm))
      open(id, owned);
    else
      needed = std::max(needed, owned.since);
  }
  follow_wait_tags();
  show();
  follow_portals();
  confirm(needed);
}

void Service::follow_wait_tags() {
  std::set<VolumeId> tagged;
  for (auto& [id, owned] : owned_) {
    if (!owned.device) continue;
    bool is_new = false;
    if (volumes_.member_of(id) != nullptr) {  // else it is between two members
      const std::string tag = volumes_.row(id).tags[client::export_wait_tag];
      is_new = std::exchange(owned.wait_tag, tag) != tag;
    }
    if (!owned.wait_tag.empty()) tagged.insert(id);
    if (!is_new) continue;
    const auto wait = client::parse_room_wait(owned.wait_tag);
    volumes_.set_room_wait(id, wait.ok() ? *wait : options_.room_wait);
    if (!wait.ok() && !owned.wait_tag.empty())
      host_.log.warning(
          "a tag is invalid: set it with 'sp-target export --wait-for-room'",
          {{"volume", id}, {"tag", client::export_wait_tag}, {"why", wait.error().message()}});
  }
  // Only SCSI has a warning for this.
  if (options_.protocol == map::Protocol::iscsi) space_.watch(std::move(tagged));
}

void Service::confirm(uint64_t index) {
  if (index <= confirmed_ || std::exchange(confirming_, true)) return;
  member_->confirm(index, confirm_patience, [this, alive = alive_, index](const Status& status) {
    if (!*alive) return;
    if (status.ok()) {
      confirmed_ = index;
      confirming_ = false;
      return follow();
    }
    host_.reactor.later(limits::command_retry, [this, alive] {
      if (!*alive) return;
      confirming_ = false;
      follow();
    });
  });
}

void Service::open(VolumeId id, Owned& owned) {
  const map::Map& map = member_->map();
  auto volume = volumes_.open(id, options_.room_wait, options_.shortcuts);
  if (!volume) return;  // it is in doubt, or the member that has it has not sent its map yet
  const auto row = map.reservations.find(id);
  owned.device = ExportedDevice::make(
      host_, std::move(volume), row != map.reservations.end() ? row->second : map::Reservation{id},
      [this, generation = owned.generation](const map::Reservation& changed,
                                            Callback<void(Status)> kept) {
        keep(std::make_shared<Keeping>(Keeping{{changed, self_, generation}, std::move(kept)}));
      },
      &client::urgency_of(*volumes_.find(id)), budget_);
  host_.log.info("export served", {{"volume", id}, {"generation", owned.generation}});
}

// The same command does no harm twice: it is asked for until the cluster says yes or no.
void Service::keep(const std::shared_ptr<Keeping>& keeping) {
  member_->command(keeping->command, [this, alive = alive_, keeping](Result<uint64_t> index) {
    if (!*alive) return;
    if (index.ok()) return keeping->kept.call_once(Status());
    if (index.error().code() == Code::stale)
      return keeping->kept.call_once(std::move(index).error());
    host_.reactor.later(limits::command_retry, [this, alive, keeping] {
      if (*alive) keep(keeping);
    });
  });
}

void Service::show() {
  View view = view_of(member_->map(), options_.protocol, self_);
  for (auto& [name, group] : view.groups) {
    for (auto& [number, exported] : group.exports) {
      const auto owned = owned_.find(exported.volume);
      if (owned == owned_.end() || cut_off_) continue;
      exported.device = owned->second.device;
      exported.is_low_on_space = space_.is_low(exported.volume);
      if (!member_->map().remote_exports.contains(exported.volume)) continue;
      exported.size_bytes = size_for_hosts(volumes_.size_of(exported.volume));
      exported.discard_granularity_bytes =
          attach::discard_granularity_of(volumes_.row(exported.volume).tags);
    }
  }
  view.read_elsewhere = [this](VolumeId volume, const std::string& nexus, uint64_t offset,
                               uint32_t size, Access::Done done) {
    sources_.read(volume, nexus, offset, size, std::move(done));
  };
  view.copy_elsewhere = std::bind_front(&RemoteCopies::prepare, &copies_);
  view.unseal = [this](const std::string& host, const std::string& secret) {
    return secrets_.open(member_->map(), host, secret);
  };
  std::swap(view, view_);
  front_->view_changed();
}

void Service::follow_portals() {
  portals_.follow(member_->map(), {is_registered() ? self_ : ClientId{0}, confirmed_,
                                   member_->lease_until() > host_.clock.now(), cut_off_});
  confirm(portals_.needs_index());
}

void Service::tick() {
  timer_.arm(look_interval, [this] { tick(); });
  const io::Instant now = host_.clock.now();
  if (member_->lease_until() > now) leased_ = now;
  if (!is_registered()) up_since_ = now;
  if (const bool cut_off = now - leased_ > options_.cut_off_after; cut_off != cut_off_) {
    cut_off_ = cut_off;
    if (cut_off)
      host_.log.warning("the cluster does not answer: hosts are told to look elsewhere");
    else
      host_.log.info("the cluster answers again");
    for (const auto& [id, owned] : owned_)
      if (owned.device && cut_off) owned.device->let_go();
    show();
  }
  follow_portals();
  if (!is_registered()) return;
  sources_.tick();
  follow_reach();
  if (now - up_since_ >= options_.home_after) ask_for_home();
}

void Service::follow_reach() {
  const io::Instant now = host_.clock.now();
  const map::Map& map = member_->map();
  reach_.follow(map, member_->lease_until() > now, portals_.closed());
  volumes_.tell_reach(reach_.unreachable());
  if (map.cluster.feature_level >= map::level_of_reach &&
      map::unreachable_of(map, self_) != reach_.unreachable())
    up_since_ = now;
}

void Service::ask_for_home() {
  const auto is_away = [this](const auto& entry) {
    return entry.second.home == self_ && entry.second.holder != self_ &&
           map::hosts_reach(member_->map(), self_, entry.second);
  };
  if (asks_for_home_ || cut_off_ || std::ranges::none_of(member_->map().portals, is_away)) return;
  asks_for_home_ = true;
  member_->command(map::ReturnHome{self_, options_.member.self.start_id},
                   [this, alive = alive_](const Result<uint64_t>&) {
                     if (*alive) asks_for_home_ = false;
                   });
}

void Service::describe(meter::Snapshot& snapshot) {
  volumes_.describe(snapshot);
  snapshot.service.is_target = 1;
  snapshot.service.sessions = front_->sessions().size();
  snapshot.service.exports = owned_.size();
}

void Service::add_news(wire::TargetNews& news) const {
  for (const auto& [id, owned] : owned_) {
    if (owned.device && !cut_off_) news.serving.push_back(id);
  }
  news.sessions = front_->sessions();
  news.session_count = static_cast<uint32_t>(news.sessions.size());
  news.troubles = portals_.troubles();
  reach_.add_troubles(news.troubles);
  secrets_.add_troubles(member_->map(), news.troubles);
}

}  // namespace sp::target
