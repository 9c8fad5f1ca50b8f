#include "backup/stores/part_source.h"

#include <algorithm>

#include "backup/stores/part_packer.h"
#include "platform/base/checksum.h"

namespace sp::stores {

namespace {

constexpr size_t index_memory_bytes = 48U << 20, frame_memory_bytes = 96U << 20;
constexpr size_t entry_memory_bytes = 512;
constexpr size_t tail_bytes = 64U << 10;  // most indexes fit
constexpr size_t large_part_bytes = 4U << 20, read_ahead_bytes = 8U << 20;
constexpr size_t salvage_step_bytes = 4U << 20, salvage_step_bytes_min = 64U << 10;
// A changed byte can make a frame expand without end.
constexpr size_t frame_raw_bytes_max = 4 * frame_bytes_usual;
// Then a damaged object is read again, because somebody may have repaired it.
constexpr auto damage_kept = std::chrono::seconds(30);

uint64_t key_of_path(const std::string& path) { return crc64(as_bytes(path)); }

bool is_frame(const Frame& frame, std::string_view content) {
  return content.size() == frame.size_bytes && crc64(as_bytes(content)) == frame.crc;
}

// The frames and extents of a part are built again from its records.
class Repacking {
 public:
  Repacking(OpenPart& part, PartCache& cache, std::string content)
      : part_(part),
        cache_(cache),
        reader_(*part.place.snapshot, part.place.number, std::move(content)),
        reached_(part.place.snapshot->begin_of(part.place.number)) {
    packer_.begin("", reached_);
  }

  // Packs one frame. Yields whether more may follow.
  Result<bool> step() {
    while (packer_.index.frames.empty()) {
      auto next = reader_.next();
      const bool is_inside = next.ok() && *next && (*next)->offset >= reached_ &&
                             (*next)->offset + (*next)->size <= part_.place.name().end;
      if (is_inside) {
        SP_CHECK(add(**next));
        continue;
      }
      if (!next.ok() || *next) has_met_damage = is_in_gap_ = true;
      if (!next.ok() && reader_.can_go_on()) continue;
      SP_CHECK(packer_.end_frame());
      keep_frame();
      close_gap(part_.place.name().end);
      return false;
    }
    keep_frame();
    return true;
  }

  bool has_met_damage = false;

 private:
  Status add(const Record& record) {
    const bool is_data = record.type == replicate::RecordType::data;
    close_gap(record.offset);
    append_extent(part_.extents,
                  {record.offset, record.size, is_data ? Extent::Kind::data : Extent::Kind::zeros});
    reached_ = record.offset + record.size;
    if (!is_data) return {};
    const Bytes content = record.content.bytes().first(record.size);
    return packer_.add(encoder_.data(record.offset, content), content);
  }
  void close_gap(uint64_t end) {
    if (std::exchange(is_in_gap_, false))
      append_extent(part_.extents, {reached_, end - reached_, Extent::Kind::lost});
  }
  void keep_frame() {
    if (packer_.index.frames.empty()) return;
    part_.frames.push_back(packer_.index.frames.front());
    cache_.put(part_.frames.back().crc, packer_.content);
    packer_.begin("", reached_);
  }

