// Which stored point the words of a command mean, how it is shown, and keeping it while it is read.
#pragma once
#include "backup/stores/catalogue.h"
#include "tools/backup/session.h"

namespace sp::backup {

// It has no '/', and does not begin with a dot.
std::string volume_of(const stores::StoredSnapshot& snapshot);
bool is_of_definition(const stores::Chain& chain);  // and of no disk
// What users and clouds have put on the volumes: "NAME=VALUE,...".
std::string tags_text(std::span<const stores::StoredSnapshot> snapshots);
std::string unfrozen_reason_of(const stores::StoredPoint& point);  // as care::unfrozen_reason_of()

// Reads the catalogue, and warns if the point was not frozen. `own`: the id of this cluster, if
// there is one.
Result<const stores::StoredPoint*> point_meant(Session& session, stores::Catalogue& catalogue,
                                               const Values& values, const std::string& own);

// Keeps prunes away from the point during `work`, or warns that it cannot.
Status while_in_use(Session& session, const stores::StoredPoint& point,
                    const std::function<Status()>& work);

}  // namespace sp::backup
