#include "health/sheet_json.h"

#include <algorithm>

namespace sp::health {

namespace {

constexpr std::pair<const char*, Figure Reading::*> reading_figures[] = {
    {"wearPercent", &Reading::wear_percent},
    {"sparePercent", &Reading::spare_percent},
    {"spareThresholdPercent", &Reading::spare_threshold_percent},
    {"celsius", &Reading::celsius},
    {"celsiusLimit", &Reading::celsius_limit},
    {"criticalWarning", &Reading::critical_warning},
    {"checkFailed", &Reading::check_failed},
    {"mediaErrors", &Reading::media_errors},
    {"pendingSectors", &Reading::pending_sectors},
    {"remappedSectors", &Reading::remapped_sectors},
    {"writtenBytes", &Reading::written_bytes},
    {"unsafeShutdowns", &Reading::unsafe_shutdowns},
    {"powerOnHours", &Reading::power_on_hours},
};

void put_figure(api::Json& json, std::string_view key, const Figure& figure) {
  if (figure)
    json.key(key).number(*figure);
  else
    json.key(key).null();
}

void put_texts(api::Json& json, std::string_view key, const std::vector<std::string>& texts) {
  json.key(key).begin_array();
  for (const std::string& text : texts) json.text(text);
  json.end_array();
}

void put_reading(api::Json& json, const Reading* reading) {
  json.key("reading");
  if (reading == nullptr) {
    json.null();
    return;
  }
  json.begin_object().put("serial", reading->serial).put("model", reading->model);
  json.put("firmware", reading->firmware);
  for (const auto& [key, member] : reading_figures) put_figure(json, key, reading->*member);
  put_texts(json, "errors", reading->errors);
  json.end_object();
}

void put_place(api::Json& json, const Drive& drive, Way way) {
  json.put("serial", drive.serial).put("model", drive.model).put("kind", drive.kind);
  put_texts(json, "devices", drive.devices);
  json.put("pci", drive.pci).put_boolean("rotational", drive.rotational);
  put_figure(json, "numaNode", drive.numa_node);
  put_figure(json, "volatileCache", drive.has_cache);
  put_figure(json, "preferredWriteBytes", drive.preferred_write_bytes);
  json.key("disks").begin_array();
  for (const NamedDisk& disk : drive.disks)
    json.begin_object().put_number("server", disk.server).put("path", disk.path).end_object();
  json.end_array().put("way", way_text(way)).put("whyKernel", drive.why_kernel);
  put_texts(json, "seats", drive.seats);
  json.key("resets").number(drive.history.resets);
}

Figure figure_in(const api::Value& value) {
  return value.integer() != nullptr ? Figure(*value.integer()) : std::nullopt;
}

// Times and counts are subtracted and added: they stay far from the ends of their type.
int64_t amount_in(const api::Value& value) {
  return std::clamp<int64_t>(value.integer_or_zero(), 0, INT64_MAX / 4);
}

std::string text_in(const api::Value& value) { return plain_text(value.text_or_empty()); }

std::vector<std::string> texts_in(const api::Value& value) {
  std::vector<std::string> texts;
  for (const api::Value& one : value.elements()) texts.push_back(text_in(one));
  return texts;
}

Reading reading_in(const api::Value& value) {
  Reading reading;
  reading.serial = text_in(value["serial"]);
  reading.model = text_in(value["model"]);
  reading.firmware = text_in(value["firmware"]);
  for (const auto& [key, member] : reading_figures) reading.*member = figure_in(value[key]);
  reading.errors = texts_in(value["errors"]);
  return reading;
}

History history_in(const api::Value& value) {
  History history;
  history.media_errors_seen = figure_in(value["mediaErrorsSeen"]);
  history.pending_sectors_seen = figure_in(value["pendingSectorsSeen"]);
  history.new_errors = amount_in(value["newErrors"]);
  history.new_error_ms = amount_in(value["newErrorMs"]);
  history.resets = amount_in(value["resets"]);
  history.resets_told = amount_in(value["resetsTold"]);
  for (const api::Value& ms : value["resetMs"].elements())
    history.reset_ms.push_back(amount_in(ms));
  return history;
}

Drive drive_in(const api::Value& value) {
  Drive drive;
  drive.serial = text_in(value["serial"]);
  drive.model = text_in(value["model"]);
  drive.kind = text_in(value["kind"]);
  drive.devices = texts_in(value["devices"]);
  drive.pci = text_in(value["pci"]);
  drive.rotational = value["rotational"].boolean_or_false();
  drive.numa_node = figure_in(value["numaNode"]);
  drive.has_cache = figure_in(value["volatileCache"]);
  drive.preferred_write_bytes = figure_in(value["preferredWriteBytes"]);
  for (const api::Value& disk : value["disks"].elements())
    drive.disks.push_back(
        {static_cast<uint8_t>(disk["server"].integer_or_zero()), disk["path"].text_or_empty()});
  const std::string way = value["way"].text_or_empty();
  drive.way = way == "kernel" ? Way::kernel : way == "direct" ? Way::direct : Way::unknown;
  drive.why_kernel = text_in(value["whyKernel"]);
  drive.seats = texts_in(value["seats"]);
  if (value["reading"].object() != nullptr) drive.reading = reading_in(value["reading"]);
  drive.read_ms = amount_in(value["readMs"]);
  drive.valid_until_ms = amount_in(value["validUntilMs"]);
  drive.trouble = text_in(value["trouble"]);
  drive.history = history_in(value);
  return drive;
}

}  // namespace

std::string sheet_json(const Sheet& sheet) {
  api::Json json;
  json.begin_object().key("writtenMs").number(sheet.written_ms);
  json.key("validUntilMs").number(sheet.valid_until_ms).key("drives").begin_array();
  for (const Drive& drive : sheet.drives) {
    put_place(json.begin_object(), drive, drive.way);
    put_reading(json, drive.reading ? &*drive.reading : nullptr);
    json.key("readMs").number(drive.read_ms).key("validUntilMs").number(drive.valid_until_ms);
    json.put("trouble", drive.trouble);
    const History& history = drive.history;
    put_figure(json, "mediaErrorsSeen", history.media_errors_seen);
    put_figure(json, "pendingSectorsSeen", history.pending_sectors_seen);
    json.key("newErrors").number(history.new_errors).key("newErrorMs").number(history.new_error_ms);
    json.key("resetsTold").number(history.resets_told).put_numbers("resetMs", history.reset_ms);
    json.end_object();
  }
  return json.end_array().end_object().take();
}

Result<Sheet> parse_sheet(std::string_view json) {
  SP_TRY(const api::Value value, api::parse_json(json, sheet_bytes_max));
  if (value["drives"].array() == nullptr) return Error(Code::invalid, "it lists no drives");
  Sheet sheet{amount_in(value["writtenMs"]), amount_in(value["validUntilMs"]), {}};
  for (const api::Value& drive : value["drives"].elements())
    sheet.drives.push_back(drive_in(drive));
  return sheet;
}

void put_judged(api::Json& json, const Sheet& sheet, const Drive& drive, int64_t now_ms) {
  const Verdict verdict = judge(sheet, drive, now_ms);
  put_place(json.begin_object(), drive, verdict.way);
  json.put("health", verdict.word()).put("whyUnknown", verdict.why_unknown);
  json.put("failing", verdict.failing).put("worn", verdict.worn).put("hot", verdict.hot);
  put_figure(json, "readingAgeMs", verdict.is_known ? Figure(now_ms - drive.read_ms) : Figure());
  put_reading(json, verdict.is_known ? &*drive.reading : nullptr);
  json.end_object();
}

}  // namespace sp::health
