#include "tools/volume/import_volume.h"

#include <fmt/format.h>

#include "api/calls/volumes.h"
#include "backup/stream/catalogue.h"

namespace sp::replicate {

ImportVolume::ImportVolume(cli::Remote& remote, const ImageValues& values)
    : remote_(remote), values_(values), name_(name_beside(values.name, ".importing")) {}

Status ImportVolume::make(uint64_t size_bytes) {
  for (const char* call : {"Volume/", "Snapshot/"})
    if (remote_.get(call + api::path_part(values_.name)).ok())
      return Error(Code::exists,
                   fmt::format("'{}' exists already: choose another name", values_.name));
  SP_CHECK(remote_.check_not_elsewhere(values_.name));
  const auto created = remote_.call(
      api::VolumeCreate{.name = name_, .size = size_bytes, .placement = {values_.template_name}});
  if (!created.ok() && created.error().code() == Code::exists)
    return Error(Code::exists,
                 fmt::format("'{0}' exists: another import goes on, or was killed; then delete it "
                             "by 'sp-volume delete {0} {0}' first",
                             name_));
  if (!created.ok()) return created.error();
  id_ = "~" + created->global_id;
  return {};
}

Status ImportVolume::finish(uint64_t size_bytes) {
  return cli::checked(remote_.send(api::VolumeUpdate{
      .volume = id_, .rename = values_.name, .size = size_bytes, .shrink_ok = true}));
}

int ImportVolume::remove(int code) {
  if (id_.empty()) return code;
  const Status gone = remote_.remove_leftover(id_);
  if (!gone.ok()) remote_.failed(gone.error());
  return code;
}

}  // namespace sp::replicate
