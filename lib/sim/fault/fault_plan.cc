#include "sim/fault/fault_plan.h"

#include <charconv>

#include "platform/base/checksum.h"
#include "platform/io/random.h"

namespace sp::sim {

namespace {

constexpr size_t kind_count = static_cast<size_t>(FaultKind::count);
constexpr size_t first_weight = static_cast<size_t>(Knob::w_service);
static_assert(first_weight + kind_count - 1 == static_cast<size_t>(Knob::w_apart));
constexpr size_t numbers_max = 1'000'000;

// Of the kinds from `first` to before `end`.
void add_faults(std::vector<Fault>& faults, const Knobs& knobs, FaultKind first, FaultKind end,
                Knob interval, io::SeededRandom random, io::Duration time) {
  const auto weight = [&knobs](size_t kind) -> uint32_t {
    if (static_cast<FaultKind>(kind) == FaultKind::journal && !has_journals(knobs)) return 0;
    return knobs.number(static_cast<Knob>(first_weight + kind));
  };
  uint64_t total = 0;
  for (auto kind = static_cast<size_t>(first); kind < static_cast<size_t>(end); ++kind)
    total += weight(kind);
  if (total == 0) return;
  const auto interval_us = static_cast<uint64_t>(knobs[interval]) * 1000;
  for (io::Duration at{};;) {
    at += std::chrono::microseconds(1000 + random.below(interval_us));
    if (at >= time) return;
    auto kind = static_cast<size_t>(first);
    for (uint64_t draw = random.below(total); draw >= weight(kind); ++kind) draw -= weight(kind);
    faults.push_back(
        {static_cast<uint32_t>(faults.size()), static_cast<FaultKind>(kind), at, random.number()});
  }
}

}  // namespace

bool has_journals(const Knobs& knobs) {
  return knobs[Knob::journals] != 0 && knobs[Knob::direct] == 0 && knobs[Knob::drill] <= 0 &&
         knobs[Knob::beyond] == 0;
}

std::string_view fault_name(FaultKind kind) {
  return knob_rows()[first_weight + static_cast<size_t>(kind)].name.substr(2);
}

std::vector<Fault> plan_faults(uint64_t seed, const Knobs& knobs, io::Duration time) {
  std::vector<Fault> faults;
  add_faults(faults, knobs, FaultKind::service, FaultKind::target, Knob::interval_ms,
             io::SeededRandom(mix64(seed ^ 0xfa17u)), time);
  if (knobs[Knob::targets] != 0)
    add_faults(faults, knobs, FaultKind::target, FaultKind::count, Knob::target_ms,
               io::SeededRandom(mix64(seed ^ 0x7a46e7u)), time);
  return faults;
}

Result<FaultNumbers> parse_fault_numbers(std::string_view text) {
  FaultNumbers numbers;
  while (!text.empty()) {
    const std::string_view part = text.substr(0, text.find(','));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    uint32_t first = 0, last = 0;
    const char* const end = part.data() + part.size();
    auto [at, wrong] = std::from_chars(part.data(), end, first);
    last = first;
    if (wrong == std::errc() && at != end && *at == '-')
      std::tie(at, wrong) = [&, from = at + 1] {
        const auto parsed = std::from_chars(from, end, last);
        return std::pair(parsed.ptr, parsed.ec);
      }();
    if (wrong != std::errc() || at != end || last < first || last - first >= numbers_max)
      return Error(Code::invalid,
                   "'" + std::string(part) + "' is no number of a fault and no range like 3-7");
    for (uint32_t number = first; number <= last; ++number) numbers.insert(number);
  }
  return numbers;
}

std::string fault_numbers_text(const FaultNumbers& numbers) {
  std::string text;
  for (auto at = numbers.begin(); at != numbers.end();) {
    const uint32_t first = *at;
    uint32_t last = first;
    for (++at; at != numbers.end() && *at == last + 1; ++at) ++last;
    if (!text.empty()) text += ',';
    text += std::to_string(first);
    if (last != first) text += "-" + std::to_string(last);
  }
  return text;
}

}  // namespace sp::sim
