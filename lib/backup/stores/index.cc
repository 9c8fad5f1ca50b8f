#include "backup/stores/index.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/site_config.h"
#include "platform/base/planted.h"

namespace sp::stores {

using Depth = ObjectStore::Depth;

namespace {

// The listing keeps the order if the clock is wrong, and the clock if the listing is incomplete.
uint64_t next_serial(uint64_t& last, int64_t now_s) {
  last = std::max(last + 1, static_cast<uint64_t>(now_s));
  return last;
}

}  // namespace

Task<Status> check_marker(ObjectStore& store) {
  SP_AWAIT(const Objects top, store.list("", Depth::one_level));
  if (std::ranges::count(top, marker_name, &Object::name) != 0) co_return {};
  for (const Object& object : top)
    if (object.name.starts_with("sp-store-") && !object.name.ends_with('/'))
      co_return Error(Code::refused, "the store has a newer format: upgrade sp-backup");
  co_return Error(Code::not_found,
                  fmt::format("the file {} is missing there: check the path, the password of its "
                              "encryption, and that its file system is mounted",
                              marker_name));
}

Task<Result<Names>> list_clusters(ObjectStore& store) {
  SP_AWAIT(const Objects top, store.list("", Depth::one_level));
  Names clusters;
  for (const Object& object : top) {
    const std::string id = object.name.substr(0, object.name.size() - 1);
    if (object.name.ends_with('/') && api::is_identity(id + ".b.0")) clusters.push_back(id);
  }
  if (clusters.empty()) SP_AWAIT_CHECK(check_marker(store));
  std::ranges::sort(clusters);
  co_return clusters;
}

// A store that was unmounted seems to have lost each object. So a bad result counts only if it
// comes twice, and the store is there after each.
Task<Result<std::string>> get_checked(ObjectStore& store, std::string path, uint64_t size_bytes,
                                      std::function<bool(std::string_view)> is_intact,
                                      std::string early) {
  if (!early.empty() && is_intact(early)) co_return std::move(early);
  const size_t name_at = path.rfind('/') + 1;
  std::string fault;
  for (int attempt = 0; attempt < 2; ++attempt) {
    SP_AWAIT_VALUE(auto content,
                   store.get(path.substr(0, name_at), {path.substr(name_at)}, size_bytes + 1));
    if (content.ok() && is_intact(*content)) co_return std::move(content);
    if (!content.ok() && content.error().code() != Code::damaged)
      co_return std::move(content).error().with("read " + path);
    SP_AWAIT_CHECK(list_clusters(store));
    fault = !content.ok()                  ? "cannot be read: " + content.error().message()
            : content->empty()             ? "is missing or empty"
            : content->size() < size_bytes ? "is cut short"
                                           : "has changed";
  }
  co_return Error(Code::damaged, fmt::format("{} {}", path, fault));
}

std::string Index::folder_of(Copy copy) const {
  return copy == Copy::file ? points_folder(cluster_) : spares_folder(cluster_);
}

void Index::expect(ReadAhead& ahead, const std::string& id, Copy copy) const {
  const auto at = entries_.find(id);
  if (at == entries_.end()) return;
  if (const auto size = copy == Copy::file ? at->second.file_bytes : at->second.spare_bytes)
    ahead.expect(folder_of(copy) + at->second.name.to_text(), *size);
}

Task<std::string> Index::get_early(ReadAhead& ahead, const std::string& id, Copy copy) const {
  const auto at = entries_.find(id);
  if (at == entries_.end()) return std::string();
  return ahead.get(folder_of(copy) + at->second.name.to_text());
}

void Index::take_listing(const Objects& objects, Copy copy) {
  for (const Object& object : objects) {
    if (PointName name; name.from_text(object.name)) {
      IndexEntry& entry = entries_[name.id];
      entry.name = name;
      (copy == Copy::file ? entry.file_bytes : entry.spare_bytes) = object.size_bytes;
      entry.changed_s = object.changed_s;
      serial_last_ = std::max(serial_last_, name.serial);
    } else if (NoteName note; note.from_text(object.name)) {
      notes_.emplace(note.id, note);
      serial_last_ = std::max(serial_last_, note.serial);
    }
  }
}

Task<Status> Index::read() {
  *this = Index(*store_, cluster_);
  // In this order, a point that is being written never seems to have lost its file.
  SP_AWAIT(const Objects spares, store_->list(spares_folder(cluster_), Depth::one_level));
  SP_AWAIT(const Objects files, store_->list(points_folder(cluster_), Depth::one_level));
  take_listing(spares, Copy::spare);
  take_listing(files, Copy::file);
  for (const auto& [id, entry] : entries_) {
    ids_by_key_.emplace(entry.name.key, id);
    if (entry.spare_bytes || SP_PLANTED_BUG(stores_believes_cut_point)) continue;
    SP_AWAIT_VALUE(const auto text, get_copy(entry, Copy::file));
    if (text.ok() || is_withheld(text.error())) continue;
    if (text.error().code() != Code::damaged) co_return text.error();
    unfinished_.push_back(entry);
  }
  for (const IndexEntry& entry : unfinished_) entries_.erase(entry.name.id);
  co_return {};
}

const IndexEntry* Index::with_key(const std::string& key) const {
  const IndexEntry* newest = nullptr;
  for (auto [at, end] = ids_by_key_.equal_range(key); at != end; ++at) {
    const auto entry = entries_.find(at->second);
    if (entry == entries_.end()) continue;
    if (newest == nullptr || entry->second.name.serial > newest->name.serial)
      newest = &entry->second;
  }
  return newest;
}

const NoteName* Index::last_note(const std::string& id, NoteName::Kind one,
                                 NoteName::Kind other) const {
  const NoteName* last = nullptr;
  for (auto [at, end] = notes_.equal_range(id); at != end; ++at) {
    const NoteName& note = at->second;
    if ((note.kind == one || note.kind == other) && (last == nullptr || note.serial > last->serial))
      last = &note;
  }
  return last;
}

bool Index::is_damaged(const std::string& id) const {
  const NoteName* const note = last_note(id, NoteName::Kind::damaged, NoteName::Kind::intact);
  return !entries_.contains(id) || (note != nullptr && note->kind == NoteName::Kind::damaged);
}

const NoteName* Index::ending(const std::string& full_id, uint64_t serial) const {
  const NoteName* const note = last_note(full_id, NoteName::Kind::ended, NoteName::Kind::gone);
  return note != nullptr && note->serial > serial ? note : nullptr;
}

Task<Result<std::string>> Index::get_copy(IndexEntry entry, Copy copy, std::string early) {
  const uint64_t size = std::max(entry.file_bytes, entry.spare_bytes).value_or(0);
  return get_checked(
      *store_, folder_of(copy) + entry.name.to_text(),
      std::min<uint64_t>(size, point_file_bytes_max),
      [id = entry.name.id](std::string_view text) { return short_hash(text) == id; },
      std::move(early));
}

Task<Result<PointFile>> Index::get_point(std::string id, std::string early) {
  if (!entries_.contains(id))
    co_return Error(Code::damaged,
                    fmt::format("{}*_{}.json is missing", points_folder(cluster_), id));
  const IndexEntry entry = entries_.at(id);
  SP_AWAIT_VALUE(auto text, get_copy(entry, Copy::file, std::move(early)));
  if (!text.ok() && is_of_one_object(text.error())) {
    SP_AWAIT_VALUE(auto spare, get_copy(entry, Copy::spare));
    if (spare.ok() || spare.error().code() != Code::damaged) text = std::move(spare);
  }
  if (!text.ok()) co_return text.error();
  auto file = decode_point_file(*text);
  if (file.ok()) co_return std::move(file);
  co_return std::move(file).error().with(points_folder(cluster_) + entry.name.to_text());
}

Task<Status> Index::restore_copy(IndexEntry entry, Copy copy) {
  SP_AWAIT(const std::string text, get_copy(entry, copy == Copy::file ? Copy::spare : Copy::file));
  SP_AWAIT_CHECK(store_->put(folder_of(copy) + entry.name.to_text(), text));
  entry.file_bytes = entry.spare_bytes = text.size();
  entries_[entry.name.id] = entry;
  co_return {};
}

Task<Status> Index::add_point(PointName name, PointFile file) {
  if (name.serial == 0) name.serial = next_serial(serial_last_, file.stored_s);
  file.serial = name.serial;
  const std::string text = encode_point_file(std::move(file));
  SP_CO_CHECK(decode_point_file(text));  // a restore would refuse it
  name.id = short_hash(text);
  SP_AWAIT_CHECK(store_->put(points_folder(cluster_) + name.to_text(), text));
  SP_AWAIT_CHECK(store_->put(spares_folder(cluster_) + name.to_text(), text));
  entries_[name.id] = {name, text.size(), text.size()};
  ids_by_key_.emplace(name.key, name.id);
  co_return {};
}

NoteName Index::assume_note(const std::string& id, NoteName::Kind kind, int64_t time_s) {
  return notes_.emplace(id, NoteName{next_serial(serial_last_, time_s), id, kind, time_s})->second;
}

Task<Status> Index::put_note(const NoteName& note) {
  return store_->put(points_folder(cluster_) + note.to_text(), "\n");
}

Task<Status> Index::add_note(std::string id, NoteName::Kind kind, int64_t time_s) {
  const NoteName note{next_serial(serial_last_, time_s), id, kind, time_s};
  SP_AWAIT_CHECK(put_note(note));
  notes_.emplace(id, note);
  co_return {};
}

Task<Status> Index::remove_point(std::string id) {
  const Names names(1, entries_.at(id).name.to_text());
  SP_AWAIT_CHECK(store_->remove(spares_folder(cluster_), names));
  SP_AWAIT_CHECK(store_->remove(points_folder(cluster_), names));
  entries_.erase(id);
  co_return {};
}

}  // namespace sp::stores
