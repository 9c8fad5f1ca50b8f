// The verb `check`: what an intruder could do with the credentials of a store.
#include "backup/stores/exposure.h"
#include "backup/stores/index.h"
#include "tools/backup/session.h"

namespace sp::backup {

Status check(cli::Remote& remote, const Values& values) {
  cli::Table table({{"store", "STORE"},
                    {"overwrite", "OVERWRITE"},
                    {"delete", "DELETE"},
                    {"oldVersions", "OLD_VERSIONS"},
                    {"points", "POINTS"}});
  Session session(remote, values);
  const auto work = [&](const care::StoreConfig& store, stores::ObjectStore& objects) -> Status {
    SP_CHECK(session.wait(stores::check_marker(objects)));
    SP_TRY(const auto versions, session.open_store(store, OldVersions::shown));
    SP_TRY(const stores::Exposure found,
           session.wait(stores::find_exposure(objects, *versions, session.host().random.number())));
    constexpr std::array kept = {"none", "deletable", "kept"};
    const auto word = [](bool allowed) { return std::string(allowed ? "allowed" : "denied"); };
    table.add({store.name, word(found.overwrites), word(found.deletes),
               std::string(kept.at(static_cast<size_t>(found.versions))),
               std::string(found.destroys() ? "exposed" : "safe")});
    if (!found.destroys()) return {};
    return Error(Code::transient,
                 "these credentials can destroy its points; see \"Credentials that cannot "
                 "delete\" in sp-backup(8)");
  };
  Status outcome = session.for_each_store(Session::Needs::store_only, work);
  if (table.rows() > 0) table.print(remote.output);
  return outcome;
}

}  // namespace sp::backup
