// Law 2: space depends on the content, and not on its history.
#include <fmt/format.h>

#include "sim/laws/histories.h"

namespace sp::sim::laws {

namespace {

constexpr uint32_t filling_blocks = 32;                  // of one write
constexpr auto space_settles = std::chrono::seconds(4);  // sweeps, coding, reports, the trash
constexpr auto space_patience = std::chrono::seconds(60);
constexpr uint32_t quarter = Author::blocks / 4;

// On disks as small as these, incoming work stops at 85 % and growth at 87 %.
ClusterSetup space_setup() {
  ClusterSetup setup = plain_setup();
  setup.storage_nodes = 4;
  setup.management = 2;
  setup.disk_slots = 4000;
  setup.keep_deleted = std::chrono::hours(1);
  return setup;
}

bool lacks_space(const Status& status) {
  return !status.ok() && status.error().code() == Code::no_space;
}

Status named(const std::string& what, Status status) {
  return status.ok() ? status : std::move(status).error().with(what);
}

int64_t blocks_in(const api::Value& bytes) { return bytes.integer_or_zero() / limits::block_bytes; }

Result<int64_t> blocks_on_disks(Case& one) {
  SP_TRY(const api::Value disks, one.get("DisksList"));
  int64_t blocks = 0;
  for (const auto& [id, disk] : disks.members()) blocks += blocks_in(disk["objectsOnDiskSize"]);
  return blocks;
}

Status await_at_most(Case& one, int64_t blocks) {
  int64_t last = 0;
  const auto is_reached = [&] {
    const Result<int64_t> now = blocks_on_disks(one);
    return now.ok() && (last = *now) <= blocks;
  };
  if (one.await("", is_reached, space_patience).ok()) return {};
  return broken(fmt::format("the disks hold {} blocks too many", last - blocks));
}

Result<size_t> entries_of_trash(Case& one) {
  SP_TRY(const api::Value trash, one.get("SpVolumesDeleted"));
  return trash.elements().size();
}

// A volume that grows evenly on all disk sets.
class Filler {
 public:
  Filler(Author& author, uint8_t number)
      : author_(author), visitor_(author.one.cluster, number, author.one.advance()) {}

  Status begin(const std::string& volume, const std::string& template_name, client::Writer writer) {
    SP_CHECK(author_.create(volume, template_name));
    return visitor_.attach(volume, map::Rights::read_write, writer);
  }
  // These yield how many blocks were taken.
  Result<int64_t> grow_evenly(int64_t blocks_max = INT64_MAX) {
    for (int64_t taken = 0;; taken += filling_blocks) {
      if (taken + filling_blocks > blocks_max) return taken;
      SP_TRY(const bool fits, grow(turn_++ % Author::objects, filling_blocks));
      if (!fits) return taken;
    }
  }
  Result<int64_t> take_all() {
    int64_t taken = 0;
    for (const uint32_t count : {filling_blocks, 4U, 1U}) {
      for (uint32_t refused = 0; refused < Author::objects;) {
        SP_TRY(const bool fits, grow(turn_++ % Author::objects, count));
        taken += fits ? count : 0;
        refused = fits ? 0 : refused + 1;
      }
    }
    return taken;
  }

 private:
  Result<bool> grow(uint32_t object, uint32_t count) {
    if (ends_[object] + count > limits::blocks_per_object) return false;
    const Status written = visitor_.write(Author::block_at(object, ends_[object]), 1, count);
    if (lacks_space(written)) return false;
    SP_CHECK(written);
    ends_[object] += count;
    return true;
  }

