#include "sim/laws/stage.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::sim::laws {

namespace {

constexpr uint32_t stage_blocks_written = 4;  // at the start of each object
constexpr auto stage_look_interval = std::chrono::milliseconds(200);
constexpr auto stage_patience = std::chrono::seconds(30);

// Which template a snapshot or a deleted volume has got during a move is a matter of chance.
std::string stage_row_text(const Picture::Row& row) {
  if (row.place == Picture::Place::gone) return "";
  const bool is_listed = row.place == Picture::Place::listed;
  return fmt::format("[{} {}{}{}, {} objects, stamps {} {}]",
                     row.is_snapshot ? "snapshot" : "volume", row.name,
                     is_listed ? "" : " in the trash",
                     is_listed && !row.is_snapshot ? " in " + row.template_name : "", row.objects,
                     row.head, row.tail);
}

Result<api::Value::Array> rows_of_calls(Case& one, std::initializer_list<const char*> calls) {
  api::Value::Array rows;
  for (const char* const call : calls) {
    SP_TRY(const api::Value list, one.get(call));
    rows.insert(rows.end(), list.elements().begin(), list.elements().end());
  }
  return rows;
}

std::string path_of_row(const api::Value& row) { return "~" + row["globalId"].text_or_empty(); }

}  // namespace

std::string Picture::text() const {
  std::multiset<std::string> rows{stage_row_text(old)};
  for (const Row& row : others) rows.insert(stage_row_text(row));
  const bool is_gone = volume.place == Place::gone;
  return fmt::format("{} iops {}/{}, tenant '{}', writer '{}', reader '{}'{}; {} of {} copies; {}",
                     stage_row_text(volume), is_gone ? 0 : iops, is_gone ? 0 : write_iops,
                     is_gone ? "" : tenant, writer, reader, is_exported ? ", exported" : "",
                     min_copies, copies, fmt::join(rows, ""));
}

ClusterSetup Stage::setup() {
  ClusterSetup setup = plain_setup();
  setup.volumes = 0;
  setup.management = 2;
  setup.sets = 2;
  setup.disk_log_pages = 128;
  setup.keep_deleted = std::chrono::hours(1);
  return setup;
}

Status Stage::fill(const std::string& name, uint64_t objects, uint64_t stamp) {
  SP_CHECK(visitor_->attach(name, map::Rights::read_write));
  for (uint64_t object = 0; object < objects; ++object)
    SP_CHECK(visitor_->write(object * limits::blocks_per_object, stamp, stage_blocks_written));
  return visitor_->detach();
}

Status Stage::build() {
  visitor_.emplace(one.cluster, 0, one.advance());
  SP_CHECK(one.post("VolumeTemplateCreate",
                    R"({"name":"far","placeAll":"all","replication":3,"diskSets":2})"));
  SP_CHECK(one.post("SpTenantCreate", R"({"name":"acme","iops":800})"));
  SP_CHECK(one.post("VolumeCreate", R"({"name":"alien","template":"work","size":4194304})"));
  SP_CHECK(fill("alien", 1, 3));
  SP_CHECK(one.post("VolumeFreeze/alien"));
  SP_CHECK(one.post("VolumeCreate", R"({"name":"v","template":"work","size":8388608})"));
  SP_CHECK(fill("v", 2, 1));
  SP_CHECK(one.post("VolumeSnapshot/v", R"({"name":"old"})"));
  SP_CHECK(fill("v", 2, 2));
  SP_TRY(const api::Value list, one.get("Volume/v"));
  global_id_ = list.elements()[0]["globalId"].text_or_empty();
  volume = static_cast<VolumeId>(list.elements()[0]["visibleVolumeId"].integer_or_zero());
  return {};
}

Status Stage::start_targets() {
  targets_.emplace(one.cluster, TargetServices::Options{{map::Protocol::iscsi}});
  const std::string wrong = targets_->set_up();
  return wrong.empty() ? Status() : broken(wrong);
}

Holder& Stage::add_holder(const std::string& name, map::Rights rights) {
  return holders_.emplace_back(one.cluster, static_cast<uint8_t>(holders_.size()), name, rights);
}

Holder* Stage::holder(map::Rights rights) {
  const auto found = std::ranges::find_if(holders_, [rights](const Holder& some) {
    return some.holds() && !some.is_leaving() && some.rights == rights;
  });
  return found == holders_.end() ? nullptr : &*found;
}

std::string Stage::with_id(std::string text) const {
  if (const size_t at = text.find('%'); at != std::string::npos) text.replace(at, 1, global_id_);
  return text;
}

Status Stage::eventually(const std::function<Status()>& check) {
  for (const io::Instant until = one.cluster.world.now() + stage_patience;;) {
    Status status = check();
    if (status.ok() || one.cluster.world.now() >= until) return status;
    SP_CHECK(one.wait(stage_look_interval));
  }
}

