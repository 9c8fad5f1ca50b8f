#include "rescue/extract/disks.h"

#include <fmt/format.h>

#include <algorithm>
#include <numeric>
#include <set>
#include <tuple>

#include "cluster/map/journal.h"
#include "cluster/map/split_rules.h"
#include "platform/base/planted.h"
#include "storage/disk/state_copy.h"
#include "storage/disk/unlock.h"

namespace sp::bare {

namespace {

// One disk after the other: first what tells who it is, then its store.
struct Opening : std::enable_shared_from_this<Opening> {
  io::Host& host;
  std::vector<std::string> paths;
  disk::Keyring keys;
  Callback<void(Result<std::shared_ptr<Disks>>)> done;
  std::shared_ptr<Disks> found = std::make_shared<Disks>();
  std::vector<std::unique_ptr<disk::CipherDisk>> devices;
  std::vector<std::optional<map::Map>> maps;
  size_t at = 0;

  explicit Opening(io::Host& host_) : host(host_) {}

  void identify() {
    if (at == paths.size()) return compare();
    io::OpenOptions options;
    options.mode = io::OpenOptions::Mode::read_only;
    auto opened = host.disks.open(paths[at], options);
    if (!opened.ok()) return fail(std::move(opened).error());
    devices.push_back(disk::stack_on(host, std::move(opened).value()));
    found->disks.emplace_back().path = paths[at];
    disk::unlock(*devices.back(), keys, disk::UnlockFor::reading,
                 [self = shared_from_this()](const disk::Unlocked& read) {
                   if (!read.status.ok()) return self->skip(read.status.error());
                   self->found->disks.back().superblock = *read.superblock;
                   self->read_state();
                 });
  }

  // The other disks may have all that is wanted. A locked one only lacks the right option.
  void skip(const Error& why) {
    if (paths.size() == 1 || why.code() == Code::not_authorised) return fail(why);
    found->disks.back().problem = why.message();
    maps.emplace_back();
    ++at;
    identify();
  }

  void read_state() {
    disk::read_state_copy(*devices.back(), found->disks.back().superblock,
                          [self = shared_from_this()](const Result<disk::StateCopy>& copy) {
                            BareDisk& disk = self->found->disks.back();
                            std::optional<map::Map> map;
                            if (copy.ok()) map = map::decode_kept(copy->state, copy->index);
                            if (map) {
                              disk.mark = {copy->incarnation, copy->era, copy->era_id, copy->index};
                              disk.written_ms = copy->written_ms;
                            }
                            self->maps.push_back(std::move(map));
                            ++self->at;
                            self->identify();
                          });
  }

  // Which state is the newest, and which disks have to do with it.
  void compare() {
    auto& disks = found->disks;
    const auto first = std::ranges::find(disks, std::string(), &BareDisk::problem);
    for (const BareDisk& disk : disks)
      if (disk.problem.empty() && disk.superblock.cluster != first->superblock.cluster)
        return fail(Error(
            Code::invalid,
            fmt::format(
                "{} is of cluster {:016x}, {} of cluster {:016x}: name the disks of one cluster",
                disk.path, disk.superblock.cluster, first->path, first->superblock.cluster)));
    const auto age = [&](size_t i) {
      const map::Mark& mark = disks[i].mark;
      return std::tuple(maps[i].has_value(), mark.incarnation, mark.era, mark.index);
    };
    for (size_t i = 0; i < disks.size(); ++i)
      if (age(i) > age(found->map_from)) found->map_from = i;
    found->map = std::move(maps[found->map_from]);
    // Of a disk and an image of it, the one that has served last is read.
    std::vector<size_t> order(disks.size());
    std::iota(order.begin(), order.end(), size_t{0});
    std::ranges::stable_sort(order, [&](size_t a, size_t b) { return age(a) > age(b); });
    std::set<DiskId> seen;
    for (const size_t i : order) {
      BareDisk& disk = disks[i];
      if (disk.problem.empty()) disk.problem = why_strange(disk);
      if (disk.problem.empty() && !seen.insert(disk.superblock.disk).second)
        disk.problem =
            "another one of these is disk " + std::to_string(disk.superblock.disk) + " too";
    }
    at = 0;
    open_stores();
  }