  Author& author_;
  Visitor visitor_;
  std::array<uint32_t, Author::objects> ends_{};
  uint32_t turn_ = 0;
};

// What the check in advance refuses does not fit, and an import leaves the trash alone.
Status import_too_much(Author& author) {
  Case& one = author.one;
  Filler import(author, 1);
  SP_CHECK(import.begin("import", "work", client::Writer::incoming));
  SP_TRY(const size_t trash, entries_of_trash(one));
  SP_TRY(const api::Value space, one.get("SpIncomingSpace/import"));
  SP_TRY(const int64_t taken, import.grow_evenly());
  if (taken > blocks_in(space["free"]) + int64_t{Author::objects} * filling_blocks)
    return broken(fmt::format("{} blocks fit, and the check refuses more than {}", taken,
                              blocks_in(space["free"])));
  SP_CHECK(import.take_all());
  if (trash == 0) return {};
  SP_CHECK(one.wait(space_settles));
  SP_TRY(const size_t trash_left, entries_of_trash(one));
  return trash_left == trash ? Status() : broken("an import has emptied the trash");
}

// Until the cluster has nothing left that it could free by itself.
Status fill_disks(Author& author) {
  Case& one = author.one;
  SP_CHECK(one.wait(space_settles));
  SP_CHECK(import_too_much(author));
  Filler hog(author, 2);
  SP_CHECK(hog.begin("hog", "work", client::Writer::host));
  SP_TRY(int64_t taken, hog.take_all());
  if (taken < 2 * filling_blocks)
    return broken(fmt::format("an import has left only {} blocks to the running volumes", taken));
  const auto is_emptied = [&one] {
    const Result<size_t> entries = entries_of_trash(one);
    return entries.ok() && *entries == 0;
  };
  SP_CHECK(one.await("the trash stays on full disks", is_emptied, space_patience));
  while (taken > 0) {
    SP_CHECK(one.wait(space_settles));
    SP_TRY(taken, hog.take_all());
  }
  return {};
}

struct Storing {
  const char* name;
  bool is_coded;
  // What must return of so many blocks that nobody can read any more. A stripe of 2+2 takes twice
  // its data, and half of that is enough.
  int64_t freed_of(int64_t blocks) const { return is_coded ? blocks : 3 * blocks; }
};
constexpr Storing storings[] = {{"copies", false}, {"coding", true}};

Status await_coded(Case& one) {
  const auto is_coded = [&one] {
    const Result<api::Value> templates = one.get("VolumeTemplatesStatus");
    return templates.ok() && std::ranges::any_of(templates->elements(), [](const api::Value& row) {
             return row["erasure"]["codedPercent"].integer_or_zero() >= 70;
           });
  };
  return one.await("the volume is not coded", is_coded, space_patience);
}

Status overwrites_go_on(Author& author, const Storing&) {
  SP_CHECK(fill_disks(author));
  SP_TRY(const int64_t before, blocks_on_disks(author.one));
  // Each size has objects of its own, and more blocks than the reserve for single ones.
  constexpr uint32_t counts[Author::objects] = {2, 16, 1, 1, 1, 1, 2, 16};
  for (uint32_t object = 0; object < Author::objects; ++object) {
    const uint32_t count = counts[object];
    for (uint32_t block = 0; block < Author::blocks; block += count)
      SP_CHECK(named(fmt::format("an overwrite of {} blocks", count),
                     author.write(Author::block_at(object, block), count)));
  }
  SP_CHECK(author.one.wait(space_settles));
  return await_at_most(author.one, before);
}

Status discard_frees(Author& author, const Storing& storing) {
  SP_CHECK(fill_disks(author));
  SP_TRY(const int64_t before, blocks_on_disks(author.one));
  SP_CHECK(named("a discard", author.discard_each(quarter)));
  const int64_t records = storing.freed_of(Author::objects);  // of what is hidden below
  return await_at_most(author.one, before - storing.freed_of(Author::objects * quarter) + records);
}

// Before that, the snapshot holds its blocks: only the heartbeats of hosts go on over them.
Status deletion_frees(Author& author, const Storing& storing) {
  Case& one = author.one;
  SP_CHECK(author.snapshot("db", "kept"));
  SP_CHECK(author.write_each(quarter));
  SP_CHECK(fill_disks(author));
  if (!lacks_space(author.write(Author::block_at(1, quarter), 16)))
    return broken("a write over a snapshot is taken on full disks");
  for (uint32_t beat = 0; beat < 20; ++beat)
    SP_CHECK(named("a heartbeat", author.write(quarter + beat % 4, 1)));
  SP_CHECK(one.wait(space_settles));
  SP_TRY(const api::Value snapshots, one.get("SnapshotsSpace"));
  const int64_t promised = blocks_in(snapshots.elements().at(0)["spaceUsed"]);
  if (promised < Author::objects * quarter)
    return broken(fmt::format("the deletion is said to free only {} blocks", promised));
  SP_TRY(const int64_t before, blocks_on_disks(one));
  SP_CHECK(author.purge_snapshot("kept"));
  return await_at_most(one, before - storing.freed_of(promised));
}

struct Demand {
  const char* name;
  Status (*check)(Author& author, const Storing& storing);
};
constexpr Demand demands[] = {{"overwrites go on", overwrites_go_on},
                              {"a discard frees", discard_frees},
                              {"a deletion frees", deletion_frees}};

// `places`: further members of the template.
Status begin_template(Author& author, const std::string& places = "") {
  author.one.cluster.stop_work();
  return author.call(
      "VolumeTemplateCreate",
      fmt::format(R"({{"name":"law","placeAll":"all","replication":3,"diskSets":{}{}}})",
                  Author::objects, places));
}

Status live_and_check(Case& one, const History& history, const Storing& storing,
                      const Demand& demand) {
  Author author(one);
  SP_CHECK(begin_template(author));
  if (storing.is_coded)
    SP_CHECK(author.call("SpTemplateErasure/law", R"({"scheme":"2+2","afterMs":1000})"));
  SP_CHECK(history.live(author));
  if (storing.is_coded) SP_CHECK(await_coded(one));
  SP_CHECK(demand.check(author, storing));
  return author.verify();
}

// Disk 4 is the first to become full.
struct Burden {
  const char* name;
  const char* places;  // of the template "law"
  const char* filled;  // the template that holds data already
};
constexpr Burden burdens[] = {{"a home", R"(,"placeTail":"last")", "law"},
                              {"a disk of two templates", "", "pair"}};

Status burden_last_disk(Author& author, const Burden& burden) {
  SP_CHECK(author.call("PlacementGroupUpdate/last", R"({"addDisks":[4]})"));
  SP_CHECK(author.call("VolumeTemplateCreate",
                       R"({"name":"pair","placeAll":"all","placeTail":"last","replication":2,)"
                       R"("minCopies":1,"diskSets":8})"));
  SP_CHECK(begin_template(author, burden.places));
  Filler data(author, 3);
  SP_CHECK(data.begin("data", burden.filled, client::Writer::host));
  SP_CHECK(data.grow_evenly(1536));
  return author.one.wait(space_settles);
}

// The check in advance is for disks of a real size, so four fifths of what it admits must fit.
Status import_beside_lost_disk(Case& one, const Burden& burden) {
  Author author(one);
  SP_CHECK(burden_last_disk(author, burden));
  Filler import(author, 1), other(author, 2);
  SP_CHECK(import.begin("import", "law", client::Writer::incoming));
  SP_CHECK(other.begin("other", "work", client::Writer::host));
  SP_TRY(const api::Value with_all, one.get("SpIncomingSpace/import"));
  one.cluster.end_node(one.cluster.node(4), Cluster::Death::power);
  SP_CHECK(one.wait(space_settles));
  SP_TRY(const api::Value without, one.get("SpIncomingSpace/import"));
  const int64_t admitted = blocks_in(without["free"]), before = blocks_in(with_all["free"]);
  SP_CHECK(import.grow_evenly(admitted / 5 * 4));
  one.cluster.start_node(one.cluster.node(4));
  SP_CHECK(one.wait(space_settles));
  SP_CHECK(one.await_ok(space_patience));
  SP_TRY(const int64_t grown, other.grow_evenly());
  if (grown < 2 * filling_blocks) return broken("the import has stopped another volume");
  if (admitted < before / 20 * 19)
    return broken(
        fmt::format("{} blocks fit, and the check refuses more than {}", before, admitted));
  return {};
}

Status clone_keeps_its_blocks(Case& one) {
  Author author(one);
  SP_CHECK(begin_template(author));
  SP_CHECK(author.begin("db"));
  SP_CHECK(author.snapshot("db", "image"));
  SP_CHECK(author.clone("image", "twin"));
  SP_CHECK(author.purge_snapshot("image"));
  SP_CHECK(fill_disks(author));
  if (!lacks_space(author.write(0, 2))) return broken("a write over a clone's data is taken");
  SP_CHECK(author.open("twin"));
  return author.verify();
}

}  // namespace

TEST_CASE("law 2: space depends on the content, and not on its history") {
  for (const History& history : histories())
    for (const Storing& storing : storings)
      for (const Demand& demand : demands)
        judge(fmt::format("space: {}, {}, {}", history.name, storing.name, demand.name),
              space_setup(),
              [&](Case& one) { return live_and_check(one, history, storing, demand); });
  judge("space: a clone keeps its blocks", space_setup(), clone_keeps_its_blocks);
}

TEST_CASE("law 2: the check in advance counts a disk that is down") {
  for (const Burden& burden : burdens)
    judge(fmt::format("space: {} is down", burden.name), space_setup(),
          [&](Case& one) { return import_beside_lost_disk(one, burden); });
}

}  // namespace sp::sim::laws
