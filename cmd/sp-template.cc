// sp-template: templates, that is how volumes are kept: copies, erasure coding, placement, limits.
//   sp-template list | show NAME | status | create NAME | update NAME | delete NAME NAME
//   sp-template sets | split NAME COUNT
// Exit codes: sp(7).
#include <fmt/format.h>

#include <bit>

#include "api/findings.h"
#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "tools/admin/erasure_options.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/volume_options.h"

using namespace sp;

namespace {

struct Values {
  std::string name, set_count, rename, place_all, place_tail, place_head;
  std::optional<uint64_t> copies, min_copies, size, disk_sets;
  cli::LimitOptions limits;
  cli::ErasureOptions erasure;
  bool propagate = false, force = false;
  cli::Confirmation confirmation;

  std::string call(const char* name_of_call) const {
    return std::string(name_of_call) + "/" + api::path_part(name);
  }
};

void add_policy(cli::Options& verb, Values& v) {
  verb.text("--place-tail", "GROUP", v.place_tail,
            "Placement group for the copy that serves reads (default: --place-all).");
  verb.text(
      "--place-head", "GROUP", v.place_head,
      "Placement group for the head copy, which normally serves no reads (default: --place-all).");
  verb.number("--min-copies", 1, limits::copies_in_rooms, v.min_copies,
              "Writes wait while fewer than this many copies are in sync (default 2).");
  verb.room("--size", v.size, "Default size of new volumes.");
  v.limits.add(verb, "of each volume");
  v.limits.add_fine(verb);
  v.limits.add_kinds(verb);
  v.erasure.add(verb);
}

api::TemplateSettings settings_of(const Values& v) {
  api::TemplateSettings settings{.place_all = v.place_all,
                                 .place_tail = cli::if_given(v.place_tail),
                                 .place_head = cli::if_given(v.place_head),
                                 .copies = v.copies,
                                 .size_bytes = v.size,
                                 .limits = v.limits.wish(),
                                 .erasure = v.erasure.settings()};
  if (v.min_copies) settings.min_copies = *v.min_copies;
  return settings;
}

// Erasure coding alone has a call of its own, which changes nothing if it is refused.
cli::AnyCall update_call(const cli::Remote& remote, const Values& v) {
  api::VolumeTemplateUpdate request{
      .name = v.name,
      .settings = settings_of(v),
      .rename = cli::if_given(v.rename),
      .propagate = v.propagate,
      .drop_copies = v.copies && (v.confirmation.yes || remote.dry_run)};
  const auto erasure = std::exchange(request.settings.erasure, std::nullopt);
  if (erasure && cli::AnyCall(request).json.empty())
    return api::SpTemplateErasure{v.name, *erasure, v.force};
  request.settings.erasure = erasure;
  request.force = v.force;
  return request;
}

int update(cli::Remote& remote, const Values& v) {
  const int code =
      remote.change(update_call(remote, v), fmt::format("template {} updated", v.name));
  if (code == cli::exit_done && remote.dry_run && v.copies && !v.confirmation.yes) {
    const auto row = remote.get("VolumeTemplateDescribe/" + api::path_part(v.name));
    if (row.ok() && std::cmp_less(*v.copies, (*row)["replication"].integer_or_zero()))
      fmt::print(stderr, "note: this deletes copies, so the real change needs --yes\n");
  }
  if (code != cli::exit_done || !v.erasure.settings() || v.erasure.rate) return code;
  const std::string name = v.rename.empty() ? v.name : v.rename;
  if (const auto row = remote.get("VolumeTemplateDescribe/" + api::path_part(name));
      row.ok() && (*row)["erasure"]["rate"].text_or_empty() == "0")
    fmt::print(stderr, "note: its erasure coding is paused; --erasure-rate 100M lets it go on\n");
  return code;
}

int create(cli::Remote& remote, const Values& v) {
  const auto disk_sets = static_cast<uint32_t>(v.disk_sets.value_or(0));
  const int code = remote.change(api::VolumeTemplateCreate{v.name, settings_of(v), disk_sets},
                                 fmt::format("template {} created", v.name));
  const uint64_t copies = v.copies.value_or(3), least = v.min_copies.value_or(2);
  if (code == cli::exit_done && copies > 1 && least >= copies)
    fmt::print(stderr,
               "note: while a server is stopped, what has a copy there cannot be written: all {} "
               "copies are needed (--min-copies)\n",
               copies);
  return code;
}

// Empty: the number follows the number of disks.
Result<std::optional<uint64_t>> set_count_of(const std::string& text) {
  if (text == "auto") return std::optional<uint64_t>();
  const auto count = parse_number(text, limits::sets_per_group_max);
  if (count.ok() && std::has_single_bit(*count)) return std::optional(*count);
  return Error(Code::invalid, fmt::format("COUNT is 'auto', or a power of two up to {}",
                                          limits::sets_per_group_max));
}

int split(cli::Remote& remote, const Values& v) {
  const std::optional<uint64_t> count = *set_count_of(v.set_count);
  return remote.change(
      api::SpTemplateSplit{.name = v.name, .disk_sets = count, .automatic = !count},
      count ? fmt::format("template {} is to have {} disk sets", v.name, *count)
            : fmt::format("template {} splits its disk sets by itself", v.name));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-template", "Manage templates, which set how volumes are stored.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("NAME", v.name, "Name of the template.");
  };
  options.verb("list", "List all templates.").run([&] {
    return remote.list("VolumeTemplatesList", cli::columns::templates);
  });
  options.verb("status", "Show the number of volumes and the space of each template.").run([&] {
    return remote.list("VolumeTemplatesStatus", cli::columns::template_status);
  });
  verb("show", "Show the settings of one template.").run([&] {
    return remote.show(v.call("VolumeTemplateDescribe"), cli::columns::templates);
  });

