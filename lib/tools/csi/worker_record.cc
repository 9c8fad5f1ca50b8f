#include "tools/csi/worker_record.h"

#include <fmt/format.h>

#include "api/calls/workers.h"
#include "platform/base/checksum.h"

namespace sp::csi {

std::string WorkerRecord::name_for(const std::string& node) {
  return fmt::format("{}.{}", label, node);
}

std::optional<WorkerRecord> WorkerRecord::read(const api::Value& object) {
  const std::string name = object["metadata"]["name"].text_or_empty(), prefix = name_for("");
  if (!name.starts_with(prefix)) return {};
  const api::Value& data = object["data"];
  WorkerRecord record{.node = name.substr(prefix.size()),
                      .version = object["metadata"]["resourceVersion"].text_or_empty(),
                      .public_key = data["publicKey"].text_or_empty(),
                      .refusal = data["refusal"].text_or_empty()};
  if (const auto answer = api::parse_json(data["invitation"].text_or_empty()); answer.ok()) {
    if (const auto decoded = api::decode<api::Invitation>(*answer); decoded.ok())
      record.invitation = *decoded;
  }
  return record;
}

std::string WorkerRecord::json() const {
  api::Json json;
  json.begin_object().put("apiVersion", "v1").put("kind", "ConfigMap");
  json.key("metadata").begin_object().put("name", name_for(node));
  if (!version.empty()) json.put("resourceVersion", version);
  json.key("labels").begin_object().put(label, invitation ? "joined" : "asking").end_object();
  json.end_object().key("data").begin_object().put("publicKey", public_key).put("refusal", refusal);
  json.put("invitation", invitation ? api::encode(*invitation) : "");
  return json.end_object().end_object().take();
}

std::string worker_name_of(const std::string& node) {
  if (node.size() <= api::worker_name_bytes_max) return node;
  const std::string suffix = fmt::format("-{:016x}", crc64(std::as_bytes(std::span(node))));
  return node.substr(0, api::worker_name_bytes_max - suffix.size()) + suffix;
}

}  // namespace sp::csi
