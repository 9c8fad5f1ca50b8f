#include "rescue/rebuild/donors.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cluster/map/host_secrets.h"
#include "rescue/rebuild/bands.h"
#include "rescue/rebuild/items.h"

namespace sp::rescue {

namespace {

// From this feature level on no server is so old that it leaves the store out.
constexpr uint32_t level_of_kept_buckets = 9;

bool may_lack_buckets(const map::Map& state, const Source& source) {
  return source.disk && state.buckets.empty() &&
         state.cluster.feature_level < level_of_kept_buckets;
}

bool is_replaced(const std::optional<Donor>& kept, const map::Mark& by) {
  return !kept || is_newer(by, kept->mark);
}

Donor donor_of(const map::Map& state, const Source& source) {
  return {
      fmt::format("{} (index {}, {})", source.name(), state.index, date_text(source.written_ms)),
      mark_of(state),
      {}};
}

void complete_buckets(map::Map& state, const std::optional<Donor>& donor,
                      std::vector<Remark>& remarks) {
  if (!donor)
    return remarks.push_back({"key-value",
                              "the state has no buckets; disks of version 0.1 keep none. If there "
                              "were policies, sites or plans, give a saved state or a beacon.log "
                              "too, or set them again"});
  state.buckets = donor->rows.buckets;
  if (!state.buckets.empty())
    remarks.push_back({"key-value", fmt::format("{} buckets, with policies, sites and plans, are "
                                                "those of {}; make later changes again",
                                                state.buckets.size(), donor->name)});
}

// A host that was deleted and made again has another number.
const map::HostSecret* secret_in(const std::optional<Donor>& donor, const map::TargetHost& host) {
  if (!donor) return nullptr;
  const auto same = donor->rows.target_hosts.find(host.name);
  const auto row = donor->rows.host_secrets.find(host.name);
  if (same == donor->rows.target_hosts.end() || same->second.number != host.number ||
      row == donor->rows.host_secrets.end() || map::is_lost(row->second))
    return nullptr;
  return &row->second;
}

void complete_secrets(map::Map& state, const std::optional<Donor>& donor,
                      std::vector<Remark>& remarks) {
  std::vector<std::string> taken, lost;
  for (const auto& [name, host] : state.target_hosts) {
    const auto row = state.host_secrets.find(name);
    if (row == state.host_secrets.end() || !map::is_lost(row->second)) continue;
    const bool is_readable = !donor || donor->rows.sealings.empty() ||
                             state.cluster.feature_level >= map::level_of_sealing;
    const map::HostSecret* const known = is_readable ? secret_in(donor, host) : nullptr;
    if (known != nullptr) row->second = *known;
    (known != nullptr ? taken : lost).push_back(name);
  }
  if (donor && !taken.empty()) {  // sealed secrets need their keys
    state.sealings.insert(donor->rows.sealings.begin(), donor->rows.sealings.end());
    state.secret_keys.insert(donor->rows.secret_keys.begin(), donor->rows.secret_keys.end());
  }
  if (donor && !taken.empty())
    remarks.push_back({"secrets", fmt::format("of host {} are those of {}; set again those that "
                                              "were changed later",
                                              listed(taken), donor->name)});
  if (!lost.empty())
    remarks.push_back({"secrets", fmt::format("of host {} are not on disks, and such a host is "
                                              "refused: give a saved state or a beacon.log too, or "
                                              "set them again with 'sp-target update-host'",
                                              listed(lost))});
}

}  // namespace

void lock_hosts(map::Map& state, io::Random& random) {
  for (auto& [name, row] : state.host_secrets) {
    if (!row.secret.empty()) continue;
    std::array<std::byte, 24> unknown{};
    random.fill(unknown);
    row.secret = std::string(map::lost_secret_prefix) + to_hex(unknown);
  }
}

void note_donor(Donors& donors, const map::Map& state, const Source& source) {
  if (!may_lack_buckets(state, source) && is_replaced(donors.buckets, mark_of(state)))
    donors.buckets.emplace(donor_of(state, source)).rows.buckets = state.buckets;
  const bool has_secrets = std::ranges::any_of(
      state.host_secrets, [](const auto& entry) { return !map::is_lost(entry.second); });
  if (!has_secrets || !is_replaced(donors.secrets, mark_of(state))) return;
  map::Map& rows = donors.secrets.emplace(donor_of(state, source)).rows;
  rows.target_hosts = state.target_hosts;
  rows.host_secrets = state.host_secrets;
  rows.sealings = state.sealings;
  rows.secret_keys = state.secret_keys;
}

void add(Donors& donors, Donors more) {
  if (more.buckets && is_replaced(donors.buckets, more.buckets->mark))
    donors.buckets = std::move(more.buckets);
  if (more.secrets && is_replaced(donors.secrets, more.secrets->mark))
    donors.secrets = std::move(more.secrets);
}

std::vector<Remark> complete_state(map::Map& state, const Source& source, const Donors& donors) {
  std::vector<Remark> remarks;
  if (may_lack_buckets(state, source)) complete_buckets(state, donors.buckets, remarks);
  complete_secrets(state, donors.secrets, remarks);
  return remarks;
}

}  // namespace sp::rescue