  auto& creating = verb("create", "Create a template.");
  creating.text("--place-all", "GROUP", v.place_all, "Placement group whose disks hold the copies.")
      .required();
  creating.number("--copies", 1, limits::copies_in_rooms, v.copies,
                  "Number of copies of each block, 1 to 4 (default 3, and 4 across two rooms).");
  creating.number("--disk-sets", 1, limits::sets_per_group_max, v.disk_sets,
                  "Fixed number of disk sets, a power of two (default: grows with the disks).");
  add_policy(creating, v);
  remote.creating(creating).run([&] { return create(remote, v); });
  auto& updating =
      verb("update", "Change a template. If the placement changes, the data of its volumes moves.");
  updating.text("--place-all", "GROUP", v.place_all,
                "Placement group whose disks hold the copies.");
  updating.number("--copies", 1, limits::copies_in_rooms, v.copies,
                  "Number of copies of each block. The volumes stay in use while it changes.");
  updating.flag("--yes", v.confirmation.yes, "Confirm that fewer --copies delete copies.");
  remote.changing(updating);
  updating.text("--rename", "NEW", v.rename, "New name.");
  add_policy(updating, v);
  updating.flag("--propagate", v.propagate,
                "Apply the new limits to the existing volumes of the template as well.");
  updating.flag("--force", v.force,
                "Proceed even if disks would become too full, or added copies would share a node.");
  updating.check([&v]() -> Status {
    if (!v.propagate || v.limits.any()) return {};
    return Error(Code::invalid, "--propagate is about limits: give some, as --iops");
  });
  updating.run([&] { return update(remote, v); });
  options.verb("sets", "Show the number of disk sets of each template, and its goal.").run([&] {
    return remote.list("SpTemplatesDiskSets", cli::columns::template_sets);
  });
  auto& splitting = verb("split", "Set the number of disk sets that a template is to have.");
  splitting.argument("COUNT", v.set_count, "A power of two, or 'auto' to follow the disks.");
  splitting.check([&v]() -> Status {
    const auto count = set_count_of(v.set_count);
    return count.ok() ? Status() : count.error();
  });
  remote.changing(splitting).run([&] { return split(remote, v); });
  auto& deleting = verb("delete", "Delete a template that no volume uses.");
  v.confirmation.add(deleting, remote, v.name);
  deleting.run([&] {
    return remote.change(cli::plain_post("VolumeTemplateDelete", v.name),
                         fmt::format("template {} deleted", v.name));
  });
  return options.execute(argc, argv);
}
