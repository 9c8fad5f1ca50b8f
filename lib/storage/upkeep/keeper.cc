#include "storage/upkeep/keeper.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/field_codec.h"
#include "cluster/stripe/worth.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/columns.h"

namespace sp::upkeep {

namespace {

constexpr size_t looks_max = 256;            // of one column: more are a pass
constexpr size_t findings_max = 1u << 16;    // stripes of one column that are lost, or wrong
constexpr size_t stripes_waiting_max = 256;  // of one column, to be checked or thawed
constexpr int thaw_again_loans = 10;         // times Tuning::loan_max, after a refusal

void replace_range(std::set<stripe::Stripe>& stripes, stripe::Unit from, stripe::Unit to,
                   const std::set<stripe::Stripe>& by) {
  stripes.erase(stripes.lower_bound({from}), stripes.lower_bound({to}));
  if (stripes.size() < findings_max) stripes.insert(by.begin(), by.end());
}

std::pair<stripe::Unit, io::Instant> first_look(const std::map<stripe::Unit, io::Instant>& looks) {
  return *std::min_element(looks.begin(), looks.end(),
                           [](const auto& a, const auto& b) { return a.second < b.second; });
}

}  // namespace

Keeper::Keeper(Context& context, MovePace& moves) : context_(context), moves_(moves) {
  Columns& columns = *context.columns;
  columns.on_touch = [this](DiskId disk, map::Column column, const stripe::Stripe& stripe) {
    for (const auto& [number, step] : steps_) step->touched(disk, column, stripe);
  };
  columns.on_change = [this](DiskId disk, map::Column column, const stripe::Stripe&) {
    uncounted_.insert({disk, column});
  };
  columns.on_doubt = [this](DiskId disk, map::Column column, const stripe::Stripe& stripe) {
    look_at({disk, column}, stripe.unit, limits::server_tick);
  };
  columns.on_scrubbed = [this](DiskId disk, map::Column column, const stripe::Stripe& stripe) {
    look_for({disk, column}, stripe, &Duty::to_check);
  };
  // Once the rest is in copies, a write to what is lost ends the stripe, and with it the finding.
  columns.on_lost = [this](const Seat& seat, const stripe::Stripe& stripe,
                           const std::function<void(bool)>& then) {
    ask_whether_noted(
        context_, seat, stripe,
        [this, key = Key(seat.disk.id, seat.column), stripe, then](const Result<bool>& noted) {
          if (noted.ok()) look_for(key, stripe, &Duty::to_thaw);
          then(noted.ok() && *noted);
        });
  };
  context.exchange.listen<wire::LookAt>([this](const wire::LookAt& told) {
    for (const stripe::Unit unit : told.units)
      if (unit < stripe::behind_all_units && unit.index < stripe::places)
        look_at({told.disk, told.column}, unit, {});
  });
}

void Keeper::map_changed(const std::vector<map::Change>& changes) {
  follows_all_ |= changes.empty();
  for (const map::Change& change : changes) {
    if (change.table == map::Table::band) {
      if (const auto band = map::decode_value<SetId>(change.key)) bands_changed_.insert(*band);
    } else if (change.table == map::Table::service) {
      const auto id = map::decode_value<ServiceId>(change.key);
      follows_all_ |= id && id->kind == ServiceKind::server;
    } else {
      follows_all_ |= change.table == map::Table::disk || change.table == map::Table::coding;
    }
  }
}

void Keeper::tick() {
  if (std::exchange(follows_all_, false)) follow_all();
  for (const SetId band : std::exchange(bands_changed_, {})) follow(band);
  follow_fills();
  while (!waiting_.empty() && waiting_.begin()->first <= context_.now()) {
    const Key key = waiting_.begin()->second;
    plan(key, duties_.at(key));
  }
  start_some();
  count_blocks();
}

// Waste that was left alone is looked at again when a disk has become fuller. A fill that wavers
// around a step begins one pass only.
void Keeper::follow_fills() {
  constexpr uint32_t wavering_percent = 1;
  if (duties_.empty()) return;
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    const uint32_t fill = disk->fill_percent(), one_in = stripe::waste_one_in(fill);
    uint32_t& before = waste_one_in_.try_emplace(id, one_in).first->second;
    before = std::min(before, stripe::waste_one_in(fill + wavering_percent));
    if (one_in <= before) continue;
    before = one_in;
    for (auto& [key, duty] : duties_) {
      if (key.first != id) continue;
      duty.pass_again = true;
      if (!duty.turn) plan(key, duty);
    }
  }
}

