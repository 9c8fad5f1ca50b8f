// From what is left of a cluster to the state with which it goes on.
#include "rescue/rebuild/rebuild.h"

#include "cluster/map/host_secrets.h"
#include "cluster/map/kept_copies.h"
#include "cluster/map/target_rules.h"
#include "rescue/rebuild/donors.h"
#include "rescue/rebuild/items.h"
#include "unit/consensus/state/world.h"

using namespace sp;
using namespace sp::rescue;
using state::test::World;

namespace {

// A cluster of two eras with a volume.
struct Founded : World {
  Founded() {
    done(map::RaiseFeatureLevel{8});
    done(map::BeginEra{11, 1000});
    done(state::test::create_volume("web"));
    done(map::BeginEra{12, 2000});
  }
};

Evidence disk_of(const map::Map& map, DiskId disk, std::vector<SetFacts> sets = {}) {
  Evidence evidence;
  Source& source = evidence.sources.emplace_back();
  source.path = "/disk" + std::to_string(disk);
  source.cluster = map.cluster.id;
  source.mark = mark_of(map);
  source.disk = DiskFacts{disk, 1000u + disk, true, 1, std::move(sets), {}};
  evidence.state = map;
  return evidence;
}

Evidence saved(const map::Map& map) {
  Evidence evidence = disk_of(map, 0);
  evidence.sources[0].path = "/nightly";
  evidence.sources[0].disk.reset();
  return evidence;
}

Evidence all_of(std::vector<Evidence> parts) {
  Evidence evidence;
  for (Evidence& part : parts) REQUIRE(add(evidence, std::move(part)).ok());
  return evidence;
}

Evidence both(Evidence one, Evidence other) {
  REQUIRE(add(one, std::move(other)).ok());
  return one;
}

Result<Rebuilt> rebuilt(Evidence evidence) { return rebuild(std::move(evidence), {0, 99, 3000}); }

bool says(const Rebuilt& rebuilt, const std::string& subject, const std::string& part) {
  for (const Remark& remark : rebuilt.remarks)
    if (remark.subject == subject && remark.text.find(part) != std::string::npos) return true;
  return false;
}

}  // namespace

TEST_CASE("missing disks are named if they could have taken writes without the others") {
  Founded world;
  const auto without = [&world](const std::set<DiskId>& away) {
    std::vector<Evidence> parts;
    for (const auto& [id, disk] : world.map().disks)
      if (!away.contains(id)) parts.push_back(disk_of(world.map(), id));
    return rebuilt(all_of(std::move(parts))).value();
  };
  CHECK_FALSE(says(without({10, 11}), "unproven", ""));
  CHECK(says(without({10, 11, 20, 21}), "unproven", "may have taken writes"));
}

TEST_CASE("a token that was revoked after the state was saved does not come back") {
  Founded world;
  map::Map old = world.map();
  old.tokens[1] = {.id = 1, .name = "first"};
  old.tokens[2] = {.id = 2, .name = "stolen"};
  const auto result = rebuilt(both(disk_of(old, 10), saved(old)));
  REQUIRE(result.ok());
  CHECK(result->plan.evidence.state->tokens.at(1).is_valid_at(1));
  CHECK_FALSE(result->plan.evidence.state->tokens.at(2).is_valid_at(1));
  CHECK(says(*result, "tokens", "sp-token resume"));
}

