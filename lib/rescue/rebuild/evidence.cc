#include "rescue/rebuild/evidence.h"

#include <algorithm>
#include <tuple>

#include "platform/base/checksum.h"
#include "rescue/rebuild/donors.h"

namespace sp::rescue {

namespace {

constexpr uint64_t magic = 0x3145544154535053;  // "SPSTATE1"
constexpr size_t head_bytes = 24;               // magic, crc64 of what follows it, size of that
constexpr size_t crc_end = 16;
constexpr uint32_t sources_max = 2 * limits::disks_max;
constexpr size_t path_bytes_max = 4096;
constexpr uint8_t facts_recovering = 1, facts_with_span = 2;

void put(Writer& out, const map::Mark& mark) {
  out.number(mark.incarnation).number(mark.era).number(mark.era_id).number(mark.index);
}

void put(Writer& out, const DiskFacts& disk) {
  out.number(disk.id).number(disk.uuid).number(uint8_t{disk.closed}).number(disk.layer_last);
  out.number(static_cast<uint32_t>(disk.sets.size()));
  for (const SetFacts& set : disk.sets) {
    const bool is_split = set.span.first != 0;
    const int flags = (set.recovering ? facts_recovering : 0) | (is_split ? facts_with_span : 0);
    out.number(set.set.packed()).number(set.epoch).number(static_cast<uint8_t>(flags));
    out.number(set.newest.packed()).number(set.noted);
    if (is_split) out.number(set.span.first).number(set.span.count);
  }
  out.number(static_cast<uint32_t>(disk.columns.size()));
  for (const ColumnFacts& column : disk.columns) {
    out.number(column.stored.packed()).number(column.k).number(column.made);
    out.number(uint8_t{column.filling}).number(column.newest.packed());
  }
}

void put(Writer& out, const LogFacts& log) {
  out.number(log.node).number(log.log_id).number(log.last_index).number(log.term);
  out.number(log.lost_from);
}

void put(Writer& out, const Source& source) {
  out.text(source.path).text(source.file).number(source.cluster);
  put(out, source.mark);
  out.number(source.written_ms);
  out.number(uint8_t{source.disk.has_value()});
  if (source.disk) put(out, *source.disk);
  out.number(uint8_t{source.log.has_value()});
  if (source.log) put(out, *source.log);
}

map::Mark take_mark(Reader& in) {
  map::Mark mark;
  mark.incarnation = in.number<uint32_t>();
  mark.era = in.number<uint32_t>();
  mark.era_id = in.number<uint64_t>();
  mark.index = in.number<uint64_t>();
  return mark;
}

DiskFacts take_disk(Reader& in) {
  DiskFacts disk;
  disk.id = in.number<DiskId>();
  disk.uuid = in.number<uint64_t>();
  disk.closed = in.boolean();
  disk.layer_last = in.number<VolumeId>();
  const uint32_t count = in.count(UINT32_MAX);
  for (uint32_t i = 0; i < count && !in.failed(); ++i) {
    SetFacts& set = disk.sets.emplace_back();
    set.set = SetId::from_packed(in.number<uint32_t>());
    set.epoch = in.number<uint32_t>();
    const auto flags = in.number<uint8_t>();
    set.recovering = (flags & facts_recovering) != 0;
    set.newest = Version::from_packed(in.number<uint64_t>());
    set.noted = in.number<VolumeId>();
    if ((flags & facts_with_span) != 0) set.span = {in.number<uint16_t>(), in.number<uint16_t>()};
    if (flags > (facts_recovering | facts_with_span) || !set.span.is_valid_for(set.set)) in.fail();
  }
  const uint32_t columns = in.count(UINT32_MAX);
  for (uint32_t i = 0; i < columns && !in.failed(); ++i) {
    ColumnFacts& column = disk.columns.emplace_back();
    column.stored = SetId::from_packed(in.number<uint32_t>());
    column.k = in.number<uint32_t>();
    column.made = in.number<uint64_t>();
    column.filling = in.boolean();
    column.newest = Version::from_packed(in.number<uint64_t>());
  }
  return disk;
}

LogFacts take_log(Reader& in) {
  LogFacts log;
  log.node = in.number<NodeId>();
  log.log_id = in.number<uint64_t>();
  log.last_index = in.number<uint64_t>();
  log.term = in.number<uint64_t>();
  log.lost_from = in.number<uint64_t>();
  return log;
}

Source take_source(Reader& in) {
  Source source;
  source.path = in.text(path_bytes_max);
  source.file = in.text(path_bytes_max);
  source.cluster = in.number<ClusterId>();
  source.mark = take_mark(in);
  source.written_ms = in.number<int64_t>();
  if (in.boolean()) source.disk = take_disk(in);
  if (in.boolean()) source.log = take_log(in);
  return source;
}

// Keeps a state as the newest, as the newest of an earlier incarnation, or not at all. Of two with
// one mark, that of a disk has less.
void take_state(Evidence& evidence, map::Map state, size_t from) {
  const auto replaces = [&](const std::optional<map::Map>& kept, size_t kept_from) {
    if (!kept) return true;
    if (mark_of(state) != mark_of(*kept)) return is_newer(mark_of(state), mark_of(*kept));
    return evidence.sources.at(kept_from).disk && !evidence.sources.at(from).disk;
  };
  if (!evidence.state) {
    evidence.state = std::move(state);
    evidence.state_from = from;
    return;
  }
  if (replaces(evidence.state, evidence.state_from)) {
    std::swap(*evidence.state, state);
    std::swap(evidence.state_from, from);
  }
  if (state.cluster.incarnation == evidence.state->cluster.incarnation ||
      !replaces(evidence.earlier, evidence.earlier_from))
    return;
  evidence.earlier = std::move(state);
  evidence.earlier_from = from;
}

}  // namespace

bool is_newer(const map::Mark& mark, const map::Mark& than) {
  return std::tie(mark.incarnation, mark.era, mark.index) >
         std::tie(than.incarnation, than.era, than.index);
}

Status add(Evidence& evidence, Evidence more) {
  for (const Source& source : more.sources) {
    if (evidence.sources.empty() || evidence.sources.front().cluster == source.cluster) continue;
    return Error(Code::invalid, source.name() + " is of another cluster than " +
                                    evidence.sources.front().name() + "; sp-disk-scan shows which");
  }
  const size_t before = evidence.sources.size();
  std::move(more.sources.begin(), more.sources.end(), std::back_inserter(evidence.sources));
  add(evidence.donors, std::move(more.donors));
  if (more.state) {
    note_donor(evidence.donors, *more.state, evidence.sources.at(before + more.state_from));
    take_state(evidence, std::move(*more.state), before + more.state_from);
  }
  if (more.earlier) take_state(evidence, std::move(*more.earlier), before + more.earlier_from);
  return {};
}

int64_t date_of(const map::Map& map) {
  int64_t date = 0;
  for (const auto& [id, clock] : map.clocks) date = std::max(date, clock.known_ms);
  if (!map.eras.empty()) date = std::max(date, map.eras.rbegin()->second.begun_ms);
  for (const auto& [id, volume] : map.volumes) date = std::max(date, volume.created_ms);
  return date;
}

std::vector<std::byte> encode(const StateFile& file) {
  const Evidence& evidence = file.evidence;
  Writer out;
  out.number(magic).number(uint64_t{0}).number(uint64_t{0});
  out.number(file.made_ms).number(file.voter).number(file.term);
  out.number(static_cast<uint32_t>(evidence.sources.size()));
  for (const Source& source : evidence.sources) put(out, source);
  out.number(static_cast<uint32_t>(evidence.state_from));
  if (evidence.state) out.raw(map::encode(*evidence.state, true));
  std::vector<std::byte> bytes = std::move(out).take();
  const uint64_t size = bytes.size();
  std::memcpy(bytes.data() + crc_end, &size, sizeof size);
  const uint64_t crc = crc64(Bytes(bytes).subspan(crc_end));
  std::memcpy(bytes.data() + sizeof magic, &crc, sizeof crc);
  bytes.resize((size + state_file_page_bytes - 1) / state_file_page_bytes * state_file_page_bytes);
  return bytes;
}

bool is_state_file(Bytes begin) {
  return begin.size() >= head_bytes && load<uint64_t>(begin) == magic;
}

uint64_t state_file_bytes(Bytes begin) { return load<uint64_t>(begin.subspan(crc_end)); }

Result<StateFile> decode_state_file(Bytes bytes) {
  const Error damaged(Code::damaged, "the saved state is damaged, or not all of it is there");
  if (!is_state_file(bytes)) return Error(Code::invalid, "this is no saved state");
  const uint64_t size = state_file_bytes(bytes);
  if (size < head_bytes || size > bytes.size()) return damaged;
  if (load<uint64_t>(bytes.subspan(sizeof magic)) != crc64(bytes.subspan(crc_end, size - crc_end)))
    return damaged;
  Reader in(bytes.subspan(head_bytes, size - head_bytes));
  StateFile file;
  file.made_ms = in.number<int64_t>();
  file.voter = in.number<NodeId>();
  file.term = in.number<uint64_t>();
  const uint32_t count = in.count(sources_max);
  for (uint32_t i = 0; i < count && !in.failed(); ++i)
    file.evidence.sources.push_back(take_source(in));
  file.evidence.state_from = in.number<uint32_t>();
  if (in.failed() || (count > 0 && file.evidence.state_from >= count)) return damaged;
  if (in.rest().empty()) return file;
  file.evidence.state = map::decode_map(in.rest());
  if (file.evidence.state && count > 0) return file;
  return Error(Code::invalid,
               "the saved state is of a newer version; use the programs of the newest node");
}

}  // namespace sp::rescue
