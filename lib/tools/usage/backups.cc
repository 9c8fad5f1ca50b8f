#include "tools/usage/backups.h"

namespace sp::usage {

Result<Backups> read_backups(const Store& store, Period minutes, const std::string& tenant) {
  const auto count = static_cast<size_t>(minutes.minutes());
  const auto place_of = [&](const Sample& sample) {
    return static_cast<size_t>(sample.ms / ms_a_minute - minutes.begin);
  };
  Backups backups{.known = std::vector(count, Backups::Known::nothing)};
  // Two nodes tell of the minute in which management moves. The last scrape counts.
  std::vector<int64_t> scrapes_ms(count);
  SP_TRY(const auto marks, store.read({equals("__name__", "sp_stores_counted")}, minutes));
  for (const Series& series : marks) {
    for (const Sample& sample : series.samples) {
      if (sample.ms < scrapes_ms[place_of(sample)]) continue;
      scrapes_ms[place_of(sample)] = sample.ms;
      backups.known[place_of(sample)] =
          sample.value == 0 ? Backups::Known::some_stores : Backups::Known::all_stores;
    }
  }
  if (marks.empty()) return backups;
  std::string selector = equals("__name__", "sp_store_bytes");
  if (!tenant.empty()) selector += "," + equals("tenant", tenant);
  SP_TRY(const auto all, store.read({selector}, minutes));
  for (const Series& series : all) {
    auto& bytes = backups.bytes[{series.label("tenant"), series.label("template")}];
    bytes.resize(count);
    for (const Sample& sample : series.samples)
      if (sample.ms == scrapes_ms[place_of(sample)])
        bytes[place_of(sample)] += static_cast<uint64_t>(sample.value);
  }
  return backups;
}

}  // namespace sp::usage
