#include "rescue/rebuild/look.h"

#include <algorithm>

#include "cluster/map/journal.h"
#include "cluster/stripe/names.h"
#include "consensus/beacon/state_files.h"
#include "platform/base/planted.h"
#include "rescue/rebuild/donors.h"
#include "storage/disk/state_copy.h"
#include "storage/disk/unlock.h"
#include "storage/store/closed.h"

namespace sp::rescue {

namespace {

constexpr std::string_view log_magic = "RAFTLOG1";
constexpr uint64_t file_bytes_max = 2 * limits::map_bytes_max;

Version newest_of(const store::Store& store, SetId set) {
  Version newest = store.decided_to(set);
  // Early content says nothing of how far a copy has come.
  for (const auto& write : store.undecided(set)) {
    if (!is_early(write.version) || SP_PLANTED_BUG(rescue_ranks_by_early_content))
      newest = std::max(newest, write.version);
  }
  for (const auto& [operation, version] : store.operations(set)) newest = std::max(newest, version);
  return newest;
}

// Notes and columns are among these.
std::vector<ObjectId> objects_with_hole_bit(const store::Store& store, SetId set) {
  return store.changed_objects(set, {}, {map::hole_bit, 0}, SIZE_MAX);
}

VolumeId newest_noted(const store::Store& store, SetId set) {
  VolumeId layer = 0;
  for (const ObjectId object : objects_with_hole_bit(store, set)) {
    if (stripe::kind_of(object) != stripe::Kind::notes) continue;
    store::BlockSet notes;
    store.add_present(object, 0, limits::blocks_per_object, notes);
    // One with an undecided record may have been discarded.
    for (uint16_t block = 0; block < notes.size(); ++block)
      if (notes.test(block) && !store.has_undecided(object, block, 1))
        layer = map::layer_of_holes(object.volume);
  }
  return layer;
}

ColumnFacts column_facts(const store::Store& store, const store::SetRecord& record) {
  ColumnFacts facts{record.set, record.epoch, record.complete_to.packed(), record.recovering, {}};
  for (const ObjectId object : objects_with_hole_bit(store, record.set))
    facts.newest = std::max(facts.newest, store.changed(object));
  return facts;
}

DiskFacts facts_of(const disk::Superblock& superblock, const store::Store& store) {
  DiskFacts facts;
  facts.id = superblock.disk;
  facts.uuid = superblock.uuid;
  facts.closed = store::closed_in_order(store);
  for (const VolumeId layer : store.volumes())
    facts.layer_last = std::max(facts.layer_last, map::layer_of_holes(layer));
  std::vector<store::SetRecord> records = store.sets();
  std::ranges::sort(records, {}, &store::SetRecord::set);
  for (const store::SetRecord& record : records) {
    if (map::is_column(record.set))
      facts.columns.push_back(column_facts(store, record));
    else
      facts.sets.push_back({record.set, record.epoch, record.recovering,
                            newest_of(store, record.set), newest_noted(store, record.set),
                            record.span});
  }
  return facts;
}

// The beacon's other file has its usual name, beside the log.
beacon::StatePaths state_paths(const std::string& log) {
  const size_t slash = log.rfind('/');
  return {log, (slash == std::string::npos ? "" : log.substr(0, slash + 1)) + "beacon.snapshot"};
}

struct Looking : std::enable_shared_from_this<Looking> {
  io::Host& host;
  std::vector<Place> places;
  disk::Keyring keys;
  Callback<void(std::vector<Seen>)> done;
  std::vector<Seen> seen;
  size_t at = 0;
  Source source;
  std::optional<Error> error;
  std::optional<disk::StateCopy> copy;
  uint64_t read_to = 0;  // of a saved state
  std::vector<std::byte> content;
  Buffer page;
  std::unique_ptr<store::Store> store;
  std::unique_ptr<disk::CipherDisk> disk;

  explicit Looking(io::Host& host_) : host(host_) {}

  // In a later turn: a completion must not destroy its disk.
  void later(void (Looking::*next)()) {
    host.reactor.post([self = shared_from_this(), next] { ((*self).*next)(); });
  }

  void next() {
    if (at == places.size()) return done.call_once(std::move(seen));
    source = {};
    source.path = places[at].path;
    seen.emplace_back().path = source.path;
    auto opened = host.disks.open(source.path, {.mode = io::OpenOptions::Mode::read_only});
    if (!opened.ok()) return end(std::move(opened).error());
    disk = disk::stack_on(host, std::move(opened).value());
    const uint64_t whole = disk->size_bytes() / state_file_page_bytes * state_file_page_bytes;
    if (whole == 0) return end(Error(Code::not_found, source.path + " holds nothing of a cluster"));
    page = Buffer::allocate(state_file_page_bytes);
    disk->read(0, page.mutable_bytes(), [self = shared_from_this()](const Status&) {
      self->later(&Looking::recognise);  // a disk has a second superblock
    });
  }

