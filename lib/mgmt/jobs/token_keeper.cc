#include "mgmt/jobs/token_keeper.h"

#include <algorithm>

#include "mgmt/gate.h"

namespace sp::api {

namespace {

constexpr auto facts_told_every = std::chrono::milliseconds(250);
constexpr auto uses_proposed_every = std::chrono::seconds(10);
constexpr int64_t use_precision_ms = 600'000;
constexpr size_t uses_per_command_max = 256;

}  // namespace

TokenKeeper::TokenKeeper(std::shared_ptr<Core> core)
    : core_(std::move(core)), gate_(core_->options.access.gate), timer_(core_->host.reactor) {
  if (!gate_) return;
  follow({});
  look();
}

void TokenKeeper::follow(const std::vector<map::Change>& changes) {
  if (!gate_) return;
  if (changes.empty() || std::ranges::count(changes, map::Table::token, &map::Change::table) > 0)
    gate_->set_rows(core_->member.map().tokens);
  tell_facts();
}

void TokenKeeper::look() {
  timer_.arm(facts_told_every, [this] { look(); });
  tell_facts();
  const io::Instant now = core_->host.clock.now();
  if (now < next_proposal_ || now >= core_->member.lease_until()) return;
  next_proposal_ = now + uses_proposed_every;
  propose_uses();
}

void TokenKeeper::tell_facts() {
  const map::Map& map = core_->member.map();
  gate_->set_facts(map.cluster.api_tls_required, core_->time_ms(),
                   map.index != 0 && core_->host.clock.now() < core_->member.lease_until());
}

void TokenKeeper::propose_uses() {
  const auto& tokens = core_->member.map().tokens;
  map::NoteTokenUse note;
  for (const auto& [digest, use] : gate_->uses()) {
    const auto found = tokens.find(use.id);
    if (found == tokens.end()) continue;
    const map::Token& row = found->second;
    const int64_t agreed_ms = digest == row.digest ? row.used_ms : row.old_used_ms;
    if (use.used_ms - agreed_ms >= use_precision_ms) note.uses.push_back(use);
    if (note.uses.size() == uses_per_command_max) break;
  }
  // After a failure the same uses are due again.
  if (!note.uses.empty()) core_->member.command(note, [](const Result<uint64_t>&) {});
}

}  // namespace sp::api