TEST_CASE("the newest state goes on in a life of its own, above all that a disk may know") {
  Founded world;
  const map::Map old = world.map();
  world.done(state::test::create_volume("newest"));
  const map::Map newest = world.map();
  Evidence evidence = both(disk_of(newest, 10, {{{1, 0}, 70, false, Version(70, 1)}}),
                           disk_of(old, 20, {{{1, 0}, 70, true, Version(70, 1)}}));
  evidence.sources[0].disk->layer_last = 500;
  const auto result = rebuilt(std::move(evidence));
  if (!result.ok()) FAIL(result.error().message());
  const map::Map& map = *result->plan.evidence.state;
  CHECK(result->plan.voter == 1);
  CHECK(map.find_volume("newest") != nullptr);
  CHECK(map.cluster.incarnation == newest.cluster.incarnation + 1);
  CHECK(map.index > newest.index);
  CHECK(map.cluster.volume_last > 500);
  CHECK(map.cluster.generation_last > newest.cluster.generation_last);
  CHECK(says(*result, "newer", "volume 500"));
  CHECK(result->outdated.find("layer 500") != std::string::npos);
  for (const auto& [id, set] : map.sets) {
    CHECK(map::check_set(set) == "");
    CHECK_FALSE(set.activated);
    CHECK(set.epoch > newest.sets.at(id).epoch);
  }
  CHECK(map.sets.at({1, 0}).epoch > 70);
  CHECK(map.sets.at({1, 0}).base == std::vector<DiskId>{10});
  for (const auto& [id, disk] : map.disks) CHECK_FALSE(disk.up);
  for (const auto& [id, node] : map.nodes) CHECK_FALSE(node.up);
}

TEST_CASE("disks of the old life belong to the new one, unless they went further than its state") {
  Founded world;
  const auto result = rebuilt(disk_of(world.map(), 10));
  REQUIRE(result.ok());
  const map::Map& map = *result->plan.evidence.state;
  CHECK(kinship(map, mark_of(world.map())) == map::Kinship::past);
  world.done(state::test::create_volume("lost"));
  CHECK(kinship(map, mark_of(world.map())) == map::Kinship::foreign);
  world.done(map::BeginEra{13, 4000});
  CHECK(kinship(map, mark_of(world.map())) == map::Kinship::foreign);
}

TEST_CASE("sources of two pasts are refused by name, the tail of a log is no past") {
  Founded one, other;
  one.done(map::BeginEra{13, 3000});
  other.done(state::test::create_volume("elsewhere"));
  const auto refused = rebuilt(both(disk_of(one.map(), 10), disk_of(other.map(), 20)));
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().code() == Code::refused);
  CHECK(refused.error().message().find("/disk20: index") != std::string::npos);
  Evidence log = disk_of(other.map(), 20);
  log.sources[0].disk.reset();
  log.sources[0].log = LogFacts{2, 5, other.map().index, 7, 0};
  const auto taken = rebuilt(both(disk_of(one.map(), 10), std::move(log)));
  if (!taken.ok()) FAIL(taken.error().message());
  CHECK(taken->plan.voter == 2);
  CHECK(taken->plan.term == 8);
}

TEST_CASE("a disk that is there twice is refused, one that the state does not know is not used") {
  Founded world;
  const auto twice = rebuilt(both(disk_of(world.map(), 10, {{{1, 0}, 3, false, Version(3, 1)}}),
                                  disk_of(world.map(), 10, {{{1, 0}, 4, false, Version(4, 1)}})));
  REQUIRE_FALSE(twice.ok());
  CHECK(twice.error().message().find("both disk 10") != std::string::npos);
  Evidence impostor = disk_of(world.map(), 20, {{{1, 0}, 900, false, Version(900, 1)}});
  impostor.sources[0].disk->uuid = 5;
  const auto result = rebuilt(both(disk_of(world.map(), 10), std::move(impostor)));
  REQUIRE(result.ok());
  CHECK(says(*result, "not used", "/disk20"));
  CHECK(result->plan.evidence.state->sets.at({1, 0}).epoch < 2000);
}

TEST_CASE("a state without copies, or without the node that is to vote, is refused") {
  Founded world;
  Evidence blank = disk_of(world.map(), 10);
  blank.state.reset();
  CHECK(rebuilt(std::move(blank)).error().code() == Code::not_found);
  const auto nobody = rebuild(disk_of(world.map(), 10), {9, 99, 3000});
  REQUIRE_FALSE(nobody.ok());
  CHECK(nobody.error().message().find("no node 9; it has: 1 (n1)") != std::string::npos);
}

