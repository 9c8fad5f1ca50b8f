// The verbs that find and restore points: list, fetch and extract. They only read the store.
#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "backup/stores/fetch.h"
#include "tools/backup/image_file.h"
#include "tools/backup/session.h"

namespace sp::backup {

namespace {

using stores::StoredPoint;

// A name has no '/', and does not begin with a dot.
std::string volume_of(const stores::StoredSnapshot& snapshot) {
  const std::string name = care::volume_name_of(snapshot.row());
  return name.empty() ? "~" + care::volume_id_of(snapshot.row()) : name;
}

void add_listed(cli::Table& table, const std::string& store, const StoredPoint& point) {
  stores::Names volumes;
  uint64_t size_bytes = 0;
  for (const stores::StoredSnapshot& snapshot : point.file.snapshots) {
    volumes.push_back(volume_of(snapshot));
    size_bytes += snapshot.size_bytes;
  }
  table.add({store, point.index->cluster(), point.entity(), point.slot(),
             point.is_full() ? "full" : "increment", cli::Bytes64{size_bytes},
             cli::Bytes64{point.stored_bytes}, point.is_damaged() ? "damaged" : "ok",
             map::owner_text(map::owner_from_tag(point.tag(map::owner_tag))),
             fmt::format("{}", fmt::join(volumes, ","))});
}

// Clusters that share a store can have different machines of one name, or one has a test copy.
Status check_one_cluster(const stores::Catalogue& catalogue, const StoredPoint& latest) {
  std::map<std::string, std::string> newest;
  for (const StoredPoint& point : catalogue.points())
    if (point.entity() == latest.entity()) newest[point.index->cluster()] = point.slot();
  if (newest.size() == 1) return {};
  std::string text =
      fmt::format("several clusters have points of {}: give one of", latest.entity());
  for (const auto& [cluster, slot] : newest)
    text += fmt::format("\n  --cluster {}  (its latest point is {})", cluster, slot);
  return Error(Code::invalid, text);
}

// `own`: the id of this cluster, if there is one.
Result<const StoredPoint*> point_meant(Session& session, stores::Catalogue& catalogue,
                                       const Values& v, const std::string& own) {
  if (v.entity.empty() || v.point == "all")
    return Error(Code::invalid, "name one machine and one point: see 'sp-backup list'");
  SP_CHECK(session.wait(catalogue.read({v.cluster, v.entity})));
  const bool wants_latest = v.point.empty() || v.point == "latest";
  const auto found = catalogue.find(v.entity, wants_latest ? "latest" : v.point);
  // An older point must not pass for the latest one.
  for (const stores::Catalogue::Unreadable& one : catalogue.unreadable()) {
    if (!found.ok())
      return Error(Code::damaged, fmt::format("{}; {}", found.error().message(), one.why));
    const StoredPoint& point = *found->front();
    if (wants_latest && one.name.entity == point.name.entity &&
        (one.index != point.index || one.name.serial > point.name.serial))
      return Error(Code::damaged,
                   fmt::format("{}; the newest point that can be read is {}: name it", one.why,
                               point.slot()));
  }
  if (!found.ok()) return found.error();
  if (wants_latest && found->front()->index->cluster() != own)
    SP_CHECK(check_one_cluster(catalogue, *found->front()));
  return found->front();
}

Status printed(const cli::Table& table, const cli::Remote& remote, Status outcome) {
  if (outcome.ok() || table.rows() > 0) table.print(remote.output);
  return outcome;
}

}  // namespace

Status list(cli::Remote& remote, const Values& values) {
  Session session(remote, values);
  cli::Table table({{"store", "STORE"},
                    {"cluster", "CLUSTER"},
                    {"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"kind", "KIND"},
                    {"size", "SIZE"},
                    {"bytes", "BYTES"},
                    {"state", "STATE"},
                    {"owner", "OWNER"},
                    {"volumes", "VOLUMES"}});
  const auto work = [&](const care::StoreConfig& store, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_CHECK(session.wait(catalogue.read({.entity = values.entity})));
    SP_TRY(auto points, catalogue.find(values.entity, ""));
    std::ranges::stable_sort(points, {}, &StoredPoint::entity);
    for (const StoredPoint* const point : points) add_listed(table, store.name, *point);
    if (catalogue.unreadable().empty()) return {};
    return Error(Code::damaged, catalogue.unreadable().front().why + "; run 'sp-backup verify'");
  };
  return printed(table, remote, session.for_each_store(Session::Needs::store_only, work));
}

Status fetch(cli::Remote& remote, const Values& values) {
  Session session(remote, values);
  cli::Table table({{"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"volume", "VOLUME"},
                    {"snapshot", "SNAPSHOT"},
                    {"size", "SIZE"},
                    {"result", "RESULT"}});
  const auto work = [&](const care::StoreConfig& store, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_TRY(const StoredPoint* const point,
           point_meant(session, catalogue, values, session.home().id()));
    sites::Home& home = session.home();
    const stores::FetchOptions options{store.name, values.template_name, values.full,
                                       session.progress()};
    const char* result = values.dry_run ? "due" : "fetched";
    if (!present_snapshots(home, *point, options).empty()) result = "present";
    if (!values.dry_run) SP_CHECK(session.wait(fetch_point(home, catalogue, point, options)));
    const std::vector<VolumeId> here = present_snapshots(home, *point, options);
    // With the name of the store, sp-vcctl cannot take a damaged original for the fetched point.
    const bool is_original = !here.empty() && !home.row(here[0])->tags.contains(care::tag::from);
    for (size_t i = 0; i < point->file.snapshots.size(); ++i) {
      const stores::StoredSnapshot& snapshot = point->file.snapshots[i];
      table.add({point->entity(), (is_original ? "" : store.name + ":") + point->slot(),
                 volume_of(snapshot), here.empty() ? "" : home.row(here[i])->name,
                 cli::Bytes64{snapshot.size_bytes}, result});
    }
    return {};
  };
  return printed(table, remote, session.for_each_store(Session::Needs::cluster, work));
}

Status extract(cli::Remote& remote, const Values& values) {
  if (values.directory.empty()) return Error(Code::invalid, "name a directory for the images");
  Session session(remote, values);
  cli::Table table({{"entity", "ENTITY"}, {"point", "POINT"}, {"file", "FILE"}, {"size", "SIZE"}});
  const auto work = [&](const care::StoreConfig&, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_TRY(const StoredPoint* const point, point_meant(session, catalogue, values, ""));
    SP_TRY(const auto chains, session.wait(get_chains(*point->index, point->name.id)));
    SP_CHECK(os::make_folder(values.directory));
    std::deque<ImageFile> images;
    for (const stores::Chain& chain : chains) {
      const auto path = fmt::format("{}/{}.raw", values.directory, volume_of(chain.back()));
      SP_CHECK(images.emplace_back(path, chain.back().size_bytes).create());
    }
    // Damage in one volume does not cost the others.
    Status damage;
    for (size_t i = 0; i < chains.size(); ++i) {
      Status written = session.wait(replay(session.host().reactor, *point->index, chains[i], {},
                                           images[i], session.progress()));
      if (!written.ok()) {
        if (written.error().code() != Code::damaged) return written;
        damage = std::move(written).error().with(images[i].path());
        continue;
      }
      SP_CHECK(images[i].publish());
      table.add({point->entity(), point->slot(), images[i].path(),
                 cli::Bytes64{chains[i].back().size_bytes}});
    }
    return damage;
  };
  return printed(table, remote, session.for_each_store(Session::Needs::store_only, work));
}

}  // namespace sp::backup
