// Manifest: what goes from one member of the system to another in a move (map/departure.h). All
// serials in it are those of the source. Plain values.
#pragma once
#include <concepts>
#include <cstdint>
#include <map>
#include <string>
#include <type_traits>
#include <vector>

#include "cluster/map/guest.h"
#include "cluster/map/remote_export.h"
#include "cluster/map/template.h"

namespace sp::map {

struct MovedRow {  // a volume or a snapshot
  VolumeId serial = 0;
  VolumeId family = 0;   // the volume itself, or the volume that a snapshot was taken of
  VolumeId content = 0;  // the snapshot that has its content; a snapshot names itself
  bool is_snapshot = false;
  ClusterId born_in = 0;
  VolumeId born_as = 0;
  uint32_t moves = 0;  // with this one
  std::string name;
  uint64_t size_bytes = 0;
  std::string template_name;  // at the destination
  int64_t created_ms = 0;
  int64_t delete_at_s = 0;
  Limits limits;
  std::map<std::string, std::string> tags;
  std::string tenant;
  TemporaryLimits temporary{};
};

struct MovedAttachment {
  VolumeId serial = 0;
  SystemClient client;
  bool may_write = false;
  bool is_detaching = false;
  uint32_t device_generation = 0;
  std::string device;
};

struct Manifest {
  std::vector<MovedRow> rows;
  std::vector<MovedAttachment> attachments;
  std::vector<ExportMark> marks{};
};

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, SystemClient>
void fields(V& v, R& row) {
  v("home", row.home);
  v("client", row.client);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, MovedRow>
void fields(V& v, R& row) {
  v("serial", row.serial);
  v("family", row.family);
  v("content", row.content);
  v("is_snapshot", row.is_snapshot);
  v("born_in", row.born_in);
  v("born_as", row.born_as);
  v("moves", row.moves);
  v("name", row.name);
  v("size_bytes", row.size_bytes);
  v("template_name", row.template_name);
  v("created_ms", row.created_ms);
  v("delete_at_s", row.delete_at_s);
  v("limits", row.limits);
  v("tags", row.tags);
  v("tenant", row.tenant);
  fields(v, row.temporary);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, MovedAttachment>
void fields(V& v, R& row) {
  v("serial", row.serial);
  v("client", row.client);
  v("may_write", row.may_write);
  v("is_detaching", row.is_detaching);
  v("device_generation", row.device_generation);
  v("device", row.device);
}

template <class V, class R>
requires std::same_as<std::remove_const_t<R>, Manifest>
void fields(V& v, R& row) {
  v("rows", row.rows);
  v("attachments", row.attachments);
  v("marks", row.marks);
}

}  // namespace sp::map
