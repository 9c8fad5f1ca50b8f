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

}  // namespace

Shipping::Shipping(Caller& caller, std::vector<Parcel> parcels, Gives<uint64_t> done)
    : caller_(caller), parcels_(std::move(parcels)), done_(std::move(done)) {
  pin(0);
}

// Before anything goes: retention must leave them and their bases, and the site may build on them
// whether or not this process lives to hear that they have arrived.
void Shipping::pin(size_t index) {
  if (index == 2 * parcels_.size()) return send(0);
  const Parcel& parcel = parcels_[index / 2];
  const VolumeId id = index % 2 == 0 ? parcel.snapshot : parcel.base;
  const std::string& site = caller_.site().name;
  const map::Volume* const row = caller_.home().row(id);
  if (row == nullptr || (id == parcel.base && row->tags.contains(api::site_tag::base + site)))
    return pin(index + 1);
  Pairs tags = {{api::site_tag::base + site, "1"}};
  if (id == parcel.snapshot) tags.emplace(api::site_tag::sent + site, "1");
  caller_.home().tag_snapshot(id, tags, life_.guard([this, index](const Status& tagged) {
    tagged.ok() ? pin(index + 1) : end(tagged);
  }));
}

void Shipping::send(size_t index) {
  if (index == parcels_.size()) return name();
  Home& home = caller_.home();
  const map::Volume* const row = home.row(parcels_[index].snapshot);
  if (row == nullptr) return end(Error(Code::stale, "the snapshot was deleted meanwhile"));
  identities_.push_back(api::identity_of(home.map(), *row));
  read_.reset();
  received_.reset();
  const uint32_t number = caller_.link().ask(
      R"({"verb":"receive"})", life_.guard([this, index](const Result<api::Value>& answer) {
        if (answer.ok()) bytes_ += static_cast<uint64_t>((*answer)["bytes"].integer_or_zero());
        received_ = status_of(answer);
        if (!answer.ok() && !read_) read_ = Status();  // nobody waits for the rest
        sent(index);
      }));
  departure_.emplace(home, parcels_[index], caller_.link().sink(number),
                     [this, index](const Status& status) {
                       read_ = status;
                       sent(index);
                     });
}

void Shipping::sent(size_t index) {
  if (!read_ || !received_) return;
  departure_.reset();
  const Status outcome = cause_of(*read_, *received_, caller_.site().name);
  outcome.ok() ? send(index + 1) : end(outcome);
}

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

void Shipping::name() {
  // The reads may have waited for a disk until its loss was accepted.
  if (const Status current = check_not_outdated(caller_.home(), parcels_); !current.ok())
    return end(current);
  api::Json json;
  json.begin_object().put("verb", "name").key("snapshots").begin_array();
  for (const std::string& identity : identities_) json.text(identity);
  caller_.link().ask(
      json.end_array().end_object().take(), life_.guard([this](const Result<api::Value>& answer) {
        const Status named = cause_of({}, status_of(answer), caller_.site().name);
        const bool is_refused = !answer.ok() && answer.error().code() == Code::refused;
        is_refused ? abandon(0, named) : end(named);
      }));
}

// What has begun to arrive goes before all newer points, and would be refused again.
void Shipping::abandon(size_t index, const Status& why) {
  if (index == identities_.size()) return end(why);
  const auto next = [this, index, why](const Result<api::Value>&) { abandon(index + 1, why); };
  caller_.ask("abandon", identities_[index], "", life_.guard(next));
}

void Shipping::end(const Status& outcome) {
  std::exchange(done_, nullptr)(outcome.ok() ? Result<uint64_t>(bytes_) : outcome.error());
}

Fetching::Fetching(Caller& caller, const std::vector<care::Row>& rows, FetchOptions options,
                   Gives<uint64_t> done)
    : caller_(caller), options_(std::move(options)), done_(std::move(done)) {
  for (const care::Row& row : rows) {
    if (caller.home().same_as(row) == nullptr)
      identities_.emplace_back(row.tag(api::site_tag::origin));
  }
  options_.tags[api::site_tag::fetched] = "1";
  caller.home().host().reactor.post(life_.guard([this] { next(); }));
}

void Fetching::next() {
  if (identities_.empty()) return end({});
  if (landed_.size() == identities_.size())
    return give_names(caller_.home(), caller_.site().name, std::move(landed_),
                      life_.guard([this](const Status& named) { end(named); }));
  caller_.ask("kin", identities_[landed_.size()], "",
              life_.guard([this](const Result<api::Value>& kin) {
                kin.ok() ? fetch(*kin) : end(cause_of({}, kin.error(), caller_.site().name));
              }));
}

void Fetching::fetch(const api::Value& kin) {
  Home& home = caller_.home();
  const std::string& site = caller_.site().name;
  replicate::Token from{.snapshot = identities_[landed_.size()]};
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
  if (goes_on) from = *begun;
  given_.reset();
  written_.reset();
  const uint32_t number = caller_.ask(
      "give", from.snapshot, fmt::format(R"("base":"{}","start":{})", from.base, from.offset),
      life_.guard([this](const Result<api::Value>& answer) {
        given_ = status_of(answer);
        fetched();
      }));
  Intake intake{.site = site, .template_name = options_.template_name};
  intake.admit = [from](const replicate::Head& head, bool) -> Status {
    if (head.snapshot == from.snapshot && head.base == from.base) return {};
    return Error(Code::refused, "the site gives another snapshot than was asked for");
  };
  arrival_.emplace(home, caller_.link().source(number), std::move(intake),
                   [this](const Result<Landed>& landed) {
                     written_ = status_of(landed);
                     if (landed.ok()) {
                       bytes_ += landed->content_bytes;
                       landed_.push_back({*landed, options_.name, options_.tags});
                     }
                     fetched();
                   });
}

void Fetching::fetched() {
  if (!given_ || !written_) return;
  arrival_.reset();
  const Status outcome = cause_of(*written_, *given_, caller_.site().name);
  outcome.ok() ? next() : end(outcome);
}

void Fetching::end(const Status& outcome) {
  std::exchange(done_, nullptr)(outcome.ok() ? Result<uint64_t>(bytes_) : outcome.error());
}

}  // namespace sp::sites