TEST_CASE("a saved state comes back as it was, and every flipped byte is noticed") {
  Founded world;
  StateFile file{disk_of(world.map(), 10, {{{1, 0}, 3, true, Version(3, 1)}}), 1234, 2, 3};
  const std::vector<std::byte> bytes = encode(file);
  CHECK(bytes.size() % state_file_page_bytes == 0);
  const auto back = decode_state_file(bytes);
  REQUIRE(back.ok());
  CHECK(encode(*back) == bytes);
  CHECK(back->evidence.sources[0].disk == file.evidence.sources[0].disk);
  for (size_t at = 0; at < state_file_bytes(bytes); at += 7) {
    auto broken = bytes;
    broken[at] ^= std::byte{1};
    CHECK_FALSE(decode_state_file(broken).ok());
  }
  for (const size_t size : {size_t{0}, size_t{10}, size_t{100}})
    CHECK_FALSE(decode_state_file(Bytes(bytes).first(size)).ok());
}

TEST_CASE("two states differ in what was made, deleted and changed") {
  Founded world;
  const map::Map before = world.map();
  world.done(state::test::create_volume("new"));
  map::UpdateVolume larger;
  larger.volume = before.find_volume("web")->id;
  larger.size_bytes = 5u << 20;
  world.done(larger);
  std::string text;
  for (const Difference& found : differences(before, world.map()))
    text += found.change + " " + found.item.kind + " " + found.item.name + ";";
  CHECK(text == "changed cluster c;changed volume web;added volume new;");
  CHECK(date_text(1766387101000) == "2025-12-22T07:05:01Z");
}

TEST_CASE("a difference shows tenants and tokens, and neither uses nor secrets") {
  map::Map before = Founded().map();
  before.tokens[2] = {.id = 2, .name = "used"};
  before.tokens[3] = {.id = 3, .name = "rotated", .role = "viewer", .digest = "hidden"};
  map::Map after = before;
  after.tokens[2].used_ms = 5;
  after.tokens[3].digest = "hidden too";
  after.tenants["a"] = {.name = "a", .volumes_max = 0, .policies = "daily"};
  after.tenants["b"] = {.name = "b", .generation = 2};
  after.former_tenants["b"] = {.name = "b", .generation = 1};
  std::string text;
  for (const Difference& found : differences(before, after))
    text += found.item.kind + " " + found.item.name + ": " + found.item.detail + "; ";
  CHECK(text ==
        "former-tenant b: generation 1; tenant a: volumes_max 0, policies daily; tenant b: "
        "generation 2; token rotated: role viewer; ");
}

TEST_CASE("exports are listed, and in a rebuilt state nobody owns or holds anything") {
  Founded world;
  const map::Map before = world.map();
  const VolumeId web = before.find_volume("web")->id;
  const ClientId client = map::target_client(map::Protocol::nvmf, 2);
  world.done(map::ServiceUp{{.id = service_of_client(client), .start_id = 5, .address = "nvmf"}});
  world.done(map::AddTargetGroup{"g"});
  world.done(map::AddPortal{"g", "10.7.0.2", 4420, 24, client});
  world.done(map::PutTargetHost{.name = "nqn.x:a", .secret = "DHHC-1:hidden"});
  world.done(map::PutExport{web, "g", {"nqn.x:a"}});
  std::string text;
  for (const Difference& found : differences(before, world.map()))
    if (found.change == "added")
      text += found.item.kind + " " + found.item.name + ": " + found.item.detail + "; ";
  CHECK(text ==
        "attachment web: nvmf 2.1, rw; export web: group g, rw, to nqn.x:a; "
        "host nqn.x:a: from anywhere, with a secret; portal 10.7.0.2:4420: group g, nvmf 2.1; "
        "target-group g: nvmf; ");

  const auto result = rebuilt(disk_of(world.map(), 10));
  REQUIRE(result.ok());
  const map::Map& map = *result->plan.evidence.state;
  CHECK(map.exports.at(web).owner == 0);
  CHECK(map.portals.at("10.7.0.2:4420").holder == 0);
  CHECK(map.attachments.empty());
}

