// Definitions of machines: their volumes, their place in points, and the text for restored disks.
#include "backup/volumecare/definition.h"

#include <fmt/format.h>

#include <random>

#include "backup/volumecare/defining.h"
#include "backup/volumecare/forecast.h"
#include "backup/volumecare/lookup.h"
#include "model/care/shelf.h"

namespace sp::care {
namespace {

std::string defining_policy(const std::string& keys = "definition = h") {
  return "[policy:p]\nevery = 1h\nlast = 2\nafter-delete = 1d\n" + keys +
         "\n[template:*]\npolicy = p";
}

// The machine vmid=1 of a tenant, with two disks and a definition.
struct DefinedShelf : Shelf {
  DefinedShelf() : Shelf(defining_policy()) {
    for (const char* const name : {"root", "data"}) {
      add_volume(name, {{"vmid", "1"}, {"virt", "pve"}});
      volumes.back().tenant = {"acme", 1};
    }
    add_volume("", {{tag::defines, "c.b.1"}, {tag::machine, "vmid:1"}});
    volumes.back().size_bytes = definition_volume_bytes;
  }
  Point newest() const { return estate().series("vmid=1")->front(); }
};

TEST_CASE_FIXTURE(DefinedShelf, "a definition is part of each point, and is no disk") {
  run(epoch);
  const Estate now = estate();
  REQUIRE(now.entities.size() == 1);
  CHECK(now.entities.at("vmid=1").volumes.size() == 2);
  const Point& point = now.series("vmid=1")->front();
  CHECK(point.of == 3);
  CHECK(point.snapshots.size() == 3);
  CHECK(point.disks().size() == 2);
  REQUIRE(point.definition() != nullptr);
  CHECK(point.definition()->tag(tag::policy) == "p");
  CHECK(point.definition()->tag("vmid") == "1");
  CHECK(point.definition()->tag("virt") == "");
  CHECK(owner_of(*point.definition()).name == "acme");
  // The shelf gives the snapshots of the disks no tenant, so the owners differ.
  CHECK_FALSE(has_several_machines(point));
  CHECK(find_part(now, "vmid=1", point, "vmid=1").value().snapshots.size() == 2);
}

TEST_CASE_FIXTURE(DefinedShelf, "points with a definition rotate, and end with their machine") {
  for (int64_t n = 0; n < 5; ++n) run(epoch + n * hour);
  CHECK(snapshots.size() == 6);
  volumes.erase(volumes.begin(), volumes.begin() + 2);
  CHECK(estate().entities.empty());
  CHECK(estate().spare_definitions.size() == 1);
  run(epoch + 6 * hour);
  run(epoch + 2 * day);
  CHECK(snapshots.empty());
}

TEST_CASE_FIXTURE(DefinedShelf, "a definition leaves when it may be wrong or less protected") {
  bool stays = false;
  SUBCASE("its disk joins another machine") { volumes[0].tags["vmid"] = "2"; }
  SUBCASE("its disk moves to another template") { volumes[0].template_name = "encrypted"; }
  SUBCASE("it was never written") { volumes[2].tags.erase(tag::machine); }
  SUBCASE("the policy has no hook") { configure(defining_policy("")); }
  SUBCASE("the machine is only misconfigured") {
    volumes[0].tags[tag::policy] = "other";
    stays = true;
  }
  const Estate now = estate();
  CHECK(now.spare_definitions.empty() == stays);
  for (const auto& [name, entity] : now.entities) CHECK(entity.definition.has_value() == stays);
}

TEST_CASE_FIXTURE(DefinedShelf, "a tag does not turn a disk into a definition") {
  volumes[1].tags[tag::defines] = "c.b.1";
  CHECK(estate().entities.at("vmid=1").volumes.size() == 2);
  CHECK(estate().spare_definitions.empty());
}

TEST_CASE_FIXTURE(DefinedShelf, "a machine inherits a definition only from its own points") {
  run(epoch);
  const auto inherits = [this](const char* entity) {
    const Estate now = estate();
    return last_definition_of(now, now.entities.at(entity)) != nullptr;
  };
  CHECK(inherits("vmid=1"));
  volumes[1].tags["vmid"] = "2";
  CHECK_FALSE(inherits("vmid=2"));
  for (Row& snapshot : snapshots) snapshot.tags[tag::from] = "far";
  CHECK_FALSE(inherits("vmid=1"));
  volumes.clear();
  add_volume("root", volume_tags_of(snapshots[0]));
  CHECK(inherits("vmid=1"));
}

TEST_CASE_FIXTURE(DefinedShelf, "the forecast counts a definition before it exists") {
  const uint64_t rows = demands_of(estate(), 0)[0].needed;
  volumes.pop_back();
  CHECK(demands_of(estate(), 0)[0].needed == rows);
}

TEST_CASE_FIXTURE(DefinedShelf, "a restored definition names the new disks, and keeps the rest") {
  run(epoch);
  const Point point = newest();
  // A new cluster has given the ids the other way round.
  Row root{.name = "new-root", .global_id = "c.b.2"}, data{.name = "~c.b.1", .global_id = "c.b.1"};
  std::vector<std::string> warnings;
  const auto restored = [&](const std::string& text) {
    const FindRestored find = [&](const Row& snapshot) -> Result<Row> {
      return volume_name_of(snapshot) == "root" ? root : data;
    };
    const api::Definition stored = definition_of(estate().entities.at("vmid=1"), text, epoch);
    const RestoredDefinition outcome = restored_definition(stored, point, find).value();
    warnings = outcome.warnings;
    return outcome.text;
  };
  CHECK(restored("<source dev='/dev/storpool-byid/c.b.1'/><serial>c.b.1</serial>\n"
                 "<source path=\"/run/storpool/vhost-byid/c.b.2\"/>") ==
        "<source dev='/dev/storpool-byid/c.b.2'/><serial>c.b.1</serial>\n"
        "<source path=\"/run/storpool/vhost-byid/c.b.1\"/>");
  CHECK(warnings.empty());
  CHECK(restored("scsi0: a:vm-1-disk-0-sp-c.b.1.raw,size=1G\nscsi1: a:vm-1-disk-1-sp-c.b.2.raw") ==
        "scsi0: a:vm-1-disk-0-sp-c.b.2.raw,size=1G\nscsi1: a:vm-1-disk-1-sp-c.b.1.raw");
  CHECK(restored("/dev/storpool/root /run/storpool/vhost/data\n") ==
        "/dev/storpool/new-root /run/storpool/vhost-byid/c.b.1\n");
  const std::string others = "name: root\n/dev/storpool/root2 /dev/storpool-byid/c.b.11 $(id) `id`";
  CHECK(restored(others) == others);
  CHECK(warnings.size() == 2);
}

TEST_CASE("the content of a definition gives its text back, or is refused") {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp)
  const std::vector<std::string> pieces{"a", "\"", "\\", "\n", "\t", "\xc3\xa4", "$(", "</a>"};
  for (int round = 0; round < 300; ++round) {
    api::Definition definition{"x", epoch, {{"c.b.1", 5, "c.b.2", "root"}}};
    for (size_t n = random() % 5000; n > 0; --n)
      definition.text += pieces[random() % pieces.size()];
    std::string content = definition_content(definition).value();
    CHECK(content.size() % limits::block_bytes == 0);
    CHECK(definition_in(content + "the end of an older one").value().text == definition.text);
    content[random() % content.size()] = static_cast<char>(random());
    if (const auto read = definition_in(content); read.ok())
      CHECK(check_definition_text(read->text).ok());
  }
  CHECK(definition_content({std::string(definition_text_bytes_max, '"')}).ok());
  for (const std::string& text :
       {std::string(), std::string("a\0b", 3), std::string("\x1b[2J"), std::string("\xff"),
        std::string(definition_text_bytes_max + 1, 'a')})
    CHECK_FALSE(definition_content({text}).ok());
  CHECK_FALSE(definition_in(std::string(4096, '\0')).ok());
}

// A hook takes a second, or hangs until its timeout. Each call of the API times out.
class StuckDefinitions final : public api::AsyncClient, public keeper::Process {
 public:
  keeper::Undefined renew(size_t machines, bool hangs) {
    Shelf shelf(defining_policy());
    for (size_t n = 0; n < machines; ++n)
      shelf.add_volume(fmt::format("v{}", n), {{"vmid", std::to_string(n)}});
    Estate estate = shelf.estate();
    const keeper::Session session{*this, []() -> Task<Status> { return Status(); }, nullptr};
    const keeper::Inquire inquire = [&](const std::string&, const Entity&) {
      return Result<std::unique_ptr<keeper::Inquiry>>(
          std::unique_ptr<keeper::Inquiry>(std::make_unique<Modelled>(*this, hangs)));
    };
    auto undefined =
        keeper::renew_definitions(session, *this, inquire, estate, due_entities(estate, epoch));
    for (const auto& [name, entity] : estate.entities) CHECK_FALSE(entity.definition.has_value());
    return undefined.take().value();
  }

