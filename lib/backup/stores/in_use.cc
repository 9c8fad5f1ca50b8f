#include "backup/stores/in_use.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "backup/sites/home.h"
#include "backup/stream/catalogue.h"

namespace sp::stores {

namespace {

constexpr auto use_mark_renewal = std::chrono::minutes(10);
constexpr std::string_view use_mark_suffix = ".in-use";

}  // namespace

UseMark::UseMark(io::Host& host, const StoredPoint& point)
    : host_(host),
      store_(point.index->store()),
      folder_(point.index->cluster() + "/"),
      name_(fmt::format("{}_{:016x}{}", point.name.id, host.random.number(), use_mark_suffix)) {}

Task<Status> UseMark::put() {
  renewing_ = renew();
  return store_.put(folder_ + name_, "\n");
}

Task<> UseMark::renew() {
  while (true) {
    SP_AWAIT_DONE(io::delay(host_.reactor, use_mark_renewal));
    SP_AWAIT_DONE(io::best_effort(store_.put(folder_ + name_, "\n")));
  }
}

Task<> UseMark::remove() {
  renewing_.cancel();
  return io::best_effort(store_.remove(folder_, {name_}));
}

// The time of the object comes from the store, so the clock of the reader does not matter.
Task<Result<UseMarks>> read_use_marks(Index& index, int64_t now_s) {
  SP_AWAIT(const Objects objects,
           index.store().list(index.cluster() + "/", ObjectStore::Depth::one_level));
  UseMarks marks;
  for (const Object& object : objects) {
    if (!object.name.ends_with(use_mark_suffix)) continue;
    if (object.changed_s + use_mark_lasts_s > now_s)
      marks.ids.insert(object.name.substr(0, object.name.find('_')));
    else
      marks.expired.push_back(object.name);
  }
  co_return marks;
}

Task<Status> remove_use_marks(Index& index, Names names) {
  if (names.empty()) return Status();
  return index.store().remove(index.cluster() + "/", std::move(names));
}

std::set<std::string> identities_in_use(const map::Map& map, const std::string& store) {
  std::set<std::string> identities;
  for (const auto& [id, row] : map.volumes) {
    const bool is_from_store = api::tag_of(row, api::site_tag::from) == store;
    if ((!is_from_store && !row.tags.contains(care::tag::hold)) || !api::is_shown(map, id))
      continue;
    if (map::is_snapshot(map, id))
      identities.insert(api::identity_of(map, row));
    else if (const auto token = replicate::Token::parse(api::tag_of(row, replicate::token_tag));
             token.ok() && sites::is_landing(row))
      identities.insert(token->snapshot);
  }
  return identities;
}

}  // namespace sp::stores