TEST_CASE("a rebuild that drops writes fences the writers, and any other leaves them alone") {
  Founded world;
  const VolumeId web = world.map().volumes.begin()->first;
  const ClientId client = client_of(1, 1);
  world.done(map::ServiceUp{{.id = service_of_client(client), .start_id = 5}});
  world.done(state::test::reassign(web, {client}));
  const uint32_t generation = world.map().attachment(web, client)->generation;
  world.done(map::AttachmentReady{web, client, generation, "/dev/sp-0"});
  for (const bool has_unknown_layer : {false, true}) {
    Evidence evidence = disk_of(world.map(), 10);
    evidence.sources[0].disk->layer_last = world.map().cluster.volume_last + has_unknown_layer;
    const auto result = rebuilt(std::move(evidence));
    REQUIRE(result.ok());
    const map::Map& map = *result->plan.evidence.state;
    const map::Attachment& row = *map.attachment(web, client);
    CHECK_EQ(row.generation_of_device() != generation, has_unknown_layer);
    CHECK_EQ(row.state == map::AttachmentState::requested, has_unknown_layer);
    CHECK_EQ(says(*result, "fenced", "1 attachments"), has_unknown_layer);
    CHECK_LE(row.generation, map.cluster.generation_last);
  }
}

TEST_CASE("a rebuild puts off deletions that are due soon, and repeats no version of a bucket") {
  constexpr int64_t now_s = 1'800'000'000, day_s = 24 * 3600;
  map::Map old = Founded().map();
  old.lineages[2].delete_at_s = now_s - 5;
  old.lineages[3].delete_at_s = now_s + 2 * day_s;
  old.lineages[4].delete_at_s = map::with_last_child;
  old.lineages[5].delete_at_s = 0;
  old.trash[6].due_ms = (now_s + 60) * 1000;
  old.buckets["b"].version = 7;
  const auto result = rebuild(saved(old), {1, 98, now_s * 1000});
  REQUIRE(result.ok());
  const map::Map& map = *result->plan.evidence.state;
  CHECK_EQ(map.lineages.at(2).delete_at_s, now_s + day_s);
  for (const VolumeId kept : {3, 4, 5})
    CHECK_EQ(map.lineages.at(kept).delete_at_s, old.lineages.at(kept).delete_at_s);
  CHECK_EQ(map.trash.at(6).due_ms, (now_s + day_s) * 1000);
  CHECK(says(*result, "deletions", "2 that were due"));
  CHECK_GT(map.buckets.at("b").version, 1000);
}

TEST_CASE("what disks do not keep comes from a saved state, and a host without it stays locked") {
  Founded world;
  world.done(map::CreateBucket{"policies"});
  world.done(map::PutTargetHost{.name = "nqn.x:a", .secret = "DHHC-1:first"});
  const map::Map nightly = world.map();
  world.done(map::PutTargetHost{.name = "nqn.x:b", .secret = "DHHC-1:second"});
  map::Map kept = world.map();
  kept.buckets.clear();
  for (auto& [name, row] : kept.host_secrets) row.secret.clear();
  io::SeededRandom random(1);
  lock_hosts(kept, random);

  const auto alone = rebuilt(all_of({disk_of(kept, 10)}));
  CHECK(says(*alone, "key-value", "no buckets"));
  CHECK(says(*alone, "secrets", "nqn.x:a, nqn.x:b are not on disks"));
  const auto result = rebuilt(all_of({disk_of(kept, 10), saved(nightly)}));
  const map::Map& map = *result->plan.evidence.state;
  CHECK(map.buckets.contains("policies"));
  CHECK(says(*result, "key-value", "/nightly"));
  CHECK(map.host_secrets.at("nqn.x:a").secret == "DHHC-1:first");
  CHECK(map::is_lost(map.host_secrets.at("nqn.x:b")));
  CHECK(map.host_secrets.at("nqn.x:b").secret != kept.host_secrets.at("nqn.x:a").secret);
  // From level 9 on a disk without buckets says that they were deleted.
  kept.cluster.feature_level = 9;
  CHECK(rebuilt(all_of({disk_of(kept, 10), saved(nightly)}))->plan.evidence.state->buckets.empty());
}

