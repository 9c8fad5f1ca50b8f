#include "backup/volumecare/restore.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/requests.h"
#include "backup/volumecare/sections.h"
#include "platform/base/reason.h"

namespace sp::keeper {

namespace {

// The tag may be another site's word: what is no number is left out, so that the volume is made.
api::LimitsWish limits_in_tag(const care::Row& snapshot) {
  std::string text(snapshot.tag(care::tag::limits));
  std::replace(text.begin(), text.end(), ':', ' ');
  const std::vector<std::string> words = care::words_of(text);
  if (words.size() < 4 || (words[2] != "total" && words[2] != "perGiB")) return {};
  api::Value::Object members{{"limitType", api::Value(words[2])}};
  for (const auto& [key, word] :
       {std::pair{"iops", words[0]}, {"bw", words[1]}, {"guaranteedIops", words[3]}})
    if (word != "0") members.emplace_back(key, api::Value(word));
  for (size_t i = 0; i < map::FineLimits().values.size() && 4 + i < words.size(); ++i)
    if (words[4 + i] != "0")
      members.emplace_back(map::limit_kinds[map::FineLimits::first_limit + i].member,
                           api::Value(words[4 + i]));
  const api::Value object(std::move(members));
  api::Fields ignored_faults(object);
  return api::read_deferred<api::LimitsWish>(ignored_faults);
}

}  // namespace

Task<Status> Restorer::check_owner(map::Owner owner) {
  if (owner.is_none()) co_return {};
  if (!tenants_) {
    SP_AWAIT(const api::Value list, session_.client.send({.path = "SpTenantsList"}));
    tenants_.emplace();
    for (const api::Value& row : list.elements())
      (*tenants_)[row["name"].text_or_empty()] = {
          row["name"].text_or_empty(), static_cast<uint32_t>(row["generation"].integer_or_zero())};
  }
  co_return map::check_same_owner(owner, (*tenants_)[owner.name]);
}

// A site that only keeps the backups of others may have an unrelated tenant of the same name.
bool Restorer::shares_tenants_with_sender(const care::Row& snapshot) const {
  const std::string_view site = snapshot.tag(care::tag::from);
  return purpose_ == Purpose::plan || site.empty() || snapshot.tags.contains(care::tag::fetched) ||
         std::ranges::any_of(estate_.config.policies, [site](const auto& policy) {
           return std::ranges::count(policy.second.remotes, site) != 0;
         });
}

Task<Result<std::string>> Restorer::create_for(care::Row snapshot, std::string name,
                                               care::Tags tags, std::optional<std::string> tenant) {
  SP_AWAIT_CHECK(session_.keep_lock());
  api::VolumeCreate create{.name = name,
                           .parent = "~" + snapshot.global_id,
                           .limits = limits_in_tag(snapshot),
                           .tags = {tags.begin(), tags.end()},
                           .tenant = tenant};
  // Only a volume that takes the place of the original needs a copy on the original's template.
  const std::string home(snapshot.tag(care::tag::home));
  const bool returns = !home.empty() && tags.contains(care::tag::id);
  if (!home.empty() && !returns) create.placement.template_name = snapshot.template_name;
  SP_AWAIT_VALUE(auto made, session_.client.call(create));
  // The point may come from a site with a higher feature level.
  if (!made.ok() &&
      (made.error().code() == Code::refused || made.error().code() == Code::invalid) &&
      create.limits.fine != api::LimitsWish().fine) {
    const std::string why = made.error().message();
    api::VolumeCreate plain = create;
    plain.limits.fine = {};
    SP_AWAIT_VALUE(made, session_.client.call(plain));
    if (made.ok())
      session_.warn(fmt::format(
          "volume {} is restored without its burst and its limits for reads and writes ({})",
          made->name, why));
  }
  if (!made.ok() && returns &&
      (made.error().code() == Code::not_found || made.error().code() == Code::refused)) {
    const std::string why = made.error().message();
    create.placement.template_name = snapshot.template_name;
    SP_AWAIT_VALUE(made, session_.client.call(create));
    if (made.ok())
      session_.warn(fmt::format(
          "volume {} is restored on template '{}', and not on '{}' ({}); see 'sp-volume move'",
          made->name, snapshot.template_name, home, why));
  }
  if (!made.ok()) co_return made.error();
  if (tags.contains(clone_of_tag) && !made->note.empty())
    session_.warn(fmt::format("volume {}: {}", made->name, made->note));
  co_return made->global_id;
}

Task<Result<std::string>> Restorer::create(care::Row snapshot, std::string name, care::Tags tags,
                                           const care::Entity* machine) {
  // A clone gets the tenant of its snapshot.
  if (purpose_ == Purpose::rehearsal || !snapshot.tenant.is_none())
    SP_AWAIT_RETURN(create_for(snapshot, name, tags, std::nullopt));
  const map::Owner owner = care::owner_to_restore(estate_, snapshot);
  if (machine != nullptr && machine->identity.owner != owner)
    session_.warn(
        fmt::format("the volume of {} does not get the tenant of {}; see 'sp-tenant assign'",
                    snapshot.name, machine->name));
  if (owner.is_none()) SP_AWAIT_RETURN(create_for(snapshot, name, tags, std::nullopt));
  const bool is_of_tenant = machine != nullptr && machine->volumes[0].tenant == owner;
  Status given = Error(Code::refused, "that is a tenant of another site");
  if (is_of_tenant || shares_tenants_with_sender(snapshot)) {
    SP_AWAIT_VALUE(given, check_owner(owner));
  }
  if (given.ok()) {
    SP_AWAIT_VALUE(auto id, create_for(snapshot, name, tags, owner.name));
    if (id.ok()) co_return id;
    given = id.error();
  }
  const Code code = given.error().code();
  if (code != Code::refused && code != Code::not_authorised && code != Code::not_found &&
      (code != Code::no_space || purpose_ != Purpose::plan))
    co_return given.error();
  tags[map::owner_tag] = map::owner_to_tag(owner);
  SP_AWAIT(std::string id, create_for(snapshot, name, tags, std::nullopt));
  session_.warn(fmt::format(
      "volume {0} is restored without its tenant '{1}' ({2}); 'sp-tenant assign {1} {0}' "
      "gives it to that tenant",
      name.empty() ? "~" + id : name, owner.name, given.error().message()));
  co_return id;
}

}  // namespace sp::keeper
