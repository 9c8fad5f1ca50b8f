#include "sim/knobs.h"

#include <algorithm>
#include <charconv>

#include "platform/base/checksum.h"
#include "platform/io/random.h"
#include "sim/fault/damage_knobs.h"

namespace sp::sim {

namespace {

template <class... Values>
constexpr KnobRow make_row(bool range, std::string_view name, std::string_view what, int64_t least,
                           int64_t most, int64_t simplest, Values... values) {
  return {name, what, least, most, simplest, range, {values...}, sizeof...(values)};
}

constexpr KnobRow rows[] = {
#define SP_KNOB(name, ...) make_row(false, #name, __VA_ARGS__),
#define SP_KNOB_RANGE(name, ...) make_row(true, #name, __VA_ARGS__),
#include "sim/knobs.def"
#undef SP_KNOB
#undef SP_KNOB_RANGE
};

int64_t draw(uint64_t seed, const KnobRow& row) {
  io::SeededRandom random(mix64(seed * 0x9e3779b97f4a7c15ull + 1) ^ crc64(as_bytes(row.name)));
  if (row.range)
    return row.values[0] + static_cast<int64_t>(random.below(
                               static_cast<uint64_t>(row.values[1] - row.values[0] + 1)));
  return row.values[random.below(row.value_count)];
}

}  // namespace

std::span<const KnobRow> knob_rows() { return rows; }

Result<std::pair<Knob, int64_t>> parse_pin(std::string_view text) {
  const size_t equals = text.find('=');
  const std::string_view name = text.substr(0, equals);
  const auto row =
      std::find_if(std::begin(rows), std::end(rows), [&](const auto& r) { return r.name == name; });
  if (row == std::end(rows))
    return Error(Code::invalid, "no knob '" + std::string(name) + "'; see --list-knobs");
  int64_t value = 0;
  const std::string_view digits = equals == text.npos ? "" : text.substr(equals + 1);
  const auto [end, wrong] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  if (wrong != std::errc() || end != digits.data() + digits.size() || value < row->least ||
      value > row->most)
    return Error(Code::invalid, "'" + std::string(text) + "': " + std::string(name) +
                                    " is a number from " + std::to_string(row->least) + " to " +
                                    std::to_string(row->most));
  if (name == "coding" && value != 0 && value != 2 && value != 4 && value != 8)
    return Error(Code::invalid, "'" + std::string(text) + "': coding is 0, 2, 4 or 8");
  return std::pair(static_cast<Knob>(row - std::begin(rows)), value);
}

std::string pins_text(const Pins& pins) {
  std::string text;
  for (const auto& [knob, value] : pins)
    text +=
        " --set " + std::string(rows[static_cast<size_t>(knob)].name) + "=" + std::to_string(value);
  return text;
}

Knobs::Knobs(uint64_t seed, const Pins& pins) {
  for (size_t i = 0; i < knob_count; ++i) values_[i] = draw(seed, rows[i]);
  for (const auto& [knob, value] : pins) values_[static_cast<size_t>(knob)] = value;
  // Hosts rely on their reads and writes.
  int64_t& targets = values_[static_cast<size_t>(Knob::targets)];
  const bool asked_for = targets != 0 && pins.contains(Knob::targets);
  for (const Knob knob : {Knob::slots, Knob::beyond}) {
    int64_t& value = values_[static_cast<size_t>(knob)];
    if (asked_for && !pins.contains(knob)) value = 0;
    if (value != 0) targets = 0;
  }
  // A node that joins a cluster which requires keys needs a ticket.
  int64_t& node_keys = values_[static_cast<size_t>(Knob::node_keys)];
  if (node_keys == 2 && (pins.contains(Knob::w_join) || pins.contains(Knob::w_leave)))
    node_keys = 1;
  if (node_keys == 2)
    values_[static_cast<size_t>(Knob::w_join)] = values_[static_cast<size_t>(Knob::w_leave)] = 0;
  fit_to_rooms(pins);
  make_room_for_coding(pins);
  make_room_for_drill(pins);
  make_room_for_shape(pins);
}

// Unless they are pinned, rooms give way to what is rare and does not work in them.
void Knobs::fit_to_rooms(const Pins& pins) {
  const auto value = [this](Knob knob) -> int64_t& { return values_[static_cast<size_t>(knob)]; };
  int64_t& rooms = value(Knob::rooms);
  const int64_t nodes = std::max<int64_t>(value(Knob::nodes), 4);
  const std::pair<Knob, int64_t> needs[] = {
      {Knob::nodes, pins.contains(Knob::nodes) ? nodes : nodes - nodes % 2},
      {Knob::witness, 1},
      {Knob::copies, 3},
      {Knob::older, 0},
      {Knob::small, 0},
      {Knob::copies_ms, 0},
      {Knob::beyond, 0},
      {Knob::coding, 0},
      {Knob::drill, 0},
      {Knob::slots, 0}};
  if (!pins.contains(Knob::rooms)) {
    for (const auto& [knob, needed] : needs)
      if (pins.contains(knob) && value(knob) != needed) rooms = 0;
    for (const Knob rare : {Knob::coding, Knob::drill, Knob::slots, Knob::small})
      if (value(rare) > 0) rooms = 0;
  }
  if (rooms == 0) return;
  for (const auto& [knob, needed] : needs) value(knob) = needed;
}

// A drill needs four servers that start when it says so, and a majority without any one node.
void Knobs::make_room_for_drill(const Pins& pins) {
  const auto value = [this](Knob knob) -> int64_t& { return values_[static_cast<size_t>(knob)]; };
  int64_t& drill = value(Knob::drill);
  const std::pair<Knob, int64_t> needs[] = {
      {Knob::nodes, std::max<int64_t>(value(Knob::nodes), 4)},
      {Knob::copies, 3},
      {Knob::min_copies, std::min<int64_t>(value(Knob::min_copies), 2)},
      {Knob::slots, 0},
      {Knob::beyond, 0},
      {Knob::disk_haste, 1},
      {Knob::w_leave, 0},
      {Knob::w_voting, 0},
      {Knob::w_lie, 0},
      {Knob::w_rot, 0}};
  for (const auto& [knob, needed] : needs)
    if (drill < 0 || (pins.contains(knob) && value(knob) != needed && !pins.contains(Knob::drill)))
      drill = 0;
  if (drill == 0) return;
  for (const auto& [knob, needed] : needs) value(knob) = needed;
}

void Knobs::make_room_for_coding(const Pins& pins) {
  const auto value = [this](Knob knob) -> int64_t& { return values_[static_cast<size_t>(knob)]; };
  int64_t& k = value(Knob::coding);
  const std::pair<Knob, int64_t> needs[] = {
      {Knob::nodes, k + 2}, {Knob::copies, 3}, {Knob::sets, k}};
  if (!pins.contains(Knob::coding)) {
    for (const auto& [knob, least] : needs)
      if (pins.contains(knob) && value(knob) < least) k = 0;
  }
  if (k == 0) return;
  for (const auto& [knob, least] : needs) value(knob) = std::max(value(knob), least);
  // Two places in each object, and some across its end.
  if (!pins.contains(Knob::stride) && value(Knob::stride) == 1) value(Knob::stride) = 511;
}

// A small cluster, and changes of the copies, give way to the runs that need a certain cluster.
void Knobs::make_room_for_shape(const Pins& pins) {
  const auto value = [this](Knob knob) -> int64_t& { return values_[static_cast<size_t>(knob)]; };
  const auto wish = [&](Knob knob, int64_t wished) {
    if (!pins.contains(knob)) value(knob) = wished;
  };
  const auto is_pinned = [&pins](Knob knob) { return pins.contains(knob); };
  constexpr Knob rivals[] = {Knob::coding, Knob::drill, Knob::slots, Knob::beyond, Knob::rooms};
  constexpr Knob shaping[] = {Knob::nodes, Knob::witness, Knob::copies, Knob::min_copies};
  for (const Knob own : {Knob::small, Knob::copies_ms}) {
    if (is_pinned(own) && value(own) != 0)
      for (const Knob rival : rivals) wish(rival, 0);
  }
  if (std::ranges::any_of(rivals, value) || std::ranges::any_of(shaping, is_pinned)) {
    wish(Knob::small, 0);
    wish(Knob::copies_ms, 0);
  }
  constexpr int64_t two_servers = 2, growing = 3;
  const int64_t shape = value(Knob::small);
  if (shape != growing && value(Knob::copies_ms) != 0)
    for (const Knob knob : damage_knobs) wish(knob, 0);
  if (shape == 0) return;
  wish(Knob::nodes, shape == two_servers ? 2 : 1);
  wish(Knob::witness, shape == two_servers ? 1 : 0);
  if (shape != two_servers) wish(Knob::disks, shape == growing ? value(Knob::disks) + 1 : 3);
  wish(Knob::copies, 2);
  wish(Knob::min_copies, 1);
  wish(Knob::spares, shape == growing ? 2 : 0);
  if (shape != growing) return;
  wish(Knob::copies_ms, 1500);
  wish(Knob::node_keys, std::min<int64_t>(value(Knob::node_keys), 1));
  wish(Knob::w_join, 30);
}

std::string Knobs::text() const {
  std::string text;
  for (size_t i = 0; i < knob_count; ++i) {
    if (i > 0) text += ' ';
    text += std::string(rows[i].name) + "=" + std::to_string(values_[i]);
  }
  return text;
}

}  // namespace sp::sim
