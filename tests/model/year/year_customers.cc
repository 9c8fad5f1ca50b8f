// What tenants and two clouds do. All their machines have the same number.
#include <fmt/format.h>

#include "api/fields.h"
#include "model/year/model_mover.h"
#include "model/year/year.h"
#include "tools/dr/verbs.h"
#include "tools/vcctl/verbs.h"

namespace sp::year {

namespace {

constexpr char guests_plan[] = "guests";
constexpr std::array<const char*, 3> tenant_names = {"acme", "beta", ""};
constexpr size_t guests_max = 4;

std::string guest_disk(MachineId machine, uint64_t disk = 0) {
  return fmt::format("guest-{}-{}", machine, disk);
}

std::vector<Content> data_of(const GuestVolumes& volumes) {
  std::vector<Content> all;
  for (const auto& [place, volume] : volumes) all.push_back(volume.content);
  return all;
}

}  // namespace

// The template "safe" has fewer copies in the second member.
void Year::set_up_customers() {
  for (const std::string name : {"acme", "beta"}) customers_.newest[name] = {++customers_.last};
  for (Place& place : places_) {
    must(
        place.site->change(api::EncodedCall{
            "VolumeTemplateCreate", true,
            fmt::format(
                R"({{"name":"safe","placeAll":"fast","replication":{},"minCopies":1,"diskSets":4}})",
                index_of(place) == 2 ? 1 : 2)}),
        "template");
    place.site->cluster.settle(true);
    for (const auto& [name, newest] : customers_.newest) add_tenant(place, name, "");
    if (index_of(place) != 2)
      must(dr::set_plan(*place.site, {.plan = guests_plan},
                        "[plan:guests]\nsites = berlin rome\ngroup.all = tag:app=guests\n"),
           "sp-dr set");
  }
}

// Its quota of snapshots is always used up.
void Year::add_tenant(Place& place, const std::string& name, const std::string& more) {
  must(place.site->change(
           api::EncodedCall{"SpTenantCreate", true,
                            fmt::format(R"({{"name":"{}","maxSnapshots":0{}}})", name, more)}),
       "tenant");
  customers_.tenants[{place.site->name, name}] = customers_.newest[name].customer;
}

Picture Year::picture() const {
  Picture all;
  for (const Place& place : places_) add_to_picture(all, *place.site);
  return all;
}

MachineId Year::some_guest(const Place& place) {
  const auto guests = guests_at(*place.site);
  if (guests.empty()) return 0;
  return std::next(guests.begin(), static_cast<ptrdiff_t>(random_.below(guests.size())))->first;
}

void Year::note_restored(const Place& place, MachineId machine) {
  Guest& guest = customers_.guests.at(machine);
  guest.may_lack_tenant = customers_.customer_at(*place.site, guest.tenant) != guest.customer;
  guest.copies = 0;
  touched_.insert(machine);
}

// Each member and site gives out the number by itself.
void Year::create_guest(Place& place) {
  Guest guest{tenant_names[random_.below(3)], one_in(2) ? "office" : "lab"};
  guest.customer = customers_.customer_at(*place.site, guest.tenant);
  guest.is_in_plan = &place == guests_run_at_ && one_in(2);
  const auto living = guests_at(*place.site);
  for (const auto& [machine, volumes] : living) {
    const Guest& other = customers_.guests.at(machine);
    if ((other.customer == guest.customer || (other.may_lack_tenant && guest.customer == 0)) &&
        other.cloud == guest.cloud)
      return;
  }
  if (living.size() >= guests_max) return;
  ModelCluster& cluster = place.site->cluster;
  const std::string where = one_in(3) ? "safe" : "slow";
  guest.copies = cluster.map().templates.at(where).copies;
  const MachineId machine = ++machine_last_;
  for (uint64_t disk = 1 + random_.below(2); disk-- > 0;) {
    const auto made = cluster.post(
        "VolumeCreate",
        fmt::format(R"({{"name":"{}","template":"{}","size":4194304,"tenant":"{}","tags":)"
                    R"({{"pve-vm":"100","pve-loc":"{}","vc-policy":"gold","app":"{}"}}}})",
                    guest_disk(machine, disk), where, guest.tenant, guest.cloud,
                    guest.is_in_plan ? guests_plan : "other"));
    if (!made.ok()) return must(made.error(), "create guest");
    cluster.write(cluster.map().find_volume(guest_disk(machine, disk))->id, 0,
                  {uint64_t{machine} << 32 | ++stamp_last_});
  }
  note(place, "create guest", {},
       fmt::format("{} of '{}' in {}{}", machine, guest.tenant, guest.cloud,
                   guest.is_in_plan ? ", in the plan" : ""));
  customers_.guests[machine] = guest;
  touched_.insert(machine);
}

void Year::delete_guest(Place& place) {
  const MachineId machine = some_guest(place);
  if (machine == 0) return;
  remove_machine(place, guests_at(*place.site).at(machine));
  touched_.insert(machine);
}

// Of a living guest, or of one that is deleted everywhere.
void Year::revert_guest(Place& place) {
  const Picture before = picture();
  const auto here = guests_at(*place.site);
  std::vector<SeenPoint> points = points_at(*place.site);
  std::erase_if(points, [&](const SeenPoint& one) {
    return !customers_.guests.contains(one.machine) ||
           (!here.contains(one.machine) &&
            (before.contains(one.machine) || customers_.guests.at(one.machine).is_in_plan));
  });
  if (points.empty()) return;
  const SeenPoint& point = points[random_.below(points.size())];
  const bool lives = here.contains(point.machine);
  const vcctl::Values values{
      .entity = guest_disk(point.machine), .point = one_in(3) ? "latest" : point.slot, .yes = true};
  const Status status = vcctl::revert(*place.site, values);
  if (!note(place, lives ? "revert guest" : "restore guest", status,
            values.entity + " " + values.point)) {
    if (status.error().code() == Code::not_found && values.point != "latest")
      fail("a listed point cannot be named");
    return;
  }
  touched_.insert(point.machine);
  if (!lives) note_restored(place, point.machine);
  if (!guests_at(*place.site).contains(point.machine)) fail(values.entity + " is not back");
}

// The customer leaves this cluster, and its name goes to the next one.
void Year::renew_tenant(Place& place) {
  const std::string name = tenant_names[random_.below(2)];
  Customers::Newest& newest = customers_.newest[name];
  const bool is_first = customers_.customer_at(*place.site, name) == newest.customer;
  if (is_first && !one_in(3)) return;
  ModelCluster& cluster = place.site->cluster;
  cluster.settle(true);
  std::vector<VolumeId> rows;
  for (const auto& [id, row] : cluster.map().volumes)
    if (row.tenant == name && api::is_shown(cluster.map(), id)) rows.push_back(id);
  for (const VolumeId id : rows) {
    const bool is_snapshot = map::is_snapshot(cluster.map(), id);
    if (!is_snapshot) oracle_.note_deletion(*touched_.insert(machine_in(cluster, id)).first);
    oracle_.note_purge(*place.site, id);
    must(cluster.apply(map::PurgeVolumes{{{map::seen_of(cluster.map(), id)}, {}}}), "purge");
  }
  must(place.site->change(api::EncodedCall{"SpTenantDelete/" + name, true, R"({"force":true})"}),
       "tenant");
  if (is_first) newest.customer = ++customers_.last;
  add_tenant(place, name, is_first ? "" : fmt::format(R"(,"generation":{})", newest.generation));
  if (wrong_.empty()) newest.generation = cluster.map().tenants.at(name).generation;
  note(place, "renew tenant", {}, name);
}

// All guests and the bulk of the data go to the other member, as far as it accepts them.
void Year::drain(Place& place) {
  ModelCluster &from = place.site->cluster, &to = partner_of(place).site->cluster;
  if (&from == &to) return;
  from.settle(true);
  for (const auto& [machine, volumes] : guests_at(*place.site)) {
    const map::Volume* const first = from.map().find_volume(guest_disk(machine));
    if (first == nullptr) return fail("a move has taken another machine along");
    const std::vector<Content> before = data_of(picture()[machine]);
    const auto moved =
        move_to_member(from, to, first->id, first->template_name == "safe" ? "safe" : "slow");
    if (!note(place, "drain guest", cli::checked(moved), guest_disk(machine))) continue;
    touched_.insert(machine);
    if (data_of(picture()[machine]) != before) fail("a guest has other data after its move");
    fail(oracle_.note_move(*place.site, *partner_of(place).site, machine, *moved));
  }
  for (int n = 0; n < 4; ++n) {
    const map::Volume* const bulk = from.map().find_volume(fmt::format("bulk-{}", n));
    if (bulk == nullptr) continue;
    const uint64_t before = to.final_fill_percent();
    note(place, "drain bulk", cli::checked(move_to_member(from, to, bulk->id, "slow")));
    if (to.final_fill_percent() > std::max<uint64_t>(before, 95)) fail("a drain has filled a disk");
  }
  if (!from.map().departures.empty()) fail("a move has failed half-way");
}

// The tenant chooses a policy that keeps one point, and an administrator takes that back.
void Year::try_small_policy(Place& place) {
  const MachineId machine = some_guest(place);
  if (machine == 0) return;
  run_care(place);
  judge(place);
  ModelCluster& cluster = place.site->cluster;
  const auto choose = [&](const char* policy) {
    const auto guests = guests_at(*place.site);
    std::vector<std::string> ids;
    for (const map::Volume* const row : guests.at(machine))
      ids.push_back(api::global_id(cluster.map(), row->id));
    for (const std::string& id : ids)
      must(place.site->change(keeper::tag_volume(id, {{"vc-policy", policy}})), "policy");
  };
  const std::vector<SeenPoint> points = points_at(*place.site);
  choose("scratch");
  run_care(place);
  choose("gold");
  for (const SeenPoint& point : points) {
    if (point.machine != machine || point.dated || point.received) continue;
    for (const VolumeId id : point.snapshots) {
      if (!cluster.map().volumes.contains(id))
        return fail("a change of policy has deleted a point permanently");
      if (map::is_in_trash(cluster.map(), id))
        note(place, "undelete point", cluster.apply(map::RestoreVolume{id, ""}), point.slot);
    }
  }
}

void Year::switch_guests(Place& /*place*/) {
  Place &from = *guests_run_at_, &to = other_than(from);
  Picture before = picture();
  const dr::Values values{.plan = guests_plan, .force = one_in(2)};
  if (!switch_plan(from, "switch guests", values)) return;
  guests_run_at_ = &to;
  Picture after = picture();
  for (auto& [machine, guest] : customers_.guests) {
    if (!guest.is_in_plan) continue;
    note_restored(to, machine);
    guest.may_lack_tenant = guest.may_lack_tenant && values.force;
    if (data_of(before[machine]) != data_of(after[machine])) fail("a switch has changed data");
  }
}

void Year::fail_guests_over(Place& /*place*/) {
  Place &from = *guests_run_at_, &to = other_than(from);
  const auto running = guests_at(*from.site);
  const Picture before = picture();
  if (!fail_plan_over(from, "fail guests over", guests_plan)) return;
  guests_run_at_ = &to;
  const std::vector<SeenPoint> points = points_at(*to.site);
  // It learns of a deletion only with a point, so it starts a machine that it has given away.
  for (const auto& [machine, volumes] : guests_at(*to.site)) {
    const auto has_arrived = [machine = machine](const SeenPoint& one) {
      return one.machine == machine && one.received;
    };
    if (!before.contains(machine) && std::ranges::none_of(points, has_arrived))
      note_restored(to, machine);
  }
  for (const auto& [machine, volumes] : running) {
    if (!customers_.guests.at(machine).is_in_plan) continue;
    // A site that has had no room for any point of a machine does not know of it.
    if (std::ranges::count(points, machine, &SeenPoint::machine) == 0) {
      if (data_of(picture()[machine]) != data_of(before.at(machine)))
        fail(fmt::format("machine {} has neither failed over nor stayed", machine));
      continue;
    }
    note_restored(to, machine);
    if (guests_at(*from.site).contains(machine) || !guests_at(*to.site).contains(machine))
      fail(fmt::format("machine {} has not failed over", machine));
  }
}

}  // namespace sp::year