TEST_CASE("a rebuild from an old file, which all disks refuse, is undone by one with the disks") {
  Founded world;
  const map::Map first = *rebuild(saved(world.map()), {1, 98, 2500})->plan.evidence.state;
  world.done(state::test::create_volume("newer"));
  const auto second = rebuilt(all_of({saved(first), disk_of(world.map(), 10)}));
  if (!second.ok()) FAIL(second.error().message());
  const map::Map& map = *second->plan.evidence.state;
  CHECK(says(*second, "undone", "incarnation 2"));
  CHECK(map.find_volume("newer") != nullptr);
  CHECK(kinship(map, mark_of(world.map())) == map::Kinship::past);
  CHECK(kinship(map, mark_of(first)) == map::Kinship::foreign);
  CHECK(map.cluster.incarnation == 3);
  CHECK(map.cluster.volume_last > first.cluster.volume_last);
  for (const auto& [id, set] : map.sets) CHECK(set.epoch > first.sets.at(id).epoch);
}

TEST_CASE("a rebuild that other disks have served is not undone by a disk that it left out") {
  Founded world;
  map::Map first = *rebuild(saved(world.map()), {1, 98, 2500})->plan.evidence.state;
  for (auto& [id, row] : first.sets) row.acting = row.base = {20};
  world.done(state::test::create_volume("newer"));
  const Evidence late = disk_of(world.map(), 10, {{{1, 0}, 4, false, Version(4, 9)}});
  // Nothing shows whether the others have served.
  const auto unsure = rebuilt(all_of({saved(first), late}));
  REQUIRE(unsure.ok());
  CHECK(unsure->outdated.find("may have served") != std::string::npos);
  first.sets.at({1, 0}).activated = true;
  const auto sure = rebuilt(all_of({saved(first), late}));
  REQUIRE_FALSE(sure.ok());
  CHECK(sure.error().message().find("on disk 20: give that one") != std::string::npos);
}

TEST_CASE("an old copy on a disk that was left out does not replace an accepted loss") {
  Founded world;
  map::Map first = *rebuild(disk_of(world.map(), 10), {0, 98, 2500})->plan.evidence.state;
  for (auto& [id, row] : first.sets) row.acting = row.base = {10};
  const SetId set{1, 0};
  const uint32_t epoch = first.sets.at(set).epoch;
  first.losses[set] = {set, first.cluster.volume_last, 30, 2550, epoch};
  world.done(map::BeginEra{13, 2600});
  const auto second = rebuilt(all_of({disk_of(first, 10, {{set, epoch, false, Version()}}),
                                      disk_of(world.map(), 20, {{set, 4, false, Version(4, 9)}})}));
  REQUIRE(second.ok());
  CHECK(second->plan.evidence.state->sets.at(set).base == std::vector<DiskId>{10});
  CHECK(second->plan.evidence.state->losses.at(set).kept == 0);
}

TEST_CASE("an accepted loss holds in both halves of a set that was split after the state") {
  Founded world;
  world.done(map::RaiseFeatureLevel{9});
  map::Map first = *rebuild(disk_of(world.map(), 10), {0, 98, 2500})->plan.evidence.state;
  for (auto& [id, row] : first.sets) row.acting = row.base = {10};
  const SetId set{1, 0}, half{1, 16};
  const uint32_t epoch = first.sets.at(set).epoch;
  first.losses[set] = {set, first.cluster.volume_last, 30, 2550, epoch};
  world.done(map::BeginEra{13, 2600});
  const std::vector<SetFacts> split{{set, epoch + 1, false, Version(), 0, {16, 32}},
                                    {half, epoch + 1, false, Version(), 0, {16, 32}}};
  const auto second = rebuilt(all_of(
      {disk_of(first, 10, split), disk_of(world.map(), 20, {{set, 4, false, Version(4, 9)}})}));
  REQUIRE(second.ok());
  for (const SetId id : {set, half}) {
    CHECK(second->plan.evidence.state->sets.at(id).base == std::vector<DiskId>{10});
    CHECK(second->plan.evidence.state->losses.at(id).kept == 0);
  }
}