// A disk may be back for which some have waited.
void Keeper::follow_all() {
  std::vector<Key> keys;
  for (auto& [key, duty] : duties_) {
    keys.push_back(key);
    duty.rests_until = {};
    duty.rest = {};
  }
  for (const Key& key : keys) follow(key);
  for (const auto& [id, band] : context_.map().bands) take_up(band);
  bands_changed_.clear();
}

void Keeper::follow(SetId band) {
  std::vector<Key> keys;
  for (const auto& [id, disk] : context_.disks)
    for (auto at = duties_.lower_bound({id, {band, 0}});
         at != duties_.end() && at->first.first == id && at->first.second.band == band; ++at)
      keys.push_back(at->first);
  for (const Key& key : keys) follow(key);
  if (const map::Band* const row = map::band_of(context_.map(), band)) take_up(*row);
}

void Keeper::take_up(const map::Band& band) {
  for (size_t position = 0; position < band.columns.size(); ++position)
    for (const DiskId disk : {band.columns[position], band.wanted[position]}) {
      const Key key{disk, {band.id, static_cast<uint8_t>(position)}};
      if (context_.disks.contains(disk) && !duties_.contains(key)) follow(key);
    }
}

void Keeper::follow(const Key& key) {
  const auto seat = seat_of(context_, key.first, key.second);
  if (!seat) return forget(key);
  Duty& duty = duties_[key];
  if (!duty.post.seat(context_)) {
    unplan(key, duty);
    Duty fresh;
    fresh.post = Post::of(*seat);
    fresh.fills = !seat->serves();
    fresh.pass = Pass{fresh.fills};
    fresh.lost = std::move(duty.lost);
    fresh.wrong = std::move(duty.wrong);
    fresh.blocks = duty.blocks;
    if (fresh.fills) {
      fresh.bytes_made = duty.bytes_made;
    } else if (duty.fills) {
      wire::ColumnNews& filled = filled_[{key.first, key.second.band.group}];
      filled.stripes_all += duty.stripes_all;
      filled.bytes_made += duty.bytes_made;
    }
    duty = std::move(fresh);
    uncounted_.insert(key);
  }
  plan(key, duty);
}

void Keeper::forget(const Key& key) {
  const auto duty = duties_.find(key);
  if (duty == duties_.end()) return;
  unplan(key, duty->second);
  duties_.erase(duty);
}

void Keeper::look_at(const Key& key, stripe::Unit unit, io::Duration after) {
  const auto found = duties_.find(key);
  if (found == duties_.end()) return;  // it begins with a pass
  Duty& duty = found->second;
  const io::Instant at = context_.now() + after;
  io::Instant& when = duty.looks.try_emplace(unit, at).first->second;
  when = std::min(when, at);
  if (duty.looks.size() > looks_max) {
    duty.looks.clear();
    duty.pass_again = true;
  }
  if (!duty.turn) plan(key, duty);
}

void Keeper::look_for(const Key& key, const stripe::Stripe& stripe,
                      std::set<stripe::Stripe> Duty::*what) {
  const auto duty = duties_.find(key);
  if (duty == duties_.end() || (duty->second.*what).size() >= stripes_waiting_max) return;
  (duty->second.*what).insert(stripe);
  look_at(key, stripe.unit, {});
}

void Keeper::unplan(const Key& key, Duty& duty) {
  if (duty.wakes) waiting_.erase({*duty.wakes, key});
  if (duty.turn) ready_.erase(*duty.turn);
  duty.wakes.reset();
  duty.turn.reset();
}

void Keeper::plan(const Key& key, Duty& duty) {
  unplan(key, duty);
  if (duty.step != 0) return;
  const io::Instant now = context_.now();
  if (!duty.pass && (std::exchange(duty.pass_again, false) || now >= duty.pass_at)) {
    duty.pass = Pass{};
    duty.stripes_passed = 0;
  }
  io::Instant due = duty.pass || duty.is_filled ? now : duty.pass_at;
  if (!duty.looks.empty()) due = std::min(due, first_look(duty.looks).second);
  due = std::max(due, duty.rests_until);
  if (due > now) {
    duty.wakes = due;
    waiting_.insert({due, key});
  } else {
    duty.turn = Turn{rank(duty), ++number_last_, key};
    ready_.insert(*duty.turn);
  }
}