// Each holder is served and listed, or has been told.
Status Stage::check_holders() {
  std::vector<uint64_t> before;
  for (const Holder& some : holders_) before.push_back(some.rounds());
  const auto is_settled = [&, this](size_t index) {
    return !holders_[index].holds() || holders_[index].rounds() > before[index] + 1;
  };
  for (size_t index = 0; index < holders_.size(); ++index) {
    if (!one.advance()([&] { return is_settled(index); }, std::chrono::seconds(10)))
      return broken(holders_[index].name + " is neither served nor told");
    if (!holders_[index].wrong().empty()) return broken(holders_[index].wrong());
  }
  SP_TRY(const api::Value attachments, one.get("AttachmentsList"));
  for (const Holder& some : holders_) {
    const bool is_listed = std::ranges::any_of(attachments.elements(), [&](const api::Value& row) {
      return row["client"].integer_or_zero() == some.client();
    });
    if (some.holds() && !is_listed) return broken(some.name + " is served, and not listed");
  }
  return {};
}

Status Stage::end_export(Picture& picture) {
  if (!targets_) return {};
  SP_CHECK(eventually([this] {
    const std::string wrong = targets_->unsettled();
    return wrong.empty() ? Status() : broken(wrong);
  }));
  SP_TRY(const api::Value exports, one.get("SpTargetExports"));
  picture.is_exported = !exports.elements().empty();
  if (picture.is_exported) SP_CHECK(one.post("SpTargetUnexport", with_id(R"({"volumes":["~%"]})")));
  return {};
}

Status Stage::read_content(const api::Value& listed, Picture::Row& row) {
  SP_CHECK(
      visitor_->attach("~" + listed["visibleVolumeId"].text_or_empty(), map::Rights::read_only));
  SP_TRY(row.head, visitor_->read(stage_blocks_written - 1));
  if (row.objects > 1) {
    SP_TRY(row.tail, visitor_->read(limits::blocks_per_object + stage_blocks_written - 1));
  }
  return visitor_->detach();
}

Result<Picture> Stage::take_picture() {
  SP_CHECK(eventually([this]() -> Status {
    SP_TRY(const api::Value moves, one.get("SpVolumesMoving"));
    return moves.elements().empty() ? Status() : broken("a move does not end: " + to_json(moves));
  }));
  SP_CHECK(check_holders());
  SP_CHECK(one.await_ok(stage_patience));
  Picture picture{.others = {}};
  picture.volume.place = picture.old.place = Picture::Place::gone;
  SP_CHECK(end_export(picture));
  SP_TRY(const api::Value work, one.get("VolumeTemplateDescribe/work"));
  picture.copies = work["replication"].integer_or_zero();
  picture.min_copies = work["minCopies"].integer_or_zero();
  for (Holder& some : holders_) {
    if (!some.holds()) continue;
    (some.rights == map::Rights::read_write ? picture.writer : picture.reader) += some.name;
    some.end();
  }
  SP_TRY(const api::Value trash, one.get("SpVolumesDeleted"));
  std::set<std::string> trashed;
  for (const api::Value& row : trash.elements()) {
    trashed.insert(path_of_row(row));
    SP_CHECK(one.post("SpVolumeUndelete/" + path_of_row(row), "{}"));
  }
  SP_TRY(const auto rows, rows_of_calls(one, {"VolumesList", "SnapshotsList"}));
  for (const api::Value& listed : rows) {
    const std::string name = listed["name"].text_or_empty();
    const bool is_the_volume = listed["globalId"].text_or_empty() == global_id_;
    Picture::Row& row = is_the_volume   ? picture.volume
                        : name == "old" ? picture.old
                                        : picture.others.emplace_back();
    row = {
        .name = listed["autoName"].boolean_or_false() ? "*" : name,
        .is_snapshot = listed["snapshot"].boolean_or_false(),
        .objects = static_cast<uint64_t>(listed["size"].integer_or_zero()) / limits::object_bytes,
        .template_name = listed["templateName"].text_or_empty(),
        .place =
            trashed.contains(path_of_row(listed)) ? Picture::Place::trash : Picture::Place::listed};
    SP_CHECK(read_content(listed, row));
    if (!is_the_volume) continue;
    picture.iops = listed["iops"].integer_or_zero();
    picture.write_iops = listed["writeIops"].integer_or_zero();
    picture.tenant = listed["tenant"].text_or_empty();
  }
  return picture;
}

Status Stage::delete_all() {
  SP_TRY(const auto rows, rows_of_calls(one, {"VolumesList", "SnapshotsList"}));
  for (const api::Value& row : rows) {
    const std::string call = row["snapshot"].boolean_or_false() ? "Snapshot" : "Volume";
    SP_CHECK(one.post(call + "Delete/" + path_of_row(row), R"({"now":true})"));
  }
  return {};
}

Status Stage::check_disks_empty() {
  SP_TRY(const api::Value disks, one.get("DisksList"));
  for (const auto& [id, disk] : disks.members()) {
    if (const int64_t bytes = disk["objectsOnDiskSize"].integer_or_zero(); bytes != 0)
      return broken(fmt::format("all is deleted, and disk {} still holds {} bytes", id, bytes));
  }
  return disks.members().empty() ? broken("no disk is listed") : Status();
}

Status Stage::clear() {
  SP_CHECK(eventually([this] { return delete_all(); }));
  SP_CHECK(eventually([this] { return check_disks_empty(); }));
  // A template stays while any row is in it, also one that no list shows.
  SP_CHECK(one.post("VolumeTemplateDelete/far"));
  SP_CHECK(one.post("VolumeTemplateDelete/work"));
  return {};
}

}  // namespace sp::sim::laws
