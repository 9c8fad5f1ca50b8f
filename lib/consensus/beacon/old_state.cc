#include "consensus/beacon/old_state.h"

#include <algorithm>
#include <cstring>

#include "cluster/map/attachment_commands.h"
#include "consensus/beacon/consensus.h"

namespace sp::beacon {

namespace {

constexpr uint64_t copied_piece_bytes = 1u << 20;

}  // namespace

bool is_old_state(const map::Map& snapshot, std::span<const raft::LogEntry> entries) {
  if (is_for_services(snapshot)) return false;
  bool has_nodes = !snapshot.nodes.empty();
  for (const raft::LogEntry& entry : entries) {
    if (entry.kind != raft::EntryKind::command) continue;
    const auto envelope = decode_envelope(entry.data);
    const auto command = envelope ? map::decode(envelope->command) : std::nullopt;
    if (!command) continue;
    const auto* const raise = command->get_if<map::RaiseFeatureLevel>();
    if (raise != nullptr && raise->level >= feature_level_least) return false;
    has_nodes = has_nodes || command->is<map::PutNode>();
  }
  return has_nodes;
}

// The drivers' rules of the API came with level_of_clouds. The scripts of an earlier cluster rely
// on the careful ones, which stay its default by this pair (mgmt/planning/settings.h).
map::Command step_to_floor(const map::Map& map) {
  const std::string name = "sp-settings", key = "default-rules";
  if (map.cluster.feature_level < map::level_of_clouds) {
    const auto bucket = map.buckets.find(name);
    if (bucket == map.buckets.end()) return map::CreateBucket{name};
    if (!bucket->second.pairs.contains(key))
      return map::SetBucket{name, std::nullopt, {{key, "careful"}}};
  }
  return map::RaiseFeatureLevel{feature_level_least};
}

bool may_precede_floor(const map::Command& command) {
  return command.is<map::InitCluster, map::BeginEra, map::CreateBucket, map::SetBucket,
                    map::RaiseFeatureLevel>();
}

OldStateCopies::OldStateCopies(io::Host& host, Work work, std::vector<std::string> paths,
                               Callback<void(Status)> done)
    : host_(host),
      work_(work),
      paths_(std::move(paths)),
      done_(std::move(done)),
      turn_(host.reactor) {
  turn_.arm(io::Duration(0), [this] { next_file(); });
}

void OldStateCopies::next_file() {
  file_.reset();
  copy_.reset();
  offset_ = 0;
  if (paths_.empty()) return end({});
  if (Status opened = open_files(); !opened.ok()) return end(std::move(opened));
  read_piece();
}

Status OldStateCopies::open_files() {
  using Mode = io::OpenOptions::Mode;
  const std::string path = paths_.back() + old_state_suffix;
  if (work_ == Work::keep) {
    SP_TRY(file_, host_.disks.open(paths_.back(), {.mode = Mode::read_only}));
  }
  auto copy = host_.disks.open(path, {.mode = Mode::read_write});
  if (!copy.ok() && copy.error().code() == Code::not_found) {
    if (work_ == Work::wipe) return {};
    copy = host_.disks.open(path, {.mode = Mode::create, .size_bytes = file_->size_bytes()});
  }
  if (!copy.ok()) return std::move(copy).error();
  copy_ = std::move(copy).value();
  if (file_ && file_->size_bytes() != copy_->size_bytes())
    return Error(Code::exists, "it exists with another size; move it away");
  return {};
}

void OldStateCopies::read_piece() {
  const auto file_ended = [this] {
    paths_.pop_back();
    turn_.arm(io::Duration(0), [this] { next_file(); });
  };
  if (!copy_) return file_ended();
  if (offset_ >= copy_->size_bytes()) return copy_->flush(then(file_ended));
  const uint64_t size = std::min(copy_->size_bytes() - offset_, copied_piece_bytes);
  wanted_ = Buffer::zeroed(size);
  found_ = Buffer::allocate(size);
  copy_->read(offset_, found_.mutable_bytes(), then([this] {
                if (!file_) return write_from(0);
                file_->read(offset_, wanted_.mutable_bytes(), then([this] { write_from(0); }));
              }));
}

// Only pages that differ are written, so the copy is as sparse as its file.
void OldStateCopies::write_from(size_t at) {
  const size_t size = wanted_.size();
  const auto differs = [&](size_t page) {
    const size_t bytes = std::min<size_t>(raft_page_bytes, size - page);
    return std::memcmp(wanted_.data() + page, found_.data() + page, bytes) != 0;
  };
  while (at < size && !differs(at)) at += raft_page_bytes;
  if (at >= size) {
    offset_ += size;
    return read_piece();
  }
  size_t stop = at;
  while (stop < size && differs(stop)) stop += raft_page_bytes;
  copy_->write(offset_ + at, wanted_.bytes().subspan(at, std::min(stop, size) - at),
               then([this, stop] { write_from(stop); }));
}

io::DiskDone OldStateCopies::then(std::function<void()> next) {
  return [this, box = std::make_unique<std::function<void()>>(std::move(next))](Status status) {
    if (!status.ok()) return end(std::move(status));
    (*box)();
  };
}

void OldStateCopies::end(Status status) {
  if (!status.ok()) outcome_ = std::move(status).error().with(paths_.back() + old_state_suffix);
  turn_.arm(io::Duration(0), [this] {
    file_.reset();
    copy_.reset();
    done_.call_once(Status(outcome_));
  });
}

}  // namespace sp::beacon