// Who counts and looks is done soon, and coders wait for the latter.
int Keeper::rank(const Duty& duty) const {
  const map::Band* const band = map::band_of(context_.map(), duty.post.column.band);
  const size_t lacking =
      band == nullptr ? 0 : band->columns.size() - map::columns_serving(context_.map(), *band);
  if (duty.fills && lacking >= map::parity_columns) return 0;
  if (!duty.pass || duty.pass->counts) return 1;
  if (lacking > 0) return duty.fills ? 2 : 3;
  return 4;
}

// The column is being filled, and is still on its old disk.
bool Keeper::is_move(const Duty& duty) const {
  const map::Band* const band = map::band_of(context_.map(), duty.post.column.band);
  return duty.fills && band != nullptr &&
         map::columns_serving(context_.map(), *band) == band->columns.size();
}

void Keeper::start_some() {
  while (!ready_.empty() && steps_.size() - compares_ < std::max(context_.tuning.recoveries, 1u)) {
    const Key key = std::get<Key>(*ready_.begin());
    Duty& duty = duties_.at(key);
    unplan(key, duty);
    start(key, duty);
  }
}

void Keeper::start(const Key& key, Duty& duty) {
  const auto seat = duty.post.seat(context_);
  if (!seat) return follow(key);
  if (!context_.columns->open(*seat)) {
    duty.trouble = "old columns are being removed";
    rest(duty);
    return plan(key, duty);
  }
  if (is_move(duty) && !duty.is_filled && !moves_.has_credit()) {
    SP_PROBE(upkeep_column_move_waits);
    duty.rests_until = context_.now() + limits::server_tick;
    return plan(key, duty);
  }
  const bool may_look = !duty.looks.empty() && first_look(duty.looks).second <= context_.now();
  const bool looks = may_look && !(duty.looked_last && (duty.pass || duty.is_filled));
  duty.looked_last = looks;
  if (!looks && duty.is_filled && !duty.pass) return tell_filled(key, duty);
  KeeperStep::Order order;
  if (looks) {
    order.from = first_look(duty.looks).first;
    order.to = behind(order.from);
    duty.looks.erase(order.from);
  } else if (duty.pass) {
    if (duty.pass->counts) order.mode = KeeperStep::Mode::count;
    order.from = duty.pass->at;
    order.to = stripe::behind_all_units;
    order.check = duty.wrong;
  } else {
    return plan(key, duty);
  }
  order.check.insert(duty.to_check.begin(), duty.to_check.end());
  order.thaw = duty.to_thaw;
  const uint64_t number = number_last_ + 1;
  duty.step =
      run(*seat, order, [this, key, number, order, looks](const KeeperStep::Outcome& outcome) {
        const auto duty = duties_.find(key);
        if (duty != duties_.end() && duty->second.step == number) {
          duty->second.step = 0;
          stepped(key, duty->second, order, !looks, outcome);
          plan(key, duty->second);
        }
        start_some();
      });
}

uint64_t Keeper::run(const Seat& seat, KeeperStep::Order order, KeeperStep::Done done) {
  const uint64_t number = ++number_last_;
  const auto step = std::make_shared<KeeperStep>(
      context_, seat, std::move(order),
      [this, number, done = std::move(done)](const KeeperStep::Outcome& outcome) {
        steps_.erase(number);
        done(outcome);
      });
  steps_[number] = step;
  step->start();
  return number;
}

