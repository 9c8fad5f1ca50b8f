#include "backup/volumecare/elsewhere.h"

#include "backup/volumecare/requests.h"

namespace sp::keeper {

std::vector<std::string> names_of_volume(const care::Row& snapshot) {
  std::vector<std::string> names{"~" + care::mark_of_snapshot(snapshot).key};
  if (std::string name = care::volume_name_of(snapshot); !name.empty())
    names.push_back(std::move(name));
  return names;
}

bool is_volume_of(const care::Row& volume, const care::Row& snapshot) {
  const care::VolumeMark mark = care::mark_of_snapshot(snapshot);
  return care::key_of(volume) == mark.key && care::is_same(care::mark_of_volume(volume), mark);
}

Task<Result<std::optional<FoundVolume>>> find_in_system(api::AsyncClient& client, std::string name,
                                                        care::Row snapshot) {
  using Request = api::VolumeListOne;
  api::EncodedCall call = api::encode_call(Request{std::move(name)});
  call.path.insert(0, "MultiCluster/");
  SP_AWAIT_VALUE(Result<api::Value> data, client.send(std::move(call)));
  const auto rows = api::decode_answer<Request::Answer>(Request::call, std::move(data));
  if (!rows.ok()) {
    const Code code = rows.error().code();
    if (code != Code::not_found && code != Code::invalid) co_return rows.error();
  } else if (!rows->empty()) {
    const FoundVolume found{row_of(rows->front().volume), rows->front().cluster_id};
    if (is_volume_of(found.row, snapshot)) co_return found;
  }
  co_return std::nullopt;
}

}  // namespace sp::keeper
