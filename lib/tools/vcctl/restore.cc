#include "tools/vcctl/restore.h"

#include <fmt/format.h>

#include <algorithm>

namespace sp::vcctl {

Status Restorer::check_owner(const map::Owner& owner) {
  if (owner.is_none()) return {};
  if (!tenants_) {
    SP_TRY(const api::Value list, cluster_.call(keeper::get("SpTenantsList")));
    tenants_.emplace();
    for (const api::Value& row : list.elements())
      (*tenants_)[row["name"].text_or_empty()] = {
          row["name"].text_or_empty(), static_cast<uint32_t>(row["generation"].integer_or_zero())};
  }
  return map::check_same_owner(owner, (*tenants_)[owner.name]);
}

// A site that only keeps the backups of others may have an unrelated tenant of the same name.
bool Restorer::shares_tenants_with_sender(const care::Row& snapshot) const {
  const std::string_view site = snapshot.tag(care::tag::from);
  return purpose_ == Purpose::plan || site.empty() || snapshot.tags.contains(care::tag::fetched) ||
         std::ranges::any_of(estate_.config.policies, [site](const auto& policy) {
           return std::ranges::count(policy.second.remotes, site) != 0;
         });
}

Result<std::string> Restorer::clone(care::Row snapshot, const std::string& name,
                                    const care::Tags& tags, const std::string& tenant) {
  SP_CHECK(cluster_.keep_lock());
  auto made = cluster_.call(keeper::clone_snapshot(snapshot, name, tags, tenant));
  if (!made.ok() && made.error().message().find("needs feature level") != std::string::npos &&
      snapshot.tags.erase(care::tag::limits) != 0) {
    fmt::print(stderr, "{} is restored without its limits: they need a higher feature level\n",
               snapshot.name);
    made = cluster_.call(keeper::clone_snapshot(snapshot, name, tags, tenant));
  }
  if (!made.ok()) return made.error();
  return (*made)["globalId"].text_or_empty();
}

Result<std::string> Restorer::create(const care::Row& snapshot, const std::string& name,
                                     care::Tags tags, const care::Entity* machine) {
  // A clone gets the tenant of its snapshot.
  if (purpose_ == Purpose::rehearsal || !snapshot.tenant.is_none())
    return clone(snapshot, name, tags, "");
  const map::Owner owner = care::owner_to_restore(estate_, snapshot);
  if (machine != nullptr && machine->identity.owner != owner)
    fmt::print(stderr, "the volume of {} does not get the tenant of {}; see 'sp-tenant assign'\n",
               snapshot.name, machine->name);
  if (owner.is_none()) return clone(snapshot, name, tags, "");
  const bool is_of_tenant = machine != nullptr && machine->volumes[0].tenant == owner;
  Status given = is_of_tenant || shares_tenants_with_sender(snapshot)
                     ? check_owner(owner)
                     : Error(Code::refused, "that is a tenant of another site");
  if (given.ok()) {
    auto id = clone(snapshot, name, tags, owner.name);
    if (id.ok()) return id;
    given = id.error();
  }
  const Code code = given.error().code();
  if (code != Code::refused && code != Code::not_authorised && code != Code::not_found &&
      (code != Code::no_space || purpose_ != Purpose::plan))
    return given.error();
  tags[map::owner_tag] = map::owner_to_tag(owner);
  SP_TRY(std::string id, clone(snapshot, name, tags, ""));
  fmt::print(stderr,
             "volume {0} is restored without its tenant '{1}' ({2}); 'sp-tenant assign {1} {0}' "
             "gives it to that tenant\n",
             name.empty() ? "~" + id : name, owner.name, given.error().message());
  return id;
}

}  // namespace sp::vcctl
