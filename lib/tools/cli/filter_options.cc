#include "tools/cli/filter_options.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/cli/remote.h"

namespace sp::cli {

void FilterOptions::add(Options& verb, api::ListFilter& into) {
  verb.text("--tenant", "NAME", tenant, "List only what belongs to this tenant.");
  verb.flag("--no-tenant", no_tenant, "List only what belongs to no tenant.");
  verb.text("--machine", "ENTITY", into.machine,
            "List only what belongs to this virtual machine, such as vmid=100.");
  verb.text("--template", "NAME", into.template_name, "List only what uses this template.");
  verb.list("--tag", "TAG", tags,
            "List only what has this tag: NAME=VALUE, or NAME for any value. May be repeated.");
  verb.check([this, &into]() -> Status {
    if (no_tenant && !tenant.empty())
      return Error(Code::invalid, "give either --tenant or --no-tenant");
    if (no_tenant || !tenant.empty()) into.tenant = tenant;
    for (std::string& tag : tags) {
      // An unset variable of a script must not choose all volumes that have the tag.
      if (tag.ends_with('='))
        return Error(Code::invalid, "--tag " + tag + ": give a value, or leave out '=' for any");
      if (tag.find('=') == std::string::npos) tag += '=';
    }
    SP_TRY(into.tags, parse_tags(tags));
    return {};
  });
}

void note_unknown_names(Remote& remote, const api::ListFilter& filter) {
  const auto look_up = [&remote](const char* call, const char* kind, const std::string& name) {
    if (name.empty()) return;
    const auto is_it = [&name](const api::Value& row) {
      return row["name"].text_or_empty() == name;
    };
    if (const auto rows = remote.get(call);
        rows.ok() && std::ranges::none_of(rows->elements(), is_it))
      fmt::print(stderr, "note: this cluster has no {} '{}'\n", kind, name);
  };
  look_up("SpTenantsList", "tenant", filter.tenant.value_or(""));
  look_up("VolumeTemplatesList", "template", filter.template_name);
}

}  // namespace sp::cli
