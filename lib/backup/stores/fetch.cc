#include "backup/stores/fetch.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/volumes.h"
#include "backup/sites/arrival.h"
#include "backup/stream/catalogue.h"
#include "backup/stream/fit.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/snapshot_tags.h"

namespace sp::stores {

namespace {

using replicate::Token;

bool is_intact(const sites::Home& home, const map::Volume* row) {
  return row != nullptr && !map::may_have_lost_data(home.map(), *row);
}

const map::Volume* fetched_copy(sites::Home& home, const StoredSnapshot& snapshot,
                                const std::string& store) {
  for (const map::Volume* const row : home.companions(snapshot.tags, store))
    if (api::identity_of(home.map(), *row) == snapshot.identity) return row;
  return nullptr;
}

// In the token of a landing volume, `base` is the link of the chain that is being written.
class LandingTarget final : public ReplayTarget {
 public:
  LandingTarget(sites::Home& home, VolumeId volume, client::BlockDevice& device, std::string id)
      : home_(home), volume_(volume), device_(device), id_(std::move(id)) {}

  Task<Status> write(const Record& record) override {
    if (!fill_) fill_ = std::make_unique<replicate::Fill>(home_.host(), device_);
    if (record.type == replicate::RecordType::data)
      fill_->write(record.offset, record.content, 0, record.size);
    else
      fill_->zero(record.offset, record.size);
    return fill_->ready();
  }
  Task<Status> reached(const StoredSnapshot& snapshot, uint64_t offset) override {
    return mark({id_, snapshot.identity, offset});
  }

 private:
  Task<Status> mark(Token token) {
    if (!fill_) co_return {};
    SP_AWAIT_CHECK(fill_->done());
    SP_AWAIT_CHECK(home_.tag_volume(volume_, {{replicate::token_tag, token.text()}}));
    fill_.reset();
    co_return {};
  }

