#include "tools/volume/import_volume.h"

#include <fmt/format.h>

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
  api::Json json;
  json.begin_object().put("name", name_).put("template", values_.template_name);
  json.put_number("size", size_bytes).end_object();
  const auto created = remote_.post("VolumeCreate", json.take());
  if (!created.ok() && created.error().code() == Code::exists)
    return Error(Code::exists,
                 fmt::format("'{0}' exists: another import goes on, or was killed; then delete it "
                             "by 'sp-volume delete {0} {0}' first",
                             name_));
  if (!created.ok()) return created.error();
  id_ = "~" + (*created)["globalId"].text_or_empty();
  return {};
}

Status ImportVolume::finish(uint64_t size_bytes) {
  api::Json json;
  json.begin_object().put_number("size", size_bytes).put_boolean("shrinkOk", true);
  json.put("rename", values_.name).end_object();
  return cli::checked(remote_.post("VolumeUpdate/" + id_, json.take()));
}

int ImportVolume::remove(int code) {
  if (id_.empty()) return code;
  const Status gone = remote_.remove_leftover(id_);
  if (!gone.ok()) remote_.failed(gone.error());
  return code;
}

}  // namespace sp::replicate
