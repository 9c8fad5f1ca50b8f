#include "cluster/meter/snapshot.h"

namespace sp::meter {

namespace {

constexpr uint32_t format = 0x31'4d'50'53;  // "SPM1"
constexpr uint32_t struct_bytes_max = 4096, name_bytes_max = 1024, rows_max = 1u << 20;

template <class Figures>
void put(Writer& writer, const Figures& figures) {
  writer.number(uint32_t{sizeof figures}).raw(struct_bytes(figures));
}

template <class Figures>
Figures take(Reader& reader) {
  const Bytes given = reader.raw(reader.count(struct_bytes_max));
  std::array<std::byte, sizeof(Figures)> known{};
  std::copy_n(given.begin(), std::min(given.size(), known.size()), known.begin());
  return std::bit_cast<Figures>(known);
}

}  // namespace

Writer encode(const Snapshot& snapshot) {
  Writer writer;
  writer.number(format);
  put(writer, snapshot.service);
  writer.number(static_cast<uint32_t>(snapshot.volumes.size()));
  for (const Snapshot::Volume& volume : snapshot.volumes) {
    put(writer, volume.figures);
    writer.text(volume.name);
  }
  writer.number(static_cast<uint32_t>(snapshot.disks.size()));
  for (const DiskFigures& disk : snapshot.disks) put(writer, disk);
  return writer;
}

std::optional<Snapshot> decode_snapshot(Bytes bytes) {
  Reader reader(bytes);
  if (reader.number<uint32_t>() != format) return std::nullopt;
  Snapshot snapshot;
  snapshot.service = take<ServiceFigures>(reader);
  for (uint32_t left = reader.count(rows_max); left > 0 && !reader.failed(); --left)
    snapshot.volumes.push_back({take<VolumeFigures>(reader), reader.text(name_bytes_max)});
  for (uint32_t left = reader.count(rows_max); left > 0 && !reader.failed(); --left)
    snapshot.disks.push_back(take<DiskFigures>(reader));
  if (!reader.finished()) return std::nullopt;
  return snapshot;
}

}  // namespace sp::meter