  // Leaves places that were not named, and hold nothing of ours.
  void end(Result<Evidence> found) {
    const bool nothing = !found.ok() && (found.error().code() == Code::not_found ||
                                         found.error().code() == Code::invalid);
    if (nothing && !places[at].named)
      seen.pop_back();
    else
      seen.back().found = std::move(found);
    ++at;
    store.reset();
    disk.reset();
    later(&Looking::next);
  }
  void end_with_state(std::optional<map::Map> state) {
    Evidence evidence;
    if (state) source.mark = mark_of(*state);
    evidence.sources.push_back(std::move(source));
    evidence.state = std::move(state);
    end(std::move(evidence));
  }

  void recognise() {
    if (as_text(page.bytes()).starts_with(log_magic)) return look_at_log();
    if (is_state_file(page.bytes())) return read_state_file();
    disk::unlock(*disk, keys, disk::UnlockFor::reading, [self = shared_from_this()](auto found) {
      self->seen.back().superblock = found.superblock;
      if (!found.status.ok()) {
        self->error = Error(found.status.error()).with(self->source.path);
        return self->later(&Looking::failed);
      }
      self->later(&Looking::read_copy);
    });
  }
  void failed() { end(std::move(*error)); }

  void look_at_log() {
    disk.reset();
    beacon::read_state_files(
        host, state_paths(source.path), [self = shared_from_this()](auto files) {
          if (!files.ok()) return self->end(std::move(files).error());
          self->source.cluster = files->identity.cluster;
          self->source.log = {files->identity.node, files->identity.log_id, files->last_index,
                              files->term, files->lost_from};
          self->source.written_ms = date_of(files->map);
          // The log of a beacon that has never been in a group.
          const bool has_state = files->map.cluster.id != 0;
          self->end_with_state(has_state ? std::optional(std::move(files->map)) : std::nullopt);
        });
  }

  void read_state_file() {
    const uint64_t bytes = (state_file_bytes(page.bytes()) + state_file_page_bytes - 1) /
                           state_file_page_bytes * state_file_page_bytes;
    if (bytes > disk->size_bytes() || bytes > file_bytes_max)
      return end(Error(Code::damaged, source.path + ": not all of the saved state is there"));
    read_to = bytes;
    content.reserve(bytes);
    read_piece();
  }
  void read_piece() {
    if (content.size() == read_to) return take_state_file();
    page = Buffer::allocate(std::min<uint64_t>(read_to - content.size(), 1 << 20));
    disk->read(content.size(), page.mutable_bytes(),
               [self = shared_from_this()](const Status& read) {
                 if (!read.ok()) {
                   self->error = read.error();
                   return self->later(&Looking::failed);
                 }
                 const Bytes piece = self->page.bytes();
                 self->content.insert(self->content.end(), piece.begin(), piece.end());
                 self->later(&Looking::read_piece);
               });
  }
  void take_state_file() {
    auto file = decode_state_file(std::exchange(content, {}));
    if (!file.ok()) return end(std::move(file).error().with(source.path));
    if (file->voter != 0)
      return end(Error(Code::refused, source.path + " is a plan; give what it was made from"));
    for (Source& inside : file->evidence.sources) inside.file = source.path;
    end(std::move(file->evidence));
  }

  void read_copy() {
    const disk::Superblock& superblock = *seen.back().superblock;
    source.cluster = superblock.cluster;
    disk::read_state_copy(*disk, superblock, [self = shared_from_this()](auto copy) {
      self->copy = copy.ok() ? std::optional(std::move(copy).value()) : std::nullopt;
      self->later(&Looking::open_store);
    });
  }

  void open_store() {
    store::Options options;
    options.verify_only = true;
    store::Store::open(host, std::move(disk), options, [self = shared_from_this()](auto opened) {
      if (opened.ok())
        self->store = std::move(opened).value();
      else
        self->error = std::move(opened).error().with(self->source.path);
      self->later(opened.ok() ? &Looking::take_disk : &Looking::failed);
    });
  }

  void take_disk() {
    source.disk = facts_of(*seen.back().superblock, *store);
    if (!copy) return end_with_state(std::nullopt);
    source.written_ms = copy->written_ms;
    auto state = map::decode_kept(copy->state, copy->index);
    if (state) lock_hosts(*state, host.random);
    if (state) return end_with_state(std::move(state));
    end(Error(Code::invalid, source.path +
                                 ": its copy of the agreed state is of a newer version; use the "
                                 "programs of the newest node"));
  }
};

}  // namespace

void look_at(io::Host& host, std::vector<Place> places, Callback<void(std::vector<Seen>)> done,
             const disk::Keyring& keys) {
  auto looking = std::make_shared<Looking>(host);
  looking->places = std::move(places);
  looking->keys = keys;
  looking->done = std::move(done);
  looking->later(&Looking::next);
}

Result<Evidence> together(std::vector<Seen> seen) {
  Evidence evidence;
  std::string problems;
  Code code = Code::failed;
  for (Seen& one : seen) {
    if (!one.found.ok()) {
      problems += (problems.empty() ? "" : "\n") + one.found.error().message();
      code = one.found.error().code();
    } else {
      SP_CHECK(add(evidence, std::move(one.found).value()));
    }
  }
  if (!problems.empty()) return Error(code, problems);
  if (evidence.sources.empty()) return Error(Code::not_found, "nothing of a cluster is there");
  return evidence;
}

}  // namespace sp::rescue
