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

AnyCall ErasureOptions::coding(const std::string& name) const {
  api::SpTemplateErasure request{.name = name, .scheme = scheme, .rate = rate, .force = force};
  if (after.count() >= 0) request.after_ms = after.count();
  return request;
}

int ErasureOptions::create(Remote& remote, const api::VolumeTemplateCreate& request,
                           bool exist_ok) const {
  const AnyCall call = request;
  const std::string& name = request.name;
  const std::string path = api::path_part(name), done = fmt::format("template {} created", name);
  if (!any()) return remote.create(call, done, "VolumeTemplateDescribe/" + path, exist_ok);
  const auto made = remote.send(call);
  if (!made.ok()) {
    if (!exist_ok || made.error().code() != Code::exists) return remote.failed(made.error());
    // Who repeats the command may have been interrupted between its two calls.
    const auto row = remote.same_as("VolumeTemplateDescribe/" + path, call.json, made.error());
    if (!row.ok()) return remote.failed(row.error());
    const api::Value& has = (*row)["erasure"];
    const auto asked = api::parse_json(coding(name).json);
    if (!has.is_null()) {
      const Status same = check_same(*asked, has);
      return same.ok() ? remote.told(row, "exists already, as asked for")
                       : remote.failed(same.error());
    }
  }
  const auto coded = remote.send(coding(name));
  if (coded.ok() || !made.ok()) return remote.told(coded, done);
  const Code code = coded.error().code();
  const bool gone = (code == Code::refused || code == Code::invalid) &&
                    remote.send(plain_post("VolumeTemplateDelete", name)).ok();
  return remote.failed(Error(coded.error())
                           .with(gone ? fmt::format("template {} is not created", name)
                                      : done + ", but its scheme"));
}

int ErasureOptions::update(Remote& remote, const api::VolumeTemplateUpdate& request) const {
  const AnyCall call = request;
  const std::string done = fmt::format("template {} updated", request.name);
  if (!any()) return remote.change(call, done);
  const bool has_more = !call.json.empty();
  if (has_more)
    if (const auto changed = remote.send(call); !changed.ok())
      return remote.failed(changed.error());
  const std::string name = request.rename.value_or(request.name);
  const auto coded = remote.send(coding(name));
  if (!coded.ok() && has_more)
    return remote.failed(Error(coded.error()).with(done + ", but not its erasure coding"));
  const int code = remote.told(coded, done);
  if (code != exit_done || rate) return code;
  if (const auto row = remote.get("VolumeTemplateDescribe/" + api::path_part(name));
      row.ok() && (*row)["erasure"]["rate"].text_or_empty() == "0")
    fmt::print(stderr, "note: its erasure coding is paused; --erasure-rate 100M lets it go on\n");
  return code;
}

}  // namespace sp::cli
