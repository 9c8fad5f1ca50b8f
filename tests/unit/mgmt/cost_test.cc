// Work for one machine reads only the rows of that machine. The map counts them: it packs all rows
// first, and each one that is read is unpacked afterwards (cluster/map/packable_table.h).
#include <fmt/format.h>

#include <random>

#include "backup/sites/home.h"
#include "backup/volumecare/coverage.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/standing.h"
#include "mgmt/planning/related_rows.h"
#include "token_bench.h"

namespace sp::mgmt::test::cost {
namespace {

constexpr char policies[] = "[policy:gold]\nevery = 1h\nlast = 2\n[template:*]\npolicy = gold\n";

template <class Work>
size_t rows_read(map::Map& map, const Work& work) {
  map.volumes.pack(SIZE_MAX);
  map.lineages.pack(SIZE_MAX);
  work();
  return map.volumes.unpacked().size() + map.lineages.unpacked().size();
}

// Machine N has the label vmid=N, the volumes vmNa and vmNb, and ten points. Number 1 is acme's.
struct Fleet : TokenBench {
  explicit Fleet(int machines) {
    acme = tenant("acme", ",'prefix':'','maxVolumes':9");
    agreed.done(map::CreateBucket{care::config_bucket});
    agreed.done(map::SetBucket{care::config_bucket, std::nullopt, {{care::config_key, policies}}});
    for (int number = 1; number <= machines; ++number) add_machine(std::to_string(number));
    for (int slot = 1; slot <= 10; ++slot) take_points(std::to_string(slot));
    member.row = agreed.map();
    api->follow_names({});
    (void)api->core().index();
    settle();
  }
  void add_machine(const std::string& number) {
    for (const char* const disk : {"a", "b"}) {
      map::CreateVolume create = state::test::create_volume("vm" + number + disk);
      create.tags = {{"vmid", number}};
      create.tenant = number == "1" ? "acme" : "";
      agreed.done(create);
    }
  }
  void take_points(const std::string& slot) {
    map::OpenCut open;
    for (const auto& [id, one] : agreed.map().volumes) {
      if (map::is_snapshot(agreed.map(), id)) continue;
      open.items.push_back({id,
                            one.name + "@vc-" + slot,
                            {{"vc-entity", "vmid:" + one.tags.at("vmid")},
                             {"vc-slot", slot},
                             {"vc-time", slot},
                             {"vc-of", "2"},
                             {"vc-name", one.name},
                             {"vc-volume", global_id(agreed.map(), id)}}});
    }
    agreed.done(open);
    agreed.done(map::CloseCut{agreed.map().cuts.begin()->first, true});
  }
  // It changes nothing, because the beacons refuse.
  size_t cost_of(const std::string& token, const std::string& line, const std::string& json) {
    member.changed = nullptr;
    member.refuse_next = Error(Code::refused, "the beacons refuse");
    return rows_read(member.row, [&] {
      const auto response = begin(token, line, json);
      REQUIRE(world.run_until([&] { return response->has_value(); }, std::chrono::seconds(1)));
      CHECK_MESSAGE(mentions(**response, line[0] == 'G' ? "\"data\"" : "the beacons refuse"),
                    (*response)->body);
    });
  }
  std::shared_ptr<std::optional<Response>> begin(const std::string& token, const std::string& line,
                                                 const std::string& json = "") {
    auto response = std::make_shared<std::optional<Response>>();
    api->handle(request_of(token, line, json), [response](Response given) { *response = given; });
    return response;
  }
  std::string names(const std::string& call, const std::string& json, const std::string& token) {
    const Value rows = done(token, "GET " + call, json);
    std::vector<std::string> all;
    for (const Value& row : rows.elements()) all.push_back(row["name"].text_or_empty());
    return fmt::format("{}", fmt::join(all, " "));
  }

