#include "tools/admin/erasure_options.h"

#include <fmt/format.h>

#include "tools/cli/exit_code.h"

namespace sp::cli {

void ErasureOptions::add(Options& verb) {
  verb.choice(
      "--erasure", {"2+2", "4+2", "8+2", "none"}, scheme,
      "Erasure-code cold data with this scheme. 'none' converts coded data back to copies.");
  verb.duration("--erasure-after", after,
                "Treat data as cold when it has not changed for this time (default 1d).");
  verb.size("--erasure-rate", rate,
            "Bytes per second that each server codes (default 100M). 0 pauses the coding.");
}

std::string ErasureOptions::json() const {
  api::Json json;
  json.begin_object();
  if (!scheme.empty()) json.put("scheme", scheme);
  if (after.count() >= 0) json.key("afterMs").number(after.count());
  if (rate) json.put_number("rate", *rate);
  if (force) json.put_boolean("force", true);
  return json.end_object().take();
}

int ErasureOptions::create(Remote& remote, const std::string& name, const std::string& policy,
                           bool exist_ok) const {
  const std::string path = api::path_part(name), done = fmt::format("template {} created", name);
  if (!any())
    return remote.create("VolumeTemplateCreate", policy, done, "VolumeTemplateDescribe/" + path,
                         exist_ok);
  const auto made = remote.post("VolumeTemplateCreate", policy);
  if (!made.ok()) {
    if (!exist_ok || made.error().code() != Code::exists) return remote.failed(made.error());
    // Who repeats the command may have been interrupted between its two calls.
    const auto row = remote.same_as("VolumeTemplateDescribe/" + path, policy, made.error());
    if (!row.ok()) return remote.failed(row.error());
    const api::Value& has = (*row)["erasure"];
    const auto asked = api::parse_json(json());
    if (!has.is_null()) {
      const Status same = check_same(*asked, has);
      return same.ok() ? remote.told(row, "exists already, as asked for")
                       : remote.failed(same.error());
    }
  }
  const auto coded = remote.post("SpTemplateErasure/" + path, json());
  if (coded.ok() || !made.ok()) return remote.told(coded, done);
  const Code code = coded.error().code();
  const bool gone = (code == Code::refused || code == Code::invalid) &&
                    remote.post("VolumeTemplateDelete/" + path, "").ok();
  return remote.failed(Error(coded.error())
                           .with(gone ? fmt::format("template {} is not created", name)
                                      : done + ", but its scheme"));
}

int ErasureOptions::update(Remote& remote, const std::string& name, const std::string& new_name,
                           const std::string& policy) const {
  const std::string call = "VolumeTemplateUpdate/" + api::path_part(name);
  const std::string done = fmt::format("template {} updated", name);
  if (!any()) return remote.change(call, policy, done);
  const bool has_more = policy != "{}";
  if (has_more)
    if (const auto changed = remote.post(call, policy); !changed.ok())
      return remote.failed(changed.error());
  const std::string path = api::path_part(new_name.empty() ? name : new_name);
  const auto coded = remote.post("SpTemplateErasure/" + path, json());
  if (!coded.ok() && has_more)
    return remote.failed(Error(coded.error()).with(done + ", but not its erasure coding"));
  const int code = remote.told(coded, done);
  if (code != exit_done || rate) return code;
  if (const auto row = remote.get("VolumeTemplateDescribe/" + path);
      row.ok() && (*row)["erasure"]["rate"].text_or_empty() == "0")
    fmt::print(stderr, "note: its erasure coding is paused; --erasure-rate 100M lets it go on\n");
  return code;
}

}  // namespace sp::cli