  OpenPart& part_;
  PartCache& cache_;
  PartReader reader_;
  PartPacker packer_{frame_bytes_usual, 0};
  replicate::Encoder encoder_;
  uint64_t reached_;
  bool is_in_gap_ = false;
};

}  // namespace

PartSource::PartSource(io::Reactor& reactor, Index& index, PartCache& cache)
    : reactor_(reactor),
      index_(index),
      cache_(cache),
      large_download_(reactor),
      parts_(index_memory_bytes),
      frames_(frame_memory_bytes),
      damage_timer_(reactor) {
  while (lanes_.size() < lanes) lanes_.emplace_back(reactor);
}

void PartSource::forget_later(std::set<uint64_t>& keys, uint64_t key) {
  keys.insert(key);
  if (damage_timer_.armed()) return;
  damage_timer_.arm(damage_kept, [this] {
    for (const uint64_t part : std::exchange(damaged_parts_, {})) parts_.erase(part);
    for (const uint64_t frame : std::exchange(damaged_frames_, {})) frames_.erase(frame);
  });
}

// What cannot be decrypted is as good as missing.
Task<Result<std::string>> PartSource::get_range(std::string path, uint64_t offset, size_t size) {
  SP_AWAIT_VALUE(auto content, index_.store().get_range(path, offset, size));
  if (content.ok()) co_return std::move(content);
  if (content.error().code() == Code::damaged) co_return std::string();
  co_return std::move(content).error().with("read " + path);
}

Task<Result<PartIndex>> PartSource::download_index(OpenPart& part) {
  const uint64_t end = part.place.name().size_bytes;
  size_t size = std::min<uint64_t>(end, tail_bytes);
  SP_AWAIT(std::string tail, get_range(part.path, end - size, size));
  size = index_bytes_in(tail);
  if (size > tail.size() && size <= end) {
    SP_AWAIT(tail, get_range(part.path, end - size, size));
  }
  co_return decode_part_index(tail, *part.place.snapshot, part.place.number);
}

// All of the object, or what lies before the first block that cannot be decrypted.
Task<Result<std::string>> PartSource::download_readable(OpenPart& part) {
  const uint64_t end = part.place.name().size_bytes;
  SP_AWAIT(std::string content, get_range(part.path, 0, end));
  for (size_t step = salvage_step_bytes; content.size() < end && step >= salvage_step_bytes_min;) {
    const size_t size = std::min<uint64_t>(step, end - content.size());
    SP_AWAIT(const std::string more, get_range(part.path, content.size(), size));
    content += more;
    if (more.size() < size) step /= 8;
  }
  co_return content;
}

Task<Status> PartSource::repack(OpenPart& part) {
  const PartName& name = part.place.name();
  io::TaskLock::Guard turn;
  if (name.size_bytes > large_part_bytes) {
    SP_AWAIT_VALUE(turn, large_download_.acquire());
  }
  SP_AWAIT(std::string content, download_readable(part));
  const bool is_intact = content.size() == name.size_bytes && crc64(as_bytes(content)) == name.crc;
  if (!is_intact) SP_AWAIT_CHECK(list_clusters(index_.store()));  // it may be unmounted
  part.is_damaged = !is_intact;
  const std::string label = part_label(part.place.snapshot->identity, name);
  const bool is_this_part = is_intact || content.starts_with(label);
  const bool may_be_this_part =
      content.size() <= name.size_bytes && !content.starts_with(label.substr(0, label.size() / 2));
  const bool is_cut = content.size() < name.size_bytes;
  Repacking repacking(part, cache_, std::move(content));
  for (bool goes_on = true; goes_on;) {
    SP_CO_TRY(goes_on, repacking.step());
    SP_AWAIT_DONE(io::next_turn(reactor_));
  }
  part.is_repacked = true;
  // Records that are all right under a wrong checksum of the whole are those of another part.
  if (is_this_part || (may_be_this_part && (is_cut || repacking.has_met_damage))) co_return {};
  const uint64_t begin = part.place.snapshot->begin_of(part.place.number);
  part.extents.clear();
  append_extent(part.extents, {begin, name.end - begin, Extent::Kind::lost});
  co_return {};
}

Task<Result<std::shared_ptr<const OpenPart>>> PartSource::open(PartPlace place) {
  const std::string path =
      data_folder(index_.cluster(), place.snapshot->identity) + place.name().to_text();
  const uint64_t key = key_of_path(path);
  if (auto known = parts_.find(key)) co_return known;
  SP_AWAIT_VALUE(const auto turn, lane_of(place.name()).acquire());
  if (auto known = parts_.find(key)) co_return known;
  const auto part = std::make_shared<OpenPart>();
  part->place = place;
  part->path = path;
  SP_AWAIT_VALUE(auto stored, download_index(*part));
  if (stored.ok())
    static_cast<PartIndex&>(*part) = std::move(stored).value();
  else if (stored.error().code() != Code::damaged)
    co_return stored.error();
  else
    SP_AWAIT_CHECK(repack(*part));
  if (part->is_damaged) forget_later(damaged_parts_, key);
  parts_.put(key, part,
             entry_memory_bytes + part->frames.capacity() * sizeof(Frame) +
                 part->extents.capacity() * sizeof(Extent));
  co_return std::shared_ptr<const OpenPart>(part);
}

std::optional<std::string> PartSource::cached(const Frame& frame) {
  auto content = cache_.get(frame.crc);
  return content && is_frame(frame, *content) ? std::move(content) : std::nullopt;
}

// A reader that comes from the frame before gets the next ones too, because each request takes long
// to start.
Task<Result<std::string>> PartSource::download_frame(std::shared_ptr<const OpenPart> part,
                                                     size_t frame) {
  const std::vector<Frame>& frames = part->frames;
  const Frame& wanted = frames[frame];
  size_t last = frame;
  if (frame > 0 && frames_.find(frames[frame - 1].crc) != nullptr)
    while (last + 1 < frames.size() && frames[last + 1].at - wanted.at < read_ahead_bytes) ++last;
  SP_AWAIT(std::string content,
           get_range(part->path, wanted.at, frames[last].at + frames[last].size_bytes - wanted.at));
  for (size_t i = frame; i <= last && frames[i].at - wanted.at < content.size(); ++i) {
    const auto one =
        std::string_view(content).substr(frames[i].at - wanted.at, frames[i].size_bytes);
    if (is_frame(frames[i], one)) cache_.put(frames[i].crc, one);
  }
  content.resize(std::min<uint64_t>(content.size(), wanted.size_bytes));
  if (is_frame(wanted, content)) co_return content;
  // The fault may lie in a later frame, in the transfer, or in a store that is not mounted.
  SP_AWAIT_CHECK(list_clusters(index_.store()));
  SP_AWAIT_RETURN(get_range(part->path, wanted.at, wanted.size_bytes));
}

std::shared_ptr<const Records> PartSource::unpack(const OpenPart& part, size_t frame,
                                                  std::string content) {
  const bool is_intact = is_frame(part.frames[frame], content);
  PartReader reader(*part.place.snapshot, part.place.number, std::move(content),
                    frame == 0 && !part.is_repacked);
  const auto records = std::make_shared<Records>();
  size_t bytes = entry_memory_bytes;
  bool has_bad_record = false;
  while (bytes < frame_raw_bytes_max) {
    auto next = reader.next();
    has_bad_record = has_bad_record || reader.can_go_on();
    if (!next.ok() && reader.can_go_on()) continue;
    if (!next.ok() || !*next) break;
    if ((*next)->type != replicate::RecordType::data) continue;
    bytes += (*next)->size + sizeof(Record);
    records->push_back(std::move(**next));
  }
  // All records are right under a wrong checksum of the frame: they may be of another part.
  if (!is_intact && !has_bad_record && !records->empty() &&
      records->back().offset + records->back().size >= part.frames[frame].end)
    records->clear();
  if (!is_intact) forget_later(damaged_frames_, part.frames[frame].crc);
  frames_.put(part.frames[frame].crc, records, bytes);
  return records;
}

Task<Result<std::shared_ptr<const Records>>> PartSource::read(std::shared_ptr<const OpenPart> part,
                                                              size_t frame) {
  const Frame& wanted = part->frames[frame];
  if (auto known = frames_.find(wanted.crc)) co_return known;
  if (auto content = cached(wanted)) co_return unpack(*part, frame, std::move(*content));
  SP_AWAIT_VALUE(const auto turn, lane_of(part->place.name()).acquire());
  if (auto known = frames_.find(wanted.crc)) co_return known;
  if (auto content = cached(wanted)) co_return unpack(*part, frame, std::move(*content));
  if (part->is_repacked) {
    if (parts_.find(key_of_path(part->path)) == part) parts_.erase(key_of_path(part->path));
    co_return Error(Code::stale, "the cache has lost a frame of " + part->path);
  }
  SP_AWAIT(std::string content, download_frame(part, frame));
  co_return unpack(*part, frame, std::move(content));
}

}  // namespace sp::stores