  std::string acme;  // a token
};

TEST_CASE("a call about one machine reads no rows of the 124 others") {
  Fleet large(125);
  constexpr size_t own_rows = 2 * 22;  // with their lineages
  const std::string create = TokenBench::volume("new", ",'tags':{'vmid':'1'}");
  for (const auto& call : std::vector<std::pair<std::string, std::string>>{
           {"GET VolumesList", "{'relatedTo':'vm1a'}"},
           {"GET VolumesList", "{'tenant':'acme'}"},
           {"GET VolumesList", "{'tags':{'vmid':'1'}}"},
           {"GET SnapshotsList", "{'relatedTo':'vmid=1'}"},
           {"GET SnapshotsList", "{'machine':'vmid=1'}"},
           {"GET SnapshotsList", "{'tags':{'vc-entity':'vmid:1','vc-slot':'1'}}"},
           {"GET SpAttachmentsList", "{'relatedTo':'vmid=1'}"},
           {"GET VolumesGetStatusQuick", "{'name':'vm1a'}"},
           {"GET Volume/vm1a", ""},
           {"GET VolumeListSnapshots/vm1a", ""},
           {"GET SpVolumeOverview/vm1a", ""},
           {"GET SpCarePoints", "{'entity':'vmid=1'}"},
           {"GET SpTenantsList", ""},
           {"POST SnapshotDelete/vm1a@vc-1", ""},
           {"POST VolumeSnapshot/vm1a", "{'name':'new'}"},
           {"POST VolumeCreate", TokenBench::volume("new", ",'tags':{'nvm':'1','nloc':'0'}")}}) {
    CAPTURE(call.first);
    CAPTURE(call.second);
    CHECK_LE(large.cost_of(large.first, call.first, call.second), own_rows);
  }
  CHECK_LE(large.cost_of(large.acme, "POST VolumeCreate", create), own_rows);

  // In the beacons.
  map::CreateVolume of_tenant = state::test::create_volume("new");
  of_tenant.tenant = "acme";
  state::State& beacon = large.agreed.state();
  const auto apply = [&] {
    CHECK(beacon.apply(beacon.applied_index() + 1, of_tenant).status.ok());
  };
  CHECK_LE(rows_read(const_cast<map::Map&>(beacon.map()), apply), own_rows);

  // The summary of all machines lets other calls pass, and the next reader shares it.
  const auto summary = large.begin(large.first, "GET SpCare", "{'limit':1}");
  const auto one = large.begin(large.first, "GET Volume/vm1a");
  REQUIRE(large.world.run_until([&] { return one->has_value(); }, std::chrono::seconds(1)));
  CHECK_FALSE(summary->has_value());
  REQUIRE(large.world.run_until([&] { return summary->has_value(); }, std::chrono::seconds(1)));
  CHECK(mentions(**summary, R"("states":{"late":125},"total":125)"));
  CHECK_EQ(large.cost_of(large.first, "GET SpCare", ""), 0);
  large.world.run_for(std::chrono::seconds(2));
  CHECK_GT(large.cost_of(large.first, "GET SpCare", ""), 2750);
}

TEST_CASE("a list has the rows that fit all members of its filter, and that the caller sees") {
  Fleet fleet(2);
  const auto volumes = [&](const std::string& json) {
    return fleet.names("VolumesList", json, fleet.first);
  };
  CHECK_EQ(volumes("{'tenant':'acme'}"), "vm1a vm1b");
  CHECK_EQ(volumes("{'tenant':'','template':'t'}"), "vm2a vm2b");
  CHECK_EQ(volumes("{'template':'other'}"), "");
  CHECK_EQ(volumes("{'tags':{'vmid':''},'prefix':'vm2'}"), "vm2a vm2b");
  CHECK_EQ(volumes("{'tags':{'vmid':'1','other':''}}"), "");
  CHECK_EQ(volumes("{'machine':'vm2b'}"), "vm2a vm2b");
  CHECK_EQ(volumes("{'machine':'vmid=3'}"), "");
  CHECK_EQ(volumes("{'machine':'vmid=2','name':'vm1a'}"), "");
  CHECK_EQ(fleet.names("SnapshotsList", "{'takenOf':'vm2b','tags':{'vc-slot':'3'}}", fleet.first),
           "vm2b@vc-3");
  CHECK_EQ(fleet.names("VolumesList", "{'relatedTo':'vmid=2'}", fleet.acme), "");
  CHECK_EQ(fleet.names("VolumesList", "{'tenant':''}", fleet.acme), "");

  fleet.agreed.done(map::UpdateVolume{.volume = fleet.row("vm2a").id, .tags = {{"vmid", "1"}}});
  fleet.member.row = fleet.agreed.map();
  CHECK_EQ(fleet.outcome(fleet.first, "GET VolumesList", "{'machine':'vmid=1'}"), "invalidParam");
  CHECK_EQ(volumes("{'machine':'vmid=1+tenant=acme'}"), "vm1a vm1b");
}

// Names, labels and ids come from so few values that they are given again and again.
map::Command draw_volume_command(const map::Map& map, std::mt19937& random) {
  const auto number = [&](uint32_t end) { return std::to_string(random() % end); };
  const std::string tenant = random() % 2 == 0 ? "" : "t" + number(2), name = "v" + number(30);
  const std::map<std::string, std::string> tags{
      {std::array{"vmid", "nvm", "osvm", "other"}[random() % 4], number(6)}};
  if (map.volumes.empty() || random() % 5 == 0)
    return map::CreateVolume{
        .name = name, .size_bytes = 4096, .template_name = "t", .tags = tags, .tenant = tenant};
  if (!map.cuts.empty() && random() % 2 == 0)
    return map::CloseCut{map.cuts.begin()->first, random() % 8 != 0};
  const map::Volume& row =
      std::next(map.volumes.begin(), static_cast<ptrdiff_t>(random() % map.volumes.size()))->second;
  switch (random() % 16) {
    case 0: return map::UpdateVolume{.volume = row.id, .rename = name};
    case 1: return map::UpdateVolume{.volume = row.id, .tags = tags};
    case 2: return map::UpdateVolume{.volume = row.id, .size_bytes = row.size_bytes + 4096};
    case 3: return map::SetVolumeTenant{row.id, tenant};
    case 4: return map::TrashVolume{row.id, 1, 2};
    case 5: return map::RestoreVolume{row.id, ""};
    case 6: return map::DeleteVolume{row.id};
    case 7: return map::FreezeVolume{row.id};
    case 8: return map::OpenCut{{{row.id, name + "@vc-1"}}};
    case 9: {
      const auto tags = care::volume_tags_of(sites::row_of(map, row));
      return map::CloneVolume{.snapshot = row.id, .name = name, .tags = {tags.begin(), tags.end()}};
    }
    default: break;
  }
  const care::Estate estate = sites::own_estate(map, {}, UINT32_MAX);
  if (estate.entities.empty()) return map::DeleteVolume{row.id};
  const auto entity =
      std::next(estate.entities.begin(), static_cast<ptrdiff_t>(random() % estate.entities.size()));
  map::OpenCut open;
  for (const care::Take::Item& item :
       care::take_of(estate, entity->second, "1", static_cast<int64_t>(map.index)).items)
    open.items.push_back({parse_global_id("~" + item.volume_id)->serial,
                          item.name,
                          {item.tags.begin(), item.tags.end()}});
  return open;
}

// What sp-vcctl would tell of it, and the name that its next point would get.
std::string told_of(const care::Estate& estate, const std::string& called) {
  const auto entity = care::find_entity(estate, called);
  if (!entity.ok()) return entity.error().message();
  const care::Standing standing = care::standings_of(estate, {}, *entity).at(*entity);
  std::string text = fmt::format("{} {} {}", *entity, standing.state, standing.problem);
  for (const care::KeptPoint& kept : standing.points)
    text += fmt::format(" {}:{}:{}", kept.point->serial, kept.point->earlier, why_text(kept.why));
  const auto latest = care::find_point(estate, *entity, "latest", called);
  text += latest.ok() ? std::to_string((*latest)->serial) : latest.error().message();
  for (const care::Problem& split : care::splits_of(estate))
    if (split.entity == *entity) text += split.text;
  return standing.alive ? text + care::take_of(estate, *standing.alive, "1", 0).slot : text;
}

void check_related_rows(const map::Map& map, const VolumeIndex& index) {
  const care::Config config = care::parse_config(policies, "config").value();
  RelatedRows all(map, index, config);
  for (const auto& [id, row] : map.volumes) all.add(id);
  const care::Estate whole = all.estate();
  std::set<std::string> texts;
  for (const auto& [id, row] : map.volumes) texts.insert({row.name, "~" + global_id(map, id)});
  for (const auto& [name, entity] : whole.entities) texts.insert({name, entity.identity.label});
  for (const auto& [id, series] : whole.points)
    texts.insert({id.entity, care::volume_name_of(series[0].snapshots[0])});
  for (const std::string& text : texts) {
    RelatedRows related(map, index, config);
    related.add_called(text);
    REQUIRE_EQ(told_of(related.estate(), text), told_of(whole, text));
  }
}

TEST_CASE("the indexes and sums give what a search of all rows gives") {
  size_t over_quota = 0;
  for (uint32_t seed = 0; seed < 6; ++seed) {
    CAPTURE(seed);
    std::mt19937 random(seed);
    auto state = std::move(state::State::open("")).value();
    std::vector<map::Command> commands = state::test::founding(3, 4);
    commands.emplace_back(map::RaiseFeatureLevel{feature_level_least});
    commands.emplace_back(map::PutTenant{{.name = "t0", .volumes_max = 3, .snapshots_max = 1}});
    commands.emplace_back(map::PutTenant{{.name = "t1", .bytes_max = 16384}});
    for (const map::Command& command : commands)
      REQUIRE(state->apply(state->applied_index() + 1, command).status.ok());
    const map::Map& map = state->map();
    VolumeIndex index(map);
    for (uint32_t step = 1; step <= 120; ++step) {
      const map::Command command = draw_volume_command(map, random);
      map::Map searched = map;
      const Status expected = apply_really(searched, command);
      const state::Applied applied = state->apply(map.index + 1, command);
      REQUIRE_EQ(applied.status.ok(), expected.ok());
      over_quota += !expected.ok() && expected.error().code() == Code::no_space;
      index.follow(map, applied.changes);
      for (const char* const tenant : {"t0", "t1"}) {
        const map::TenantUsage sum = index.tenants().of(map, tenant),
                               counted = map::usage_of_tenant(map, tenant);
        REQUIRE((std::tie(sum.bytes, sum.volumes, sum.snapshots) ==
                 std::tie(counted.bytes, counted.volumes, counted.snapshots)));
      }
      if (step % 60 != 0) continue;
      REQUIRE((index == VolumeIndex(map)));
      REQUIRE(state->restore(state->snapshot()).ok());
      check_related_rows(map, index);
    }
  }
  CHECK_GT(over_quota, 0);
}

}  // namespace
}  // namespace sp::mgmt::test::cost
