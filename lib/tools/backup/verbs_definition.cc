// sp-backup definition.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/definition.h"
#include "tools/backup/choice.h"
#include "tools/vcctl/verbs.h"

namespace sp::backup {

namespace {

class DefinitionTarget final : public stores::ReplayTarget {
 public:
  Task<Status> write(const stores::Record& record) override {
    if (record.offset > content.size() || record.size > content.size() - record.offset)
      return Status(Error(Code::damaged, "the definition is larger than its volume"));
    if (record.type == replicate::RecordType::data)
      content.replace(record.offset, record.size,
                      as_text(record.content.bytes()).substr(0, record.size));
    else
      content.replace(record.offset, record.size, record.size, '\0');
    return Status();
  }

  std::string content = std::string(care::definition_volume_bytes, '\0');
};

Result<api::Definition> stored_definition(Session& session, const stores::StoredPoint& point) {
  SP_TRY(const auto chains, session.wait(get_chains(*point.index, point.name.id)));
  const auto chain = std::ranges::find_if(chains, is_of_definition);
  if (chain == chains.end())
    return Error(Code::not_found,
                 fmt::format("point {} of {} has no definition: see DEFINITIONS in sp-vcctl(8)",
                             point.slot(), point.entity()));
  DefinitionTarget target;
  SP_CHECK(session.wait(replay(session.host().reactor, *point.index, *chain, {}, target, {})));
  return care::definition_in(target.content);
}

}  // namespace

Status definition(cli::Remote& remote, const Values& values) {
  Session session(remote, values);
  const auto work = [&](const care::StoreConfig&, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_TRY(const stores::StoredPoint* const point, point_meant(session, catalogue, values, ""));
    SP_TRY(const api::Definition stored, stored_definition(session, *point));
    const int64_t time_s = care::point_key_of(point->file.snapshots[0].row())->time_s;
    if (const std::string old = care::old_definition_warning(stored, time_s); !old.empty())
      fmt::print(stderr, "sp-backup: {}\n", old);
    vcctl::print_definition(remote.output, point->entity(), point->slot(), stored);
    return {};
  };
  return session.for_each_store(Session::Needs::store_only, work);
}

}  // namespace sp::backup