void Keeper::stepped(const Key& key, Duty& duty, const KeeperStep::Order& order, bool of_pass,
                     const KeeperStep::Outcome& outcome) {
  duty.bytes_made += outcome.bytes_made;
  if (is_move(duty)) moves_.charge(outcome.bytes_made);
  if (!outcome.trouble.empty()) duty.trouble = outcome.trouble;
  const bool came_on = outcome.listed && !outcome.stopped && outcome.to > order.from;
  if (!came_on || (!of_pass && !outcome.trouble.empty())) {
    if (outcome.trouble.empty()) duty.rest = {};  // notes are being read
    rest(duty);
    if (!of_pass) look_at(key, order.from, {});
    // The disk is full. Stripes that it has got may have gone since, and only a pass drops those.
    // Beginning again ends the rests, so it waits for the longest one.
    if (of_pass && outcome.stopped && duty.fills && duty.rest >= context_.tuning.coder_rest_max) {
      duty.pass = Pass{};
      duty.stripes_passed = 0;
    }
    return;
  }
  if (order.mode == KeeperStep::Mode::keep) {
    std::set<stripe::Stripe> wrong = outcome.wrong;
    for (auto at = duty.wrong.lower_bound({order.from});
         at != duty.wrong.end() && at->unit < outcome.to; ++at)
      if (outcome.unchecked.contains(*at) || (!order.check.contains(*at) && outcome.stripes > 0))
        wrong.insert(*at);
    replace_range(duty.wrong, order.from, outcome.to, wrong);
    replace_range(duty.lost, order.from, outcome.to, outcome.lost);
    const auto is_done = [&](const std::set<stripe::Stripe>& ordered) {
      return [&](const stripe::Stripe& stripe) {
        return stripe.unit >= order.from && stripe.unit < outcome.to && ordered.contains(stripe);
      };
    };
    std::erase_if(duty.to_check, is_done(order.check));
    std::erase_if(duty.to_thaw, is_done(order.thaw));
  }
  if (of_pass) passed(duty, order.from, outcome);
  if (outcome.thaw_refused) duty.thaws_again = true;
  if (!duty.pass && std::exchange(duty.thaws_again, false))
    duty.pass_at =
        std::min(duty.pass_at, context_.now() + context_.tuning.loan_max * thaw_again_loans);
  if (!duty.pass && !duty.is_filled) {
    duty.trouble.clear();
    duty.rest = {};
  }
  if (order.mode != KeeperStep::Mode::keep) return;
  for (const stripe::Unit unit : outcome.again) look_at(key, unit, context_.tuning.walk_rest_least);
}

// A stripe that cannot be made now holds up no other: the pass goes on, and comes back to it.
void Keeper::passed(Duty& duty, stripe::Unit from, const KeeperStep::Outcome& outcome) {
  Pass& pass = *duty.pass;
  pass.at = outcome.to;
  if (!outcome.trouble.empty() && !pass.missing_from && !SP_PLANTED_BUG(column_filled_early)) {
    pass.missing_from = from;
    pass.stripes_before = duty.stripes_passed;
  }
  if (!pass.missing_from) {
    duty.trouble.clear();
    duty.rest = {};
  }
  if (pass.counts) duty.stripes_all += outcome.stripes;
  duty.stripes_passed += outcome.whole + outcome.lost.size();
  duty.stripes_made = std::max(duty.stripes_made, duty.stripes_passed);
  duty.stripes_all = std::max(duty.stripes_all, duty.stripes_made);
  if (pass.at < stripe::behind_all_units) return;
  if (pass.counts) {
    pass = Pass{};
  } else if (pass.missing_from) {
    duty.stripes_passed = pass.stripes_before;
    pass = Pass{false, *pass.missing_from};
    rest(duty);
  } else {
    duty.pass.reset();
    duty.pass_at = context_.now() + context_.tuning.keeper_period;
    duty.is_filled = duty.fills;
  }
}

void Keeper::rest(Duty& duty) {
  const io::Duration least = limits::server_tick / 2;
  duty.rest = std::max(least, std::min(duty.rest * 2, context_.tuning.coder_rest_max));
  duty.rests_until = context_.now() + duty.rest;
}

// Once it is agreed the row is another one, and so is the duty.
void Keeper::tell_filled(const Key& key, Duty& duty) {
  duty.step = ++number_last_;
  context_.member.command(
      map::ColumnFilled{key.second.band, duty.post.revision, key.second.position, key.first},
      [this, weak = std::weak_ptr<char>(alive_), key,
       number = duty.step](const Result<uint64_t>& agreed) {
        if (!weak.lock()) return;
        const auto duty = duties_.find(key);
        if (duty == duties_.end() || duty->second.step != number) return;
        duty->second.step = 0;
        duty->second.trouble = agreed.ok() ? "" : agreed.error().message();
        rest(duty->second);
        follow(key);
      });
}

}  // namespace sp::upkeep
