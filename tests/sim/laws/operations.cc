#include "sim/laws/operations.h"

#include <algorithm>

#include "api/errors.h"

namespace sp::sim::laws {

namespace {

using Place = Picture::Place;
constexpr auto stopped_client_sleeps = std::chrono::seconds(5);  // so it is declared down

Reply reply_to_call(const Management::Answer& answer) {
  if (answer.ok()) return {};
  const std::string text = answer.error + ": " + answer.text;
  if (answer.kind == Management::Answer::Kind::unknown) return {Reply::Kind::unknown, text};
  const api::ErrorKind* const kind = api::error_kind(answer.error);
  return {kind == nullptr || kind->transient ? Reply::Kind::later : Reply::Kind::refused, text};
}

Operation::Start posts(const std::string& path, const std::string& json = "", bool careful = true) {
  return [=](Stage& stage, const Operation::Told& told) {
    stage.one.cluster.management.call(
        {"POST", stage.with_id(path), stage.with_id(json), careful}, 1,
        [told](const Management::Answer& answer) { told(reply_to_call(answer)); });
  };
}

// Under the driver rules of sp-api(7).
Operation::Start driver_posts(const std::string& path, const std::string& json = "") {
  return posts(path, json, false);
}

Holder::Done telling(const Operation::Told& told) {
  return [told](const Status& status) {
    told(status.ok() ? Reply() : Reply{Reply::Kind::refused, status.error().message()});
  };
}

Operation::Start attaches(const std::string& name, map::Rights rights, bool force) {
  return [=](Stage& stage, const Operation::Told& told) {
    stage.add_holder(name, rights).attach(stage.volume, force, telling(told));
  };
}

Operation::Start with_holder(map::Rights rights,
                             const std::function<void(Holder&, const Operation::Told&)>& act) {
  return [=](Stage& stage, const Operation::Told& told) {
    Holder* const holder = stage.holder(rights);
    holder == nullptr ? told({Reply::Kind::refused, "nobody holds it"}) : act(*holder, told);
  };
}

// A holder that has just lost the volume leaves all the same.
void holder_leaves(Holder& holder, const Operation::Told& told) {
  holder.detach([told](const Status&) { told({}); });
}

void holder_is_killed(Holder& holder, const Operation::Told& told) {
  holder.end();
  told({});
}

// It loses the volume only if somebody else wants it meanwhile.
void holder_is_stopped(Holder& holder, const Operation::Told& told) {
  holder.stop_for(stopped_client_sleeps);
  told({Reply::Kind::perhaps});
}

std::function<bool(const map::Map&)> move_is(map::MovePhase phase) {
  return [phase](const map::Map& map) {
    return std::ranges::any_of(map.moves, [phase](const auto& move) {
      return move.second.phase == phase && (phase != map::MovePhase::copying || move.second.next);
    });
  };
}

// Effects.

void needs_volume(Picture& p) {
  p.is_possible &= p.volume.place == Place::listed && !p.volume.is_snapshot;
}

void needs_no_writer(Picture& p) { p.is_possible &= p.writer.empty() && !p.is_exported; }

void needs_no_holder(Picture& p) {
  needs_no_writer(p);
  p.is_possible &= p.reader.empty();
}

void lose_holders(Picture& p) { p.writer = p.reader = ""; }
void lose_writer(Picture& p) { p.writer = ""; }
void keep_all(Picture& /*picture*/) {}

void resize_to(Picture& p, uint64_t objects) {
  needs_volume(p);
  p.volume.objects = objects;
  if (objects == 1) p.volume.tail = 0;
}

void go_far(Picture& p) {
  needs_volume(p);
  p.volume.template_name = "far";
}

void go_far_and_grow(Picture& p) {
  go_far(p);
  resize_to(p, 3);
}

Picture::Row& add_copy(Picture& p, const Picture::Row& source, const std::string& name,
                       bool is_snapshot) {
  p.is_possible &= source.place == Place::listed;
  Picture::Row& row = p.others.emplace_back(source);
  row.name = name;
  row.is_snapshot = is_snapshot;
  return row;
}

// The snapshot under the clone goes by its date.
Picture::Row& add_clone(Picture& p) {
  add_copy(p, p.volume, "*", true);
  return add_copy(p, p.volume, "clone", false);
}

void revert_to(Picture& p, Picture::Row snapshot, bool with_size) {
  needs_volume(p);
  needs_no_holder(p);
  p.is_possible &= snapshot.place == Place::listed;
  p.volume.head = snapshot.head;
  p.volume.tail = snapshot.tail;
  if (with_size) p.volume.objects = snapshot.objects;
}

void revert_to_alien(Picture& p) {
  add_copy(p, p.volume, "*", true).place = Place::trash;
  revert_to(p, p.others.front(), false);
}

void freeze_it(Picture& p) {
  needs_no_holder(p);
  p.volume.is_snapshot = true;
}

void delete_to(Picture& p, Place place) {
  needs_no_holder(p);
  p.volume.place = place;
  p.volume.template_name = "work";  // its move is cancelled
}

std::vector<Operation> operations_on_rows() {
  const std::string update = "VolumeUpdate/~%";
  const std::string far_and_larger = R"({"template":"far","size":12582912})";
  return {
      // Temporary limits never become those of the volume.
      {"grow", posts(update, R"({"size":12582912,"iops":900,"limitsFor":2})"),
       [](Picture& p) { resize_to(p, 3); }},
      {"shrink", posts(update, R"({"size":4194304,"shrinkOk":true})"),
       [](Picture& p) { resize_to(p, 1); }},
      {"rename and limit",
       posts(update, R"({"rename":"w","iops":500,"writeIops":400})"),
       [](Picture& p) {
         p.volume.name = "w";
         p.iops = 500;
         p.write_iops = 400;
       },
       {}},
      {"give to a tenant",
       posts("SpVolumeSetTenant/~%", R"({"tenant":"acme"})"),
       [](Picture& p) { p.tenant = "acme"; },
       {}},
      {"grow and move", posts(update, far_and_larger), go_far_and_grow},
      {"driver shrinks and moves",
       driver_posts(update, R"({"template":"far","size":4194304,"shrinkOk":true})"),
       [](Picture& p) {
         go_far(p);
         resize_to(p, 1);
       },
       {""}},
      {"delete",
       posts("VolumeDelete/~%"),
       [](Picture& p) { delete_to(p, Place::trash); },
       {"", "slow move"}},
      {"driver deletes by force",
       driver_posts("VolumeDelete/~%", R"({"now":true,"onAttached":"detachForce"})"),
       [](Picture& p) {
         lose_holders(p);
         delete_to(p, Place::gone);
       },
       {"", "attach"},
       false,
       nullptr,
       true},
      {"delete by force",
       posts("VolumeDelete/~%", R"({"onAttached":"detachForce"})"),
       [](Picture& p) {
         lose_holders(p);
         delete_to(p, Place::trash);
       },
       {"attach"},
       false,
       nullptr,
       true},
      {"purge",
       posts("SpPurge", R"({"volumes":[{"globalId":"%","name":"v"}]})"),
       [](Picture& p) { delete_to(p, Place::trash); },
       {"slow move"}},
      {"undelete",
       posts("SpVolumeUndelete/~%", "{}"),
       [](Picture& p) { p.volume.place = Place::listed; },
       {"delete"}},
  };
}

std::vector<Operation> operations_on_snapshots() {
  return {
      {"snapshot", posts("VolumeSnapshot/~%", R"({"name":"new"})"),
       [](Picture& p) { add_copy(p, p.volume, "new", true); }},
      {"clone", posts("VolumeCreate", R"({"name":"clone","baseOn":"~%"})"), add_clone, {"attach"}},
      {"clone far away",
       posts("VolumeCreate", R"({"name":"clone","baseOn":"~%","template":"far"})"),
       [](Picture& p) { add_clone(p).template_name = "far"; },
       {""}},
      {"freeze", posts("VolumeFreeze/~%"), freeze_it, {""}},
      {"driver freezes", driver_posts("VolumeFreeze/~%"), freeze_it, {"slow move"}},
      {"revert",
       posts("VolumeRevert/~%", R"({"toSnapshot":"old"})"),
       [](Picture& p) { revert_to(p, p.old, true); },
       {""}},
      {"driver reverts to an alien",
       driver_posts("VolumeRevert/~%", R"({"toSnapshot":"alien","revertSize":false})"),
       revert_to_alien,
       {""}},
      {"delete the snapshot",
       posts("SnapshotDelete/old", R"({"now":true})"),
       [](Picture& p) { p.old.place = Place::gone; },
       {"attach"}},
  };
}

std::vector<Operation> operations_that_move() {
  const Operation::Start move = posts("SpVolumeMove/~%", R"({"template":"far"})");
  const auto copying = move_is(map::MovePhase::copying);
  return {
      {"slow move",
       posts("SpVolumeMove/~%", R"({"template":"far","iops":1})"),
       go_far,
       {"", "attach"},
       false,
       copying},
      {"move at its last pass",
       move,
       go_far,
       {"", "attach"},
       false,
       move_is(map::MovePhase::held),
       false,
       true},
      {"move at its end",
       move,
       go_far,
       {"", "attach"},
       false,
       move_is(map::MovePhase::switched),
       false,
       true},
      {"rebase",
       posts("VolumeRebase/~%", R"({"parentName":"old"})"),
       keep_all,
       {"attach"},
       false,
       copying},
      {"cancel the move",
       posts("SpVolumeMoveCancel/~%"),
       [](Picture& p) { p.volume.template_name = "work"; },
       {"slow move"}},
  };
}

std::vector<Operation> operations_on_copies() {
  const std::string update = "VolumeTemplateUpdate/work";
  return {
      {"fewer copies",
       posts(update, R"({"replication":2,"minCopies":1,"dropCopies":true})"),
       [](Picture& p) { p.copies = 2, p.min_copies = 1; },
       {"attach"}},
      {.name = "more copies",
       .start = posts(update, R"({"replication":3})"),
       .effect = [](Picture& p) { p.copies = 3, p.min_copies = 2; },
       .after = {"fewer copies"},
       .is_only_first = true},
  };
}

std::vector<Operation> operations_of_holders() {
  constexpr map::Rights writes = map::Rights::read_write, reads = map::Rights::read_only;
  return {
      {"attach",
       attaches("guest", writes, false),
       [](Picture& p) {
         needs_volume(p);
         needs_no_writer(p);
         p.writer = "guest";
       },
       {"", "slow move"}},
      {"attach a reader",
       attaches("reader", reads, false),
       [](Picture& p) { p.reader += "reader"; },
       {""}},
      {"take over",
       attaches("heir", writes, true),
       [](Picture& p) {
         needs_volume(p);
         lose_holders(p);
         needs_no_writer(p);
         p.writer = "heir";
       },
       {"attach"}},
      {"detach by force",
       posts("VolumesReassign", R"([{"volume":"~%","detach":"all","force":true}])"),
       lose_holders,
       {"attach"}},
      {"writer leaves", with_holder(writes, holder_leaves), lose_writer, {"attach"}, true},
      {"reader leaves",
       with_holder(reads, holder_leaves),
       [](Picture& p) { p.reader.erase(0, std::string_view("reader").size()); },
       {"attach a reader"},
       true},
      {"client is killed", with_holder(writes, holder_is_killed), lose_writer, {"attach"}, true},
      {"client is stopped",
       with_holder(writes, holder_is_stopped),
       lose_writer,
       {"attach"},
       true,
       [](const map::Map&) { return true; }},
  };
}

std::vector<Operation> operations_on_exports() {
  return {
      {.name = "export",
       .start = posts("SpTargetExport", R"({"volumes":["~%"],"group":"iscsi","allHosts":true})"),
       .effect =
           [](Picture& p) {
             p.is_possible &= p.volume.place == Place::listed && p.writer.empty();
             p.is_exported = true;
           },
       .after = {"", "slow move"},
       .needs_targets = true},
      {.name = "move the export",
       .start = posts("SpTargetMove/~%", "{}"),
       .effect = [](Picture& p) { p.is_possible &= p.is_exported; },
       .after = {"export"},
       .needs_holder = true,
       .needs_targets = true},
      {.name = "end the export",
       .start = posts("SpTargetUnexport", R"({"volumes":["~%"]})"),
       .effect = [](Picture& p) { p.is_exported = false; },
       .after = {"export"},
       .needs_holder = true,
       .needs_targets = true},
  };
}

}  // namespace

const std::vector<Operation>& operations() {
  static const std::vector<Operation> all = [] {
    std::vector<Operation> rows;
    for (const auto& part :
         {operations_on_rows(), operations_on_snapshots(), operations_that_move(),
          operations_on_copies(), operations_of_holders(), operations_on_exports()})
      rows.insert(rows.end(), part.begin(), part.end());
    return rows;
  }();
  return all;
}

}  // namespace sp::sim::laws