  Task<Result<api::Value>> send(api::EncodedCall) override {
    elapsed += std::chrono::seconds(20);
    return Result<api::Value>(Error(Code::timed_out, "no answer"));
  }
  Task<> pause(io::Duration length) override {
    elapsed += length;
    return Nothing();
  }
  std::string self() const override { return "test"; }
  bool has_ended(const std::string&) const override { return false; }
  io::Instant now() const override { return {elapsed.count()}; }
  int64_t wall_ms() const override { return 0; }

  io::Duration elapsed{};

 private:
  class Modelled final : public keeper::Inquiry {
   public:
    Modelled(StuckDefinitions& bench, bool hangs)
        : bench_(bench),
          end_(bench.elapsed + std::chrono::seconds(hangs ? 30 : 1)),
          hangs_(hangs) {}
    std::optional<Result<std::string>> poll() override {
      if (bench_.elapsed < end_) return std::nullopt;
      return hangs_ ? Result<std::string>(Error(Code::timed_out, "hangs"))
                    : Result<std::string>(std::string("text"));
    }

   private:
    StuckDefinitions& bench_;
    const io::Duration end_;
    const bool hangs_;
  };
};

TEST_CASE("hooks or disks that hang for all definitions delay the points by two minutes at most") {
  for (const bool hook_hangs : {true, false}) {
    StuckDefinitions bench;
    CHECK(bench.renew(1000, hook_hangs).size() == 1000);
    CHECK((bench.elapsed < std::chrono::minutes(2)));
  }
}

}  // namespace
}  // namespace sp::care