  sites::Home& home_;
  VolumeId volume_;
  client::BlockDevice& device_;
  std::string id_;
  std::unique_ptr<replicate::Fill> fill_;
};

// A snapshot can be stored twice, in different chains. Progress in one says nothing of the other.
constexpr char chain_tag[] = "sp-chain";

std::optional<ReplayStart> progress_of(const sites::Home& home, const map::Volume* landing,
                                       const Chain& chain, const std::string& id) {
  if (!is_intact(home, landing) || landing->size_bytes != chain.back().size_bytes ||
      api::tag_of(*landing, chain_tag) != id)
    return std::nullopt;
  const auto token = Token::parse(api::tag_of(*landing, replicate::token_tag));
  for (size_t link = 0; token.ok() && link < chain.size(); ++link)
    if (chain[link].identity == token->base) return ReplayStart{link, token->offset};
  return std::nullopt;
}

// A clone of the newest link that this cluster has, or else an empty volume.
Task<Status> create_landing(sites::Home& home, const Chain& chain, const std::string& id,
                            const FetchOptions& options) {
  const StoredSnapshot& last = chain.back();
  api::VolumeCreate create{.name = replicate::landing_name(options.store + ":" + last.identity)};
  Token token{last.identity, chain.front().identity, 0};
  std::string template_name =
      options.template_name.empty() ? last.template_name : options.template_name;
  for (auto link = chain.rbegin(); link != chain.rend() && token.offset == 0; ++link) {
    if (options.full || link->size_bytes != last.size_bytes) break;
    const map::Volume* const base = home.snapshot(link->identity, options.store);
    if (!is_intact(home, base) || base->template_name != template_name) continue;
    create.parent = home.path_of(base->id);
    token = {last.identity, link->identity, limits::volume_bytes_max};
  }
  if (token.offset == 0) create.size = last.size_bytes;
  create.placement.template_name = template_name;
  create.tags = {
      {replicate::token_tag, token.text()}, {api::site_tag::from, options.store}, {chain_tag, id}};
  return io::with_context(
      fmt::format("create a volume for {} in template {} (--template chooses another)", last.name,
                  care::in_quotes(template_name)),
      home.change(std::move(create)));
}

// Counts only the first link that is still to come, because later ones may replace its blocks. The
// part at which an earlier fetch ended may be here already.
uint64_t least_bytes_of(const Chain& chain, ReplayStart start) {
  if (start.offset == limits::volume_bytes_max)
    start = {start.link + 1, 0};
  else if (start.link > 0)
    return 0;
  if (start.link == chain.size()) return 0;
  uint64_t end = UINT64_MAX, begin = 0, bytes = 0;
  for (size_t link = start.link + 1; link < chain.size(); ++link)
    end = std::min(end, chain[link].size_bytes);
  for (const PartName& part : chain[start.link].parts) {
    if ((start.offset == 0 || begin > start.offset) && part.end <= end) bytes += part.size_bytes;
    begin = part.end;
  }
  return replicate::least_content_of(bytes);
}

Task<Result<VolumeId>> fetch_volume(sites::Home& home, const StoredPoint* point, Chain& chain,
                                    FetchOptions& options) {
  const std::string &identity = chain.back().identity, &id = point->name.id;
  const map::Volume* landing = home.landing(identity, options.store);
  if (!progress_of(home, landing, chain, id) ||
      (!options.template_name.empty() && landing->template_name != options.template_name)) {
    if (landing != nullptr) SP_AWAIT_CHECK(home.remove_volume(landing->id));
    SP_AWAIT_CHECK(create_landing(home, chain, id, options));
    landing = home.landing(identity, options.store);
  }
  const Error taken(Code::transient, fmt::format("another command fetches {}", chain.back().name));
  if (landing == nullptr) co_return taken;
  const VolumeId volume = landing->id;
  const auto before = progress_of(home, landing, chain, id);
  if (!before) co_return taken;
  replicate::FitCheck check;
  check.ask = [&home, path = home.path_of(volume)] {
    return home.client().call(api::SpIncomingSpace{path});
  };
  check.least_bytes = [bytes = least_bytes_of(chain, *before)](uint64_t) -> Task<uint64_t> {
    return bytes;
  };
  SP_AWAIT_CHECK(replicate::check_fit(home.host().reactor, check));
  SP_AWAIT(const auto attached, home.attach(volume, map::Rights::read_write));
  // Read only now, because the attachment has stopped any other fetch.
  const auto start = progress_of(home, home.row(volume), chain, id);
  if (!start) co_return taken;
  LandingTarget target(home, volume, attached->device(), identity);
  SP_AWAIT_VALUE(const Status written, replay(home.host().reactor, *point->index, chain, *start,
                                              target, options.progress));
  SP_AWAIT_DONE(io::next_turn(home.host().reactor));  // not inside what is destroyed here
  SP_CO_CHECK(replicate::with_space_needed(written, chain.back().size_bytes));
  co_return volume;
}

sites::Naming naming_of(const care::Estate& stored, const StoredSnapshot& snapshot,
                        VolumeId volume) {
  replicate::Head head{.snapshot = snapshot.identity, .name = snapshot.name, .tags = snapshot.tags};
  head.tags.erase(map::template_tag);
  // The volume may have gone to another tenant since, which only its newer points say.
  care::Row row = snapshot.row();
  row.tags[care::tag::from] = stored_site;
  head.tags[map::owner_tag] = map::owner_to_tag(care::owner_to_restore(stored, row));
  if (head.tags[map::owner_tag].empty()) head.tags.erase(map::owner_tag);
  return {{head, volume}, "", {{api::site_tag::fetched, "1"}}};
}

}  // namespace

std::vector<VolumeId> present_snapshots(sites::Home& home, const StoredPoint& point,
                                        const FetchOptions& options) {
  std::vector<VolumeId> fetched, own;
  for (const StoredSnapshot& snapshot : point.file.snapshots) {
    const map::Volume* const copy = fetched_copy(home, snapshot, options.store);
    if (is_intact(home, copy)) fetched.push_back(copy->id);
    const map::Volume* const row = home.same_as(snapshot.row());
    if (!options.full && is_intact(home, row) && !row->tags.contains(care::tag::from))
      own.push_back(row->id);
  }
  if (fetched.size() == point.file.snapshots.size()) return fetched;
  return own.size() == point.file.snapshots.size() ? own : std::vector<VolumeId>();
}

Task<Status> fetch_point(sites::Home& home, Catalogue& catalogue, const StoredPoint* point,
                         FetchOptions options) {
  std::vector<Chain> chains;
  if (present_snapshots(home, *point, options).empty()) {
    SP_AWAIT(chains, get_chains(*point->index, point->name.id));
  }
  const care::Estate stored = catalogue.estate({});
  std::vector<sites::Naming> all;
  std::vector<std::string> begun;
  for (Chain& chain : chains) {
    const map::Volume* const copy = fetched_copy(home, chain.back(), options.store);
    if (is_intact(home, copy)) continue;
    if (copy != nullptr)
      co_return Error(Code::exists, fmt::format("{} may have lost data since it was fetched: "
                                                "delete that snapshot, and fetch again",
                                                copy->name));
    if (home.landing(chain.back().identity, options.store) == nullptr)
      begun.push_back(chain.back().identity);
    SP_AWAIT_VALUE(const Result<VolumeId> volume, fetch_volume(home, point, chain, options));
    if (!volume.ok() && volume.error().code() == Code::no_space) {
      SP_AWAIT_DONE(sites::drop_landings(home, options.store, begun));
      co_return Error(volume.error())
          .with(fmt::format("fetch {}, volume {} of {}", chain.back().name, all.size() + 1,
                            chains.size()));
    }
    SP_CO_CHECK(volume);
    all.push_back(naming_of(stored, chain.back(), *volume));
  }
  if (!all.empty()) SP_AWAIT_CHECK(sites::give_names(home, options.store, std::move(all)));
  // A command may have ended between taking the snapshots and deleting their volumes.
  for (const StoredSnapshot& snapshot : point->file.snapshots)
    if (const map::Volume* const left = home.landing(snapshot.identity, options.store))
      SP_AWAIT_CHECK(home.remove_volume(left->id));
  co_return {};
}

}  // namespace sp::stores
