// sp-vcctl end: the administrator confirms that entities get no more copies at a site or a store.
#include <fmt/format.h>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/lookup.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/sections.h"
#include "tools/vcctl/verbs.h"

namespace sp::vcctl {

Status end(Cluster& cluster, const Values& values) {
  SP_TRY(const keeper::View view, cluster.look_at(values.entity));
  const care::Estate& estate = view.estate;
  if (!estate.delays_s.contains(values.site))
    return Error(Code::not_found,
                 fmt::format("there is no site or store {}: see 'sp-replicate site list' and "
                             "'sp-backup store list'",
                             care::in_quotes(values.site)));
  SP_TRY(const std::string entity,
         values.entity.empty() ? values.entity : care::find_entity(estate, values.entity));
  cli::Table table({{"entity", "ENTITY"}, {"site", "SITE"}, {"point", "LAST_POINT"}});
  for (const care::DroppedSite& dropped : care::dropped_sites(estate)) {
    if (dropped.site != values.site || (!entity.empty() && dropped.entity->name != entity))
      continue;
    if (!values.dry_run)
      SP_CHECK(cluster.change(keeper::tag_snapshot(dropped.point->snapshots[0].global_id,
                                                   {{care::tag::last_at + values.site, "1"}})));
    table.add({care::shown_entity(estate, dropped.entity->name), values.site, dropped.point->slot});
  }
  table.print(cluster.remote().output);
  if (table.rows() == 0)
    warn(
        fmt::format("there is nothing to confirm; to stop the copies, first take {} out of the "
                    "policy by 'sp-vcctl config edit'",
                    values.site));
  return {};
}

}  // namespace sp::vcctl
