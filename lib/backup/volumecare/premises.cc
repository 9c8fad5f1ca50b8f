#include "backup/volumecare/premises.h"

namespace sp::api {

Json& put_seen(Json& json, const care::Row& row, bool snapshot) {
  json.begin_object().put("globalId", row.global_id).put("name", row.name);
  json.put_boolean("snapshot", snapshot).key("targetDeleteDate").number(row.delete_at_s);
  json.key("tags").begin_object();
  for (const auto& [key, value] : row.tags) json.put(key, value);
  return json.end_object().end_object();
}

}  // namespace sp::api
