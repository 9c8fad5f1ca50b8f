#include "storage/upkeep/coding_pace.h"

#include <algorithm>

#include "cluster/map/band_rules.h"
#include "cluster/map/heal_rules.h"
#include "platform/base/planted.h"

namespace sp::upkeep {

namespace {
constexpr uint32_t looks_of_tick = 1024;
constexpr int64_t marks_of_age = 24;  // so an object is coded a 24th of the time late at most
constexpr size_t marks_max = 64;      // of a set
constexpr io::Duration mark_pause_max = std::chrono::minutes(1);
constexpr double saved_up_seconds = 0.1;
constexpr io::Duration ages_asked_each = std::chrono::seconds(1);
constexpr uint64_t ten_years_ms = map::coding_after_ms * 3650;
}  // namespace

CodingPace::CodingPace(Context& context) : context_(context), ticked_(context.now()) {
  context.exchange.serve<wire::AskAges>([this](const wire::AskAges& request, const Buffer&,
                                               const auto& answer) { answer(ages(request), {}); });
}

io::Duration CodingPace::after(GroupId group) const {
  const map::Coding* const coding = map::coding_of(context_.map(), group);
  return std::chrono::milliseconds(
      std::min(coding == nullptr ? map::coding_after_ms : coding->after_ms, ten_years_ms));
}

void CodingPace::tick() {
  const io::Instant now = context_.now();
  const double seconds = std::chrono::duration<double>(now - std::exchange(ticked_, now)).count();
  for (auto& [disk, pace] : rebuilds_) pace.tick(requests() != requests_at_tick_);
  looks = looks_of_tick;
  moves.tick(map::move_rate(context_.map().cluster), seconds);
  requests_before_ = std::exchange(requests_at_tick_, requests());
  io::Duration pause = mark_pause_max;
  std::erase_if(owed_,
                [&](const auto& owed) { return !context_.map().codings.contains(owed.first); });
  for (const auto& [group, coding] : context_.map().codings) {
    const auto rate = static_cast<double>(coding.bytes_per_second);
    owed_[group] = std::max(owed_[group] - rate * seconds, -rate * saved_up_seconds);
    if (coding.after_ms > 0) pause = std::min(pause, after(group) / marks_of_age);
  }
  if (now - marked_ >= pause) mark();
  if (now >= ask_next_ && !context_.map().codings.empty()) ask_ages();
}

// A primary asks its copies, and a copy its primary: those have a connection anyway.
void CodingPace::ask_ages() {
  ask_next_ = context_.now() + ages_asked_each;
  std::erase_if(asked_, [&](const auto& asked) { return context_.row(asked.first) == nullptr; });
  std::map<ServiceId, std::vector<SetId>> wanted;
  for (const auto& [id, disk] : context_.disks) {
    for (const auto& [set, replica] : disk->replicas) {
      const map::DiskSet* const row = context_.row(set);
      if (row == nullptr || !context_.map().codings.contains(set.group)) continue;
      for (const DiskId other : row->acting) {
        const ServiceId server = context_.place(other).server;
        if (server != context_.self.service && context_.map().disk_serves(other) &&
            !asked_.contains({set, server}))
          wanted[server].push_back(set);
        if (row->acting.front() != id) break;
      }
    }
  }
  for (auto& [server, sets] : wanted) {
    context_.peers.want(server);
    if (!context_.peers.ready(server)) continue;
    std::sort(sets.begin(), sets.end());
    for (std::span<const SetId> rest = sets; !rest.empty();) {
      const auto some = rest.first(std::min<size_t>(rest.size(), wire::aged_sets_max));
      rest = rest.subspan(some.size());
      ask_ages(server, {some.begin(), some.end()});
    }
  }
}

void CodingPace::ask_ages(ServiceId server, const std::vector<SetId>& sets) {
  for (const SetId set : sets) asked_.insert({set, server});
  context_.exchange.ask<wire::AskAges>(server, {sets}, {},
                                       [this, weak = std::weak_ptr<char>(alive_), server, sets](
                                           const Result<wire::AgesReply>& reply, const Buffer&) {
                                         if (!weak.lock()) return;
                                         if (reply.ok())
                                           for (const wire::Age& age : reply->ages) learn(age);
                                         else
                                           for (const SetId set : sets) asked_.erase({set, server});
                                       });
}

wire::AgesReply CodingPace::ages(const wire::AskAges& request) const {
  wire::AgesReply reply;
  for (const SetId set : request.sets) {
    const auto marks = marks_.find(set);
    if (marks == marks_.end()) continue;
    for (size_t i = 0; i < std::min<size_t>(marks->second.size(), wire::ages_of_set_max); ++i) {
      const Mark& mark = marks->second[i];
      const auto age =
          std::chrono::duration_cast<std::chrono::milliseconds>(context_.now() - mark.at);
      reply.ages.push_back({set, mark.decided_to, static_cast<uint64_t>(age.count())});
    }
  }
  return reply;
}

// A mark says nothing beside an earlier one of a version that is no older.
void CodingPace::learn(const wire::Age& age) {
  const Mark told{context_.now() - std::chrono::milliseconds(std::min(age.age_ms, ten_years_ms)),
                  age.decided_to};
  const auto covers = [](const Mark& a, const Mark& b) {
    return a.at <= b.at && a.decided_to >= b.decided_to;
  };
  std::deque<Mark>& marks = marks_[age.set];
  if (std::ranges::any_of(marks, [&](const Mark& mark) { return covers(mark, told); })) return;
  std::erase_if(marks, [&](const Mark& mark) { return covers(told, mark); });
  marks.insert(std::ranges::find_if(marks, [&](const Mark& mark) { return mark.at > told.at; }),
               told);
  // The oldest ones say what is quiet now.
  if (marks.size() > marks_max) marks.erase(marks.begin() + marks_max / 2);
}

void CodingPace::mark() {
  const io::Instant now = marked_ = context_.now();
  std::erase_if(marks_, [&](const auto& set) { return context_.row(set.first) == nullptr; });
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    for (const auto& [set, replica] : disk->replicas) {
      const Version decided_to = disk->store->decided_to(set);
      const io::Duration age = after(set.group);
      std::deque<Mark>& marks = marks_[set];
      while (marks.size() > marks_max || (marks.size() > 1 && now - marks[1].at >= age))
        marks.pop_front();
      if (marks.empty() ||
          (decided_to > marks.back().decided_to && now - marks.back().at >= age / marks_of_age))
        marks.push_back({now, decided_to});
    }
  }
}

Version CodingPace::quiet_to(SetId set, Version decided_to) const {
  const io::Duration age = after(set.group);
  if (age == io::Duration::zero()) return decided_to;
  Version quiet;
  if (const auto marks = marks_.find(set); marks != marks_.end())
    for (const Mark& mark : marks->second)
      if (context_.now() - mark.at >= age) quiet = mark.decided_to;
  return quiet;
}

bool CodingPace::may_move(GroupId group) const {
  const map::Coding* const coding = map::coding_of(context_.map(), group);
  const auto owed = owed_.find(group);
  return coding != nullptr && coding->bytes_per_second > 0 &&
         (owed == owed_.end() || owed->second <= 0);
}

bool CodingPace::gives_way() const {
  return context_.tuning.stripe_rests > 0 && requests() != requests_before_;
}

io::Duration CodingPace::rest_after(io::Instant began, uint32_t alike, uint32_t pieces) const {
  if (!gives_way()) return {};
  const io::Duration rest = (context_.now() - began) * context_.tuning.stripe_rests * alike;
  if (SP_PLANTED_BUG(coder_rests_without_bound)) return rest;
  return std::min(rest, context_.tuning.loan_max / 4 / pieces);
}

}  // namespace sp::upkeep