TEST_CASE("a loss that was accepted just before the rebuild stays as it is") {
  Founded world;
  map::Map state = world.map();
  const SetId set{1, 0};
  map::DiskSet& row = state.sets.at(set);
  row.epoch = 7;
  row.activated = false;
  row.acting = row.base = row.target = {10, 20};
  state.losses[set] = {set, state.cluster.volume_last, 30, 2550, row.epoch};
  SUBCASE("in its epoch") {}
  SUBCASE("in a later one") { ++row.epoch; }
  const std::vector<SetFacts> recovering{{set, 6, true, Version(4, 9)}};
  const auto result =
      rebuilt(all_of({disk_of(state, 10, recovering), disk_of(state, 20, recovering)}));
  REQUIRE(result.ok());
  // Copies from before that epoch drop what they have, and then serve.
  CHECK(result->plan.evidence.state->losses.at(set).epoch == 7);
  CHECK(result->plan.evidence.state->sets.at(set).base == std::vector<DiskId>{10, 20});
}

TEST_CASE("a disk that was left out does not split disk sets that hold stripes") {
  Founded world;
  world.done(map::RaiseFeatureLevel{9});
  const std::vector<DiskId> base = world.set(0).base;
  const map::Map first =
      *rebuild(disk_of(world.map(), base[0]), {0, 98, 2500})->plan.evidence.state;
  const auto again = [&](VolumeId noted) {
    const uint32_t epoch = first.sets.at({1, 0}).epoch;
    return rebuilt(
        all_of({disk_of(first, base[0], {{{1, 0}, epoch, false, Version(epoch, 1), noted}}),
                disk_of(world.map(), base[1], {{{1, 0}, 2, false, Version(2, 1), 0, {16, 32}}})}));
  };
  CHECK(again(0).ok());
  const auto refused = again(first.find_volume("web")->id);
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().message().find("Leave that disk out") != std::string::npos);
}

TEST_CASE("a second rebuild takes in a disk that the first left out, and one side of each set") {
  Founded world;
  map::Map first = *rebuild(disk_of(world.map(), 10), {0, 98, 2500})->plan.evidence.state;
  for (auto& [id, row] : first.sets) row.acting = row.base = {10};
  const uint32_t epoch = first.sets.at({1, 0}).epoch;
  world.done(map::BeginEra{13, 2600});
  const Evidence served = disk_of(first, 10,
                                  {{{1, 0}, epoch, false, Version(epoch, 1)},
                                   {{1, 1}, epoch, false, Version(3, 5)},
                                   {{1, 2}, epoch, false, Version(3, 5)}});
  const Evidence late = disk_of(world.map(), 20,
                                {{{1, 0}, 4, false, Version(4, 9)},
                                 {{1, 1}, 4, false, Version(4, 9)},
                                 {{1, 2}, 3, false, Version(3, 5)}});
  const auto second = rebuilt(all_of({served, late}));
  if (!second.ok()) FAIL(second.error().message());
  const map::Map& map = *second->plan.evidence.state;
  CHECK(says(*second, "taken in", "disk 20"));
  CHECK(second->outdated.empty());
  CHECK(kinship(map, mark_of(world.map())) == map::Kinship::past);
  CHECK(kinship(map, mark_of(first)) == map::Kinship::past);
  CHECK(kinship(map, mark_of(map)) == map::Kinship::past);
  // Written since: the late copy is dropped. Not written: its newer writes are kept. Equal: both.
  CHECK(map.sets.at({1, 0}).base == std::vector<DiskId>{10});
  CHECK(map.losses.at({1, 0}).epoch == 5);
  CHECK(map.sets.at({1, 1}).base == std::vector<DiskId>{20});
  CHECK(map.losses.at({1, 1}).kept == 20);
  CHECK(map.losses.at({1, 1}).epoch > epoch);
  CHECK_FALSE(map.losses.contains({1, 2}));
  CHECK_FALSE(map::has_losses(map, 1, map.find_volume("web")->id));
  // A disk that went further still is not taken in unseen, and the copies have to be compared.
  world.done(state::test::create_volume("further"));
  CHECK(kinship(map, mark_of(world.map())) != map::Kinship::past);
  const auto blind = rebuilt(all_of({disk_of(first, 30), late}));
  REQUIRE_FALSE(blind.ok());
  CHECK(blind.error().message().find("on disk 10: give that one") != std::string::npos);
}

