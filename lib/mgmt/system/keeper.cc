#include "mgmt/system/keeper.h"

#include <algorithm>
#include <set>

#include "mgmt/calls.h"
#include "mgmt/gate.h"
#include "mgmt/system/forms.h"

namespace sp::api {

namespace {

constexpr auto summary_every = std::chrono::seconds(2);
constexpr auto watched_asked_every = std::chrono::seconds(1);
constexpr auto watched_late_after = std::chrono::milliseconds(1500);
constexpr auto system_tick = std::chrono::milliseconds(250);

}  // namespace

SystemKeeper::SystemKeeper(std::shared_ptr<Core> core)
    : core_(std::move(core)),
      courier_(core_->host.clock, core_->options.access.links.get()),
      timer_(core_->host.reactor),
      soon_(core_->host.reactor) {
  core_->system = this;
  if (!core_->options.access.links) return;
  follow({});
  timer_.arm(system_tick, [this] { tick(); });
}

void SystemKeeper::follow(const std::vector<map::Change>& changes) {
  if (!core_->options.access.links) return;
  if (!changes.empty() &&
      std::ranges::count(changes, map::Table::system_member, &map::Change::table) == 0)
    return;
  checksum_ = map::checksum_of(list());
  if (const auto& gate = core_->options.access.gate) gate->set_members(list(), self());
  soon_.arm(io::Duration::zero(), [this] { look(); });
}

void SystemKeeper::tick() {
  timer_.arm(system_tick, [this] { tick(); });
  courier_.tick(list());
  look();
}

void SystemKeeper::look() {
  if (list().empty()) return;
  std::set<uint64_t> memberships;
  for (const auto& [id, row] : list())
    if (row.stays()) memberships.insert(row.membership);
  const auto is_gone = [&](const auto& entry) { return !memberships.contains(entry.first); };
  std::erase_if(peers_, is_gone);
  std::erase_if(news_, is_gone);

  const io::Instant now = core_->host.clock.now();
  const auto others = map::peers_of(list(), self());
  for (const map::SystemMember* const member : others)
    peers_.try_emplace(member->membership, Peer{now});
  if (core_->active() && news_interval(list()) > news_every_least) watch(others);
  for (const map::SystemMember* const member : others) {
    const Peer& peer = peers_.at(member->membership);
    if (!peer.is_asked && is_due(*member, peer)) ask(*member);
  }
  if (!core_->active()) return;
  if (!others.empty() && now >= summary_at_) make_summary();
  if (std::exchange(is_recording_, true)) return;
  propose(map::with_contact(map::recorded(list(), self(), shown_), self(),
                            own_contact(core_->member.map())),
          [this] { is_recording_ = false; });
}

// A proposal that fails is made again, since its reason stays.
void SystemKeeper::propose(const map::MemberList& next, std::function<void()> then) {
  if (next == list() || !core_->active()) return then();
  core_->member.command(map::change_between(list(), next),
                        lifetime_.guard([then = std::make_shared<std::function<void()>>(std::move(
                                             then))](const Result<uint64_t>&) { (*then)(); }));
}

void SystemKeeper::make_summary() {
  summary_at_ = io::Instant::never();
  CallRunner::run(
      core_,
      {.method = "GET", .path = std::string(path_prefix) + "SpStatus", .is_local_root = true},
      lifetime_.guard([this](const Response& response) {
        const io::Instant now = core_->host.clock.now();
        summary_at_ = now + summary_every;
        const auto body = parse_json(response.body);
        if (response.status == 200 && body.ok())
          news_[list().at(self()).membership] = {summary_of((*body)["data"], core_->member.map()),
                                                 now};
      }));
}

const SystemKeeper::News* SystemKeeper::news_of(const map::SystemMember& member) const {
  const auto found = news_.find(member.membership);
  return found == news_.end() ? nullptr : &found->second;
}

Request SystemKeeper::request_for(const map::SystemMember& to, std::string method,
                                  std::string_view call, std::string json) const {
  return {.method = std::move(method),
          .path = std::string(path_prefix) + std::string(call),
          .json = std::move(json),
          .member = MemberClaim{self(), list().at(self()).membership, to.membership}};
}

void SystemKeeper::put_list(Json& json, ClusterId to) const {
  json.put("checksum", hex_text(checksum_));
  const auto theirs = shown_.find(to);
  if (theirs == shown_.end() || theirs->second != checksum_)
    json.key("list").raw(list_json(list()));
}

void SystemKeeper::take_list(ClusterId from, const Value& news, std::function<void()> then) {
  const auto checksum = read_hex(news["checksum"]);
  if (!checksum) return then();
  // Most news changes nothing, and a look takes time for each member.
  if (std::exchange(shown_[from], *checksum) != *checksum || *checksum != checksum_)
    soon_.arm(io::Duration::zero(), [this] { look(); });
  if (news["list"].is_null()) return then();
  const auto theirs = read_list(news["list"]);
  if (!theirs.ok()) return then();
  propose(map::merged(list(), self(), *theirs), std::move(then));
}

void SystemKeeper::watch(const std::vector<const map::SystemMember*>& others) {
  const map::SystemMember* watched = nullptr;
  for (const map::SystemMember* const member : others) {
    if (member->state != map::MemberState::active || courier_.is_unreachable(*member)) continue;
    // The differences wrap around, so the first member follows the last.
    if (watched == nullptr || member->id - self() < watched->id - self()) watched = member;
  }
  if (watched == nullptr) return;
  Peer& peer = peers_.at(watched->membership);
  peer.ask_at = std::min(peer.ask_at, peer.asked + watched_asked_every);
  const ClusterId late = courier_.silence_of(*watched) >= watched_late_after ? watched->id : 0;
  if (std::exchange(reported_, late) == late || late == 0) return;
  doubt(late);
  for (const map::SystemMember* const member : others) {
    if (member != watched) peers_.at(member->membership).late = late;
  }
}

void SystemKeeper::doubt(ClusterId late) {
  const auto member = list().find(late);
  if (member == list().end()) return;
  const auto peer = peers_.find(member->second.membership);
  if (peer == peers_.end()) return;
  courier_.doubt(member->second);
  peer->second.ask_at = core_->host.clock.now();
  soon_.arm(io::Duration::zero(), [this] { look(); });
}

bool SystemKeeper::is_due(const map::SystemMember& member, const Peer& peer) const {
  const io::Instant now = core_->host.clock.now();
  if (now >= peer.ask_at || peer.told != checksum_ || peer.late != 0) return true;
  if (now - peer.asked < news_every_least) return false;
  // Only news tells a request that takes long from a member that hangs.
  if (courier_.silence_of(member) >= news_every_least) return true;
  const auto theirs = shown_.find(member.id);
  return core_->active() && (theirs == shown_.end() || theirs->second != checksum_);
}

void SystemKeeper::ask(const map::SystemMember& member) {
  Peer& peer = peers_.at(member.membership);
  const io::Instant now = core_->host.clock.now();
  Json json;
  json.begin_object();
  if (peer.late != 0) json.put("late", hex_text(peer.late));
  peer = {now + news_interval(list()), true, checksum_, now};
  if (core_->active()) put_list(json, member.id);
  const map::MemberLink link{member.id, member.membership, list().at(self()).membership};
  courier_.send(member, request_for(member, "POST", news_call, json.end_object().take()),
                Courier::Kind::brief,
                [this, link](const MemberAnswer& answer) { take_answer(link, answer); });
}

void SystemKeeper::take_answer(const map::MemberLink& link, const MemberAnswer& answer) {
  const auto peer = peers_.find(link.from_membership);
  if (peer == peers_.end()) return;
  peer->second.is_asked = false;
  if (map::standing_of(list(), self(), link) != map::Standing::member) return;
  const map::SystemMember& member = list().at(link.from);
  if (error_name_of(answer) == names::not_member) {
    const map::MemberList next = map::dismissed_by(list(), self(), link.from);
    if (core_->active() && next != list())
      core_->host.log.warning("this cluster is no member of its system any more",
                              {{"says", member.name}});
    return propose(next, [] {});
  }
  const io::Instant now = core_->host.clock.now();
  Value news;
  if (auto body = parse_json(answer.text); answer.status == 200 && body.ok())
    news = body->take("data");
  const bool has_summary = news["summary"].object() != nullptr;
  if (has_summary) news_[member.membership] = {news.take("summary"), now};
  const bool is_behind = core_->active() && read_hex(news["checksum"]) != checksum_;
  if ((!has_summary || is_behind) && !courier_.is_unreachable(member))
    peer->second.ask_at = now + system_tick;
  take_list(link.from, news, [] {});
}

void SystemKeeper::answer_news(const ContextPtr& context) {
  const MemberClaim& claim = *context->request().member;
  const map::SystemMember& sender = list().at(claim.cluster);
  if (const auto peer = peers_.find(sender.membership);
      peer != peers_.end() && courier_.is_unreachable(sender)) {
    if (sender.state == map::MemberState::joining) courier_.expect(sender);
    peer->second.ask_at = core_->host.clock.now();
    soon_.arm(io::Duration::zero(), [this] { look(); });
  }
  if (const auto late = read_hex(context->json()["late"])) doubt(*late);
  const map::MemberLink link{claim.cluster, claim.membership, claim.own_membership};
  take_list(link.from, context->json(), [this, context, link] {
    const Admission admission = judge_member(list(), self(), *context->request().member, true);
    if (!admission.error.empty()) return context->fail(admission.error, admission.why);
    Json json;
    json.begin_object();
    if (!context->json()["checksum"].is_null()) put_list(json, link.from);
    if (const News* const own = news_of(list().at(self())))
      json.key("summary").raw(to_json(own->summary));
    context->reply(json.end_object().take());
  });
}

}  // namespace sp::api
