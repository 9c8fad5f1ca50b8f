#include "backup/sites/transfer.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "backup/stream/catalogue.h"
#include "cluster/map/loss_rules.h"

namespace sp::sites {

namespace {

// When one end fails, the other one sees only that its stream is cut.
Status cause_of(const Status& here, const Status& there, const std::string& site) {
  if (!here.ok() && (there.ok() || here.error().code() != Code::closed)) return here;
  return there.ok() ? there : Status(Error(there.error()).with("site " + site));
}

// Before anything goes: retention must leave them and their bases, and the site may build on them
// whether or not this process lives to hear that they have arrived.
Task<Status> pin_parcel(Home& home, std::string site, Parcel parcel) {
  const std::string pin = api::site_tag::base + site;
  SP_AWAIT_CHECK(
      home.tag_snapshot(parcel.snapshot, {{pin, "1"}, {api::site_tag::sent + site, "1"}}));
  const map::Volume* const base = home.row(parcel.base);
  if (base == nullptr || base->tags.contains(pin)) co_return {};
  SP_AWAIT_RETURN(home.tag_snapshot(parcel.base, {{pin, "1"}}));
}

Task<Result<uint64_t>> send_parcel(Caller& caller, Parcel parcel) {
  Link& link = caller.link();
  Task<Result<api::Value>> answer = link.ask(R"({"verb":"receive"})");
  Task<Status> read = send_stream(caller.home(), parcel, link.sink(link.last_question()));
  co_await answer;
  const Status received = status_of(answer.value());
  if (received.ok()) co_await read;  // otherwise nobody waits for the rest
  SP_CO_CHECK(cause_of(read.is_done() ? read.take() : Status(), received, caller.site().name));
  co_return static_cast<uint64_t>((*answer.value())["bytes"].integer_or_zero());
}

Task<Status> name_at_site(Caller& caller, std::vector<std::string> identities) {
  api::Json json;
  json.begin_object().put("verb", "name").key("snapshots").begin_array();
  for (const std::string& identity : identities) json.text(identity);
  SP_AWAIT_VALUE(const auto named, caller.link().ask(json.end_array().end_object().take()));
  // What has begun to arrive goes before all newer points, and would be refused again.
  if (!named.ok() && named.error().code() == Code::refused)
    for (const std::string& identity : identities)
      SP_AWAIT_DONE(io::best_effort(caller.ask("abandon", identity)));
  co_return cause_of({}, status_of(named), caller.site().name);
}

// The base and the offset of the stream to ask for. `kin` lists the bases that the site has.
replicate::Token start_of_fetch(Home& home, const std::string& site, const std::string& snapshot,
                                const api::Value& kin) {
  replicate::Token from{.snapshot = snapshot};
  const map::Volume* const landing = home.landing(from.snapshot, site);
  const auto is_sound = [&home](const map::Volume* row) {
    return row != nullptr && !map::may_have_lost_data(home.map(), *row);
  };
  const auto begun = replicate::Token::parse(
      !is_sound(landing) ? "" : api::tag_of(*landing, replicate::token_tag));
  bool goes_on = begun.ok() && begun->base.empty();
  for (const api::Value& value : kin["snapshots"].elements()) {
    const std::string identity = value.text_or_empty();
    goes_on = goes_on || (begun.ok() && begun->base == identity);
    if (from.base.empty() && is_sound(home.snapshot(identity, site))) from.base = identity;
  }
  return goes_on ? *begun : from;
}

Task<Result<Landed>> fetch_snapshot(Caller& caller, std::string identity,
                                    std::string template_name) {
  const std::string& site = caller.site().name;
  SP_AWAIT_VALUE(const Result<api::Value> kin, caller.ask("kin", identity));
  SP_CO_CHECK(cause_of({}, status_of(kin), site));
  const replicate::Token from = start_of_fetch(caller.home(), site, identity, *kin);
  Intake intake{.site = site, .template_name = template_name};
  intake.admit = [&from](const replicate::Head& head, bool) -> Status {
    if (head.snapshot == from.snapshot && head.base == from.base) return {};
    return Error(Code::refused, "the site gives another snapshot than was asked for");
  };
  Task<Result<api::Value>> given = caller.ask(
      "give", from.snapshot, fmt::format(R"("base":"{}","start":{})", from.base, from.offset));
  auto source = caller.link().source(caller.link().last_question());
  SP_AWAIT_VALUE(const auto landed, receive_stream(caller.home(), std::move(source), intake));
  co_await given;
  SP_CO_CHECK(cause_of(status_of(landed), status_of(given.value()), site));
  co_return landed;
}

}  // namespace

Status check_not_outdated(Home& home, const std::vector<Parcel>& parcels) {
  for (const Parcel& parcel : parcels) {
    const map::Volume* const row = home.row(parcel.snapshot);
    if (row == nullptr || !map::serves_outdated_since(home.map(), row->group, row->created_ms))
      continue;
    return Error(Code::damaged,
                 fmt::format("'{}' may have outdated blocks, because a copy was kept after a loss "
                             "of data: take a new snapshot, and delete this one if it is a backup",
                             api::shown_name(home.map(), *row)));
  }
  return {};
}

Task<Result<uint64_t>> send_snapshots(Caller& caller, std::vector<Parcel> parcels) {
  Home& home = caller.home();
  for (const Parcel& parcel : parcels) SP_AWAIT_CHECK(pin_parcel(home, caller.site().name, parcel));
  std::vector<std::string> identities;
  uint64_t bytes = 0;
  for (const Parcel& parcel : parcels) {
    const map::Volume* const row = home.row(parcel.snapshot);
    if (row == nullptr) co_return Error(Code::stale, "the snapshot was deleted meanwhile");
    identities.push_back(api::identity_of(home.map(), *row));
    SP_AWAIT(const uint64_t sent, send_parcel(caller, parcel));
    bytes += sent;
  }
  // The reads may have waited for a disk until its loss was accepted.
  SP_CO_CHECK(check_not_outdated(home, parcels));
  SP_AWAIT_CHECK(name_at_site(caller, std::move(identities)));
  co_return bytes;
}

Task<Result<uint64_t>> fetch_snapshots(Caller& caller, std::vector<care::Row> rows,
                                       FetchOptions options) {
  std::erase_if(rows, [&](const care::Row& row) { return caller.home().same_as(row) != nullptr; });
  options.tags[api::site_tag::fetched] = "1";
  std::vector<Naming> all;
  uint64_t bytes = 0;
  std::vector<std::string> begun;
  for (const care::Row& row : rows) {
    const std::string identity(row.tag(api::site_tag::origin));
    if (caller.home().landing(identity, caller.site().name) == nullptr) begun.push_back(identity);
    SP_AWAIT_VALUE(const auto landed, fetch_snapshot(caller, identity, options.template_name));
    if (!landed.ok() && landed.error().code() == Code::no_space)
      SP_AWAIT_DONE(drop_landings(caller.home(), caller.site().name, begun));
    SP_CO_CHECK(landed);
    bytes += landed->content_bytes;
    all.push_back({*landed, options.name, options.tags});
  }
  if (!all.empty()) SP_AWAIT_CHECK(give_names(caller.home(), caller.site().name, std::move(all)));
  co_return bytes;
}

}  // namespace sp::sites
