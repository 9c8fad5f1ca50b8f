// The verbs that find and restore points: list, fetch and extract.
#include <fmt/format.h>

#include <algorithm>
#include <deque>

#include "backup/stores/fetch.h"
#include "tools/backup/choice.h"
#include "tools/backup/image_file.h"

namespace sp::backup {

namespace {

using stores::StoredPoint;

Error with_salvage_advice(Error error) {
  if (error.code() != Code::damaged) return error;
  return {Code::damaged,
          fmt::format("{}; 'sp-backup extract' with --skip-damaged restores the intact blocks",
                      error.message())};
}

const char* state_of_point(const StoredPoint& point) {
  return point.is_damaged() ? "damaged" : point.builds_on_unreadable ? "unreadable" : "ok";
}

void add_listed(cli::Table& table, const std::string& store, const StoredPoint& point) {
  stores::Names volumes;
  uint64_t size_bytes = 0;
  for (const stores::StoredSnapshot& snapshot : point.file.snapshots) {
    if (care::is_definition(snapshot.row())) continue;
    volumes.push_back(volume_of(snapshot));
    size_bytes += snapshot.size_bytes;
  }
  table.add({store, point.index->cluster(), point.entity(), point.slot(),
             point.is_full() ? "full" : "increment", cli::Bytes64{size_bytes},
             cli::Bytes64{point.stored_bytes}, state_of_point(point),
             map::owner_text(map::owner_from_tag(point.tag(map::owner_tag))),
             fmt::format("{}", fmt::join(volumes, ",")), tags_text(point.file.snapshots),
             unfrozen_reason_of(point).empty() ? "" : "failed"});
}

void add_unreadable(cli::Table& table, const std::string& store,
                    const stores::Catalogue::Unreadable& point) {
  table.add({store, point.index->cluster(), point.name.entity, point.name.slot, "", cli::Bytes64{},
             cli::Bytes64{}, "unreadable", "", "", "", ""});
}

// Damage or an archived object in one volume does not cost the others.
Status write_images(Session& session, const StoredPoint& point, const Values& values,
                    cli::Table& table) {
  SP_TRY(auto chains, session.wait(get_chains(*point.index, point.name.id)));
  std::erase_if(chains, is_of_definition);
  SP_CHECK(os::make_folder(values.directory));
  std::deque<ImageFile> images;
  for (const stores::Chain& chain : chains) {
    const std::string stem = fmt::format("{}/{}", values.directory, volume_of(chain.back()));
    SP_CHECK(images.emplace_back(stem, chain, point.name.id, values.skip_damaged).create());
  }
  Status trouble;
  const auto keep = [&trouble](const Error& error) {
    trouble = trouble.ok() ? error
                           : Error(trouble.error().code(),
                                   trouble.error().message() + "\n" + error.message());
  };
  for (size_t i = 0; i < chains.size(); ++i) {
    ImageFile& image = images[i];
    if (!image.is_published()) {
      const Status written = session.wait(replay(session.host().reactor, *point.index, chains[i],
                                                 image.start(), image, session.progress()));
      if (!written.ok() && !stores::is_of_one_object(written.error())) return written;
      if (!written.ok()) {
        keep(with_salvage_advice(Error(written.error()).with(image.path())));
        continue;
      }
      SP_CHECK(image.publish());
    }
    if (const Status damage = image.damage(); !damage.ok()) keep(damage.error());
    table.add({point.entity(), point.slot(), image.path(),
               cli::Bytes64{chains[i].back().size_bytes}, tags_text({&chains[i].back(), 1})});
  }
  if (std::ranges::all_of(images, &ImageFile::is_published))
    for (ImageFile& image : images) image.discard_progress();
  return trouble;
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
                    {"volumes", "VOLUMES"},
                    {"tags", "TAGS"},
                    {"freeze", "FREEZE"}});
  const auto work = [&](const care::StoreConfig& store, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_CHECK(session.wait(catalogue.read({.entity = values.entity})));
    auto points = catalogue.find(values.entity, "");
    if (!points.ok() && catalogue.unreadable().empty()) return points.error();
    Status outcome;
    for (const stores::Catalogue::Unreadable& one : catalogue.unreadable()) {
      if (stores::is_withheld(one.why)) {
        if (!points.ok() || values.entity.empty() || points->empty() ||
            one.name.entity == points->front()->name.entity)
          add_unreadable(table, store.name, one);
      } else if (outcome.ok()) {
        outcome = Error(Code::damaged, one.why.message() + "; run 'sp-backup verify'");
      }
    }
    if (!points.ok()) return outcome.ok() && table.rows() > 0 ? Status() : points.error();
    std::ranges::stable_sort(*points, {}, &StoredPoint::entity);
    for (const StoredPoint* const point : *points) add_listed(table, store.name, *point);
    return outcome;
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
    const auto download = [&] {
      return session.wait(fetch_point(home, catalogue, point, options));
    };
    const Status fetched = values.dry_run ? Status() : while_in_use(session, *point, download);
    if (!fetched.ok()) return with_salvage_advice(fetched.error());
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
  cli::Table table({{"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"file", "FILE"},
                    {"size", "SIZE"},
                    {"tags", "TAGS"}});
  const auto work = [&](const care::StoreConfig&, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_TRY(const StoredPoint* const point, point_meant(session, catalogue, values, ""));
    const auto write = [&] { return write_images(session, *point, values, table); };
    // A store that is given by its path stays as it is.
    return names_a_path(values.store) ? write() : while_in_use(session, *point, write);
  };
  return printed(table, remote, session.for_each_store(Session::Needs::store_only, work));
}

}  // namespace sp::backup