TEST_CASE("sets that disks have split after the state are split in the rebuilt one") {
  Founded world;
  const map::Map of_level_8 = world.map();
  world.done(map::RaiseFeatureLevel{9});
  const std::vector<DiskId> base = world.set(1).base;
  const auto evidence_of = [&base](const map::Map& map) {
    // The first disk has gone on with the new set, and the others have missed the split.
    return all_of({disk_of(map, base[0], {{{1, 17}, 5, false, Version(5, 1), 0, {16, 32}}}),
                   disk_of(map, base[1], {{{1, 0}, 1, false, Version(1, 9)}}),
                   disk_of(map, base[2], {{{1, 1}, 1, false, Version(1, 9)}})});
  };
  const auto result = rebuilt(evidence_of(world.map()));
  if (!result.ok()) FAIL(result.error().message());
  const map::Map& map = *result->plan.evidence.state;
  CHECK(says(*result, "split", "18 disk sets"));
  CHECK(map.groups.at(1).first_set_count == 16);
  REQUIRE(map.sets.size() == 18);
  CHECK(map.sets.at({1, 17}).base == std::vector{base[0]});
  CHECK(map.sets.at({1, 1}).base == std::vector{base[2]});
  CHECK(map.sets.at({1, 16}).base == map.sets.at({1, 0}).base);
  const auto refused = rebuilt(evidence_of(of_level_8));
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().message().find("were split after the newest state") != std::string::npos);
}

TEST_CASE("a second rebuild does not drop a copy that equals the newest one") {
  Founded world;
  map::Map first = *rebuild(disk_of(world.map(), 10), {0, 98, 2500})->plan.evidence.state;
  for (auto& [id, row] : first.sets) row.acting = row.base = {10};
  const uint32_t epoch = first.sets.at({1, 0}).epoch;
  world.done(map::BeginEra{13, 2600});
  map::Map seen_by_third = world.map();
  const auto is_kept = [&](SetFacts third) {
    const auto second =
        rebuilt(all_of({disk_of(first, 10, {{{1, 0}, epoch, false, Version(3, 5)}}),
                        disk_of(world.map(), 20, {{{1, 0}, 4, false, Version(4, 9)}}),
                        disk_of(seen_by_third, 30, {third})}));
    REQUIRE(second.ok());
    const map::Loss& loss = second->plan.evidence.state->losses.at({1, 0});
    CHECK_FALSE(map::keeps_copy(loss, 10));
    CHECK(map::keeps_copy(loss, 20));
    return map::keeps_copy(loss, 30);
  };
  CHECK(is_kept({{1, 0}, 4, false, Version(4, 9)}));
  CHECK_FALSE(is_kept({{1, 0}, 4, false, Version(4, 8)}));
  CHECK_FALSE(is_kept({{1, 0}, 4, true, Version(4, 9)}));
  seen_by_third.eras.rbegin()->second.id += 1;
  CHECK_FALSE(is_kept({{1, 0}, 4, false, Version(4, 9)}));
}