  // An old disk, or one of another past, has numbers that mean something else.
  std::string why_strange(const BareDisk& disk) const {
    if (!found->map || SP_PLANTED_BUG(bare_believes_every_disk)) return {};
    const map::Map& map = *found->map;
    const std::string newest = found->disks[found->map_from].path;
    const auto row = map.disks.find(disk.superblock.disk);
    if (row == map.disks.end())
      return "the cluster had no disk " + std::to_string(disk.superblock.disk) +
             " any more, says " + newest + "; read it alone";
    if (row->second.uuid != 0 && row->second.uuid != disk.superblock.uuid)
      return "disk " + std::to_string(disk.superblock.disk) + " was another one, says " + newest +
             "; read it alone";
    if (disk.mark.incarnation != 0 && map::kinship(map, disk.mark) == map::Kinship::foreign)
      return "it has served under another past of the cluster than " + newest + "; read it alone";
    return {};
  }

  void open_stores() {
    while (at < found->disks.size() && !found->disks[at].problem.empty()) devices[at++].reset();
    if (at == found->disks.size()) return finish();
    store::Options options;
    options.verify_only = true;
    options.ignore_saved_index = true;  // or a lost table page would fail the store when it is read
    options.tolerates = store::Tolerance::all;
    store::Store::open(host, std::move(devices[at]), options,
                       [self = shared_from_this()](Result<std::unique_ptr<store::Store>> store) {
                         BareDisk& disk = self->found->disks[self->at++];
                         if (store.ok()) {
                           disk.store = std::move(store).value();
                           show_all(disk);
                         } else {
                           disk.problem = store.error().message();
                         }
                         self->open_stores();
                       });
  }

  // Early content is shown last, as a new primary would order it.
  static void show_all(BareDisk& disk) {
    store::Store& store = *disk.store;
    for (const store::SetRecord& set : store.sets()) {
      const auto open = store.undecided(set.set);
      Version& ordered_to = disk.ordered_to[set.set];
      ordered_to = disk.decided_to[set.set] = store.decided_to(set.set);
      for (const store::WriteRecord& write : open) {
        if (!is_early(write.version) || SP_PLANTED_BUG(rescue_ranks_by_early_content))
          ordered_to = write.version;
      }
      if (!open.empty() && !SP_PLANTED_BUG(bare_misses_undecided))
        store.decide(set.set, open.back().version);
    }
  }

  void follow_splits() const {
    for (const BareDisk& disk : found->disks) {
      if (!disk.store) continue;
      for (const store::SetRecord& record : disk.store->sets())
        if (record.span.first != 0) found->splits[record.set.group].note(record.set, record.span);
    }
    if (!found->map) return;
    for (const auto& [group, known] : found->splits) map::follow_splits(*found->map, group, known);
    for (const auto& [id, group] : found->map->groups)
      if (group.first_set_count != 0) found->splits[id] = {group.first_set_count, group.set_count};
  }

  void finish() {
    follow_splits();
    std::string why;
    for (const BareDisk& disk : found->disks) {
      if (disk.store) return done.call_once(std::move(found));
      why += (why.empty() ? "" : "\n") + disk.path + ": " + disk.problem;
    }
    fail(Error(Code::damaged, why));
  }

  void fail(Error error) {
    const std::string path = at < paths.size() ? paths[at] : "";
    const bool named = path.empty() || error.message().find(path) != std::string::npos;
    // Not inside a call, and not while a disk is in the middle of a completion.
    host.reactor.post(
        [self = shared_from_this(),
         error = std::make_unique<Error>(named ? std::move(error) : std::move(error).with(path))] {
          self->devices.clear();
          self->done.call_once(std::move(*error));
        });
  }
};

}  // namespace

const BareDisk* Disks::find(DiskId id) const {
  const auto found = std::find_if(disks.begin(), disks.end(), [id](const BareDisk& disk) {
    return disk.store && disk.superblock.disk == id;
  });
  return found == disks.end() ? nullptr : &*found;
}

void open_disks(io::Host& host, const std::vector<std::string>& paths,
                Callback<void(Result<std::shared_ptr<Disks>>)> done, const disk::Keyring& keys) {
  auto opening = std::make_shared<Opening>(host);
  opening->paths = paths;
  opening->keys = keys;
  opening->done = std::move(done);
  opening->identify();
}

}  // namespace sp::bare
