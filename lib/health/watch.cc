#include "health/watch.h"

#include <algorithm>

#include "platform/base/units.h"

namespace sp::health {

namespace {

// A reading is old after so many intervals and the time that the next one may take.
constexpr int64_t intervals_valid = 3, sheet_grace_ms = 5000;
// A drive that was reset, or passed between kernel and direct driver, is missing for a moment.
constexpr int64_t absent_kept_ms = hour_ms;
constexpr int64_t retries_an_interval = 10;  // of smartctl, after a failure

// The first count that is seen is no news: a drive may have had its errors years ago.
int64_t rise_of(Figure& seen, const Figure& count) {
  if (!count) return 0;
  const int64_t before = std::exchange(seen, count).value_or(*count);
  return before >= 0 && *count > before ? std::min<int64_t>(*count - before, INT32_MAX) : 0;
}

void note_errors(History& history, const Reading& reading, int64_t now_ms) {
  // A sector that cannot be read raises both counts.
  const int64_t more = std::max(rise_of(history.media_errors_seen, reading.media_errors),
                                rise_of(history.pending_sectors_seen, reading.pending_sectors));
  if (more == 0) return;
  if (now_ms - history.new_error_ms >= day_ms) history.new_errors = 0;
  history.new_errors += more;
  history.new_error_ms = now_ms;
}

void note_resets(History& history, int64_t told, int64_t now_ms) {
  const int64_t before = std::exchange(history.resets_told, told);
  const int64_t more = told >= before ? told - before : told;
  history.resets += more;
  std::vector<int64_t>& times = history.reset_ms;
  times.insert(times.end(), std::min(static_cast<size_t>(more), resets_an_hour_failing), now_ms);
  if (times.size() > resets_an_hour_failing)
    times.erase(times.begin(), times.end() - resets_an_hour_failing);
}

}  // namespace

Watch::Watch(Sources sources, Pace pace, Sheet earlier)
    : sources_(std::move(sources)), pace_(pace) {
  for (Drive& drive : earlier.drives) {
    Entry& entry = entries_[drive.serial];
    entry.drive = std::move(drive);
    entry.seen_ms = earlier.written_ms;
  }
}

int64_t Watch::interval_ms(const Drive& drive) const {
  return (drive.kind == "nvme" ? pace_.interval : pace_.smartctl_interval).count();
}

void Watch::survey(int64_t now_ms) {
  collect(now_ms);
  const std::vector<NamedDisk> disks = sources_.disks();
  for (auto& [serial, entry] : entries_) entry.is_present = false;
  for (Place& place : sources_.find(disks)) take_place(std::move(place), now_ms);
  if (sources_.direct)
    for (const DirectDrive& told : sources_.direct()) take_direct(told, now_ms);
  for (auto& [serial, entry] : entries_) {
    if (!entry.is_present) {
      entry.due_ms = 0;
      continue;
    }
    entry.seen_ms = now_ms;
    add_disks_named_by_serial(entry.drive, disks);
    if (entry.drive.way != Way::kernel) continue;
    entry.drive.history.resets_told = 0;
    ask(entry, now_ms);
  }
  std::erase_if(entries_, [now_ms](const auto& pair) {
    const auto& [serial, entry] = pair;
    // Without a serial number of its own, nothing tells that what returns is the same drive.
    const bool is_kept =
        serial.find('~') == std::string::npos && now_ms - entry.seen_ms < absent_kept_ms;
    return !entry.is_present && !entry.probe && !is_kept;
  });
}

void Watch::take_place(Place place, int64_t now_ms) {
  Entry& entry = entries_[place.serial];
  Drive& drive = entry.drive;
  if (drive.asked_at != place.asked_at) entry.due_ms = now_ms;
  static_cast<Place&>(drive) = std::move(place);
  drive.way = Way::kernel;
  drive.why_kernel.clear();
  drive.seats.clear();
  entry.is_present = true;
}

void Watch::take_direct(const DirectDrive& told, int64_t now_ms) {
  const std::string serial = plain_text(told.serial, serial_bytes_max);
  if (!told.why_not_direct.empty()) {
    if (const auto found = entries_.find(serial); found != entries_.end())
      found->second.drive.why_kernel = plain_text(told.why_not_direct);
    return;
  }
  Entry& entry = entries_[serial];
  Drive& drive = entry.drive;
  entry.is_present = true;
  drive.serial = serial;
  drive.kind = "nvme";
  drive.pci = told.pci;
  drive.numa_node = sources_.numa_node(told.pci);
  drive.devices.clear();
  drive.asked_at.clear();
  drive.disks.clear();
  drive.way = Way::direct;
  drive.why_kernel.clear();
  drive.seats = told.seats;
  if (told.resets)
    note_resets(drive.history, static_cast<int64_t>(std::min<uint64_t>(*told.resets, INT32_MAX)),
                now_ms);
  const int64_t read_ms =
      now_ms - std::chrono::duration_cast<std::chrono::milliseconds>(told.age).count();
  if (!told.smart_log.empty()) {
    Result<Reading> reading = parse_nvme_pages(told.identify, told.smart_log, told.error_log);
    if (reading.ok()) {
      drive.model = reading->model;
      drive.has_cache = reading->has_cache;
    }
    take_outcome(entry, std::move(reading), read_ms);
  }
  if (!told.trouble.empty()) take_outcome(entry, Error(Code::io, told.trouble), read_ms);
}

void Watch::ask(Entry& entry, int64_t now_ms) const {
  if (entry.drive.asked_at.empty()) {
    entry.drive.trouble = "a device of this kind tells nothing of its health";
    return;
  }
  // Surveys are an interval apart, give or take a little.
  if (entry.probe || now_ms + pace_.interval.count() / 2 < entry.due_ms) return;
  entry.probe = sources_.ask(entry.drive);
  entry.asked_ms = now_ms;
  entry.due_ms = now_ms + interval_ms(entry.drive);
  entry.is_abandoned = false;
}

bool Watch::collect(int64_t now_ms) {
  bool has_changed = false;
  for (auto& [serial, entry] : entries_) {
    if (!entry.probe) continue;
    if (std::optional<Result<Reading>> outcome = entry.probe->outcome()) {
      entry.probe.reset();
      // Whatever has answered for a drive that is gone, it is not that drive.
      if (entry.is_abandoned || !entry.is_present || entry.drive.way != Way::kernel) continue;
      take_outcome(entry, std::move(*outcome), now_ms);
      has_changed = true;
    } else if (!entry.is_abandoned && now_ms - entry.asked_ms >= pace_.patience.count()) {
      entry.probe->abandon();
      entry.is_abandoned = has_changed = true;
      if (entry.drive.way != Way::kernel) continue;
      const std::string why = "it has not answered within " + format_duration(pace_.patience);
      take_outcome(entry, Error(Code::timed_out, why), now_ms);
    }
  }
  return has_changed;
}

void Watch::take_outcome(Entry& entry, Result<Reading> outcome, int64_t read_ms) const {
  Drive& drive = entry.drive;
  // Controllers are numbered anew when they are bound.
  if (outcome.ok() && drive.kind == "nvme" && drive.serial.find('~') == std::string::npos &&
      outcome->serial != drive.serial)
    outcome = Error(Code::stale, "another drive has answered in its place");
  if (!outcome.ok()) {
    drive.trouble = plain_text(outcome.error().message());
    if (outcome.error().code() == Code::transient) return;  // asleep: what it said last still holds
    drive.valid_until_ms = 0;
    entry.due_ms = std::min(entry.due_ms, read_ms + interval_ms(drive) / retries_an_interval);
    return;
  }
  if (drive.reading && drive.reading->serial != outcome->serial) drive.history = {};
  note_errors(drive.history, *outcome, read_ms);
  drive.reading = std::move(*outcome);
  drive.trouble.clear();
  drive.read_ms = read_ms;
  drive.valid_until_ms = read_ms + intervals_valid * interval_ms(drive) + pace_.patience.count();
}

bool Watch::is_asking() const {
  return std::ranges::any_of(
      entries_, [](const auto& pair) { return pair.second.probe && !pair.second.is_abandoned; });
}

Sheet Watch::sheet(int64_t now_ms) const {
  Sheet sheet{now_ms, now_ms + intervals_valid * pace_.interval.count() + sheet_grace_ms, {}};
  for (const auto& [serial, entry] : entries_) {
    if (!entry.is_present) continue;
    Drive& drive = sheet.drives.emplace_back(entry.drive);
    // sysfs cuts the model of a SATA drive to 16 letters.
    if (drive.reading && !drive.reading->model.empty()) drive.model = drive.reading->model;
  }
  return sheet;
}

}  // namespace sp::health
