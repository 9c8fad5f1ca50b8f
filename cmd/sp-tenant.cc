// sp-tenant: the owners of volumes, and their quotas.
//   sp-tenant list [NAME] | volumes NAME | create NAME | update NAME | delete NAME NAME
//   | assign NAME VOLUME... | release VOLUME...
// Exit codes: sp(7).
#include "tools/admin/tenant_verbs.h"
#include "tools/cli/member_scope.h"

using namespace sp;

namespace {

cli::Options& with_settings(cli::Options& verb, cli::TenantValues& v) {
  verb.text("--max-size", "SIZE", v.max_size,
            "Quota for the sum of the sizes of its volumes, or 'none' (default).");
  verb.text("--max-volumes", "N", v.max_volumes,
            "Quota for the number of volumes, or 'none' (default).");
  verb.text("--max-snapshots", "N", v.max_snapshots,
            "Quota for the number of snapshots, or 'none' (default).");
  verb.text("--prefix", "TEXT", v.prefix,
            "The text that its names must begin with, or 'none' (default).");
  verb.text("--templates", "LIST", v.templates,
            "The templates that it may use, or 'all' (default).");
  verb.text("--policies", "LIST", v.policies,
            "The policies of VolumeCare that it may choose, or 'all' (default).");
  verb.text("--generation", "N", v.generation,
            "Which customer of this name it is (default: chosen at its creation).");
  verb.text("--nodes", "LIST", v.nodes,
            "The nodes where it may attach volumes, 'all', or 'none' (default).");
  verb.text("--hosts", "LIST", v.hosts,
            "The NVMe/TCP and iSCSI hosts that it may export to, or 'none' (default).");
  verb.text("--images", "LIST", v.images,
            "Snapshots without a tenant that it may clone, or 'none' (default).");
  v.limits.add(verb, "of all its volumes together");
  v.limits.add_fine(verb);
  return verb.choice("--set-limits", {"yes", "no"}, v.set_limits,
                     "Whether it may set the I/O limits of its volumes (default no).");
}

}  // namespace

int main(int argc, char** argv) {
  cli::TenantValues v;
  cli::Options options("sp-tenant", "List, create, change and delete tenants and their quotas.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help)
        .argument("NAME", v.name, "Name of the tenant.")
        .check([&]() -> Status {
          if (v.name.empty()) return Error(Code::invalid, "NAME must not be empty");
          return {};
        });
  };
  options.verb("list", "List the tenants with their usage and quotas.")
      .optional_argument("NAME", v.name, "Name of the tenant.")
      .run([&] { return cli::of_one_member(remote, cli::list_tenants(remote, v)); });
  verb("volumes", "List the volumes and snapshots of a tenant.").run([&] {
    return cli::of_one_member(remote, cli::list_tenant_volumes(remote, v));
  });
  with_settings(remote.creating(verb("create", "Create a tenant.")), v).run([&] {
    return cli::create_tenant(remote, v);
  });
  with_settings(remote.changing(verb("update", "Change a tenant.")), v).run([&] {
    return cli::update_tenant(remote, v);
  });
  auto& deleting = verb("delete", "Delete a tenant that has no volumes, snapshots or tokens.");
  deleting.flag("--force", v.force, "Delete it here although it has volumes in another member.");
  v.confirmation.add(deleting, remote, v.name);
  deleting.run([&] { return cli::delete_tenant(remote, v); });
  for (cli::Options* const changing :
       {&verb("assign", "Give volumes, with their snapshots, to a tenant."),
        &options.verb("release", "Take volumes, with their snapshots, from their tenant.")}) {
    remote.changing(*changing)
        .arguments("VOLUME", v.volumes, "Names of volumes or snapshots.")
        .flag("--keep-access", v.keep_access,
              "Continue although a host of the former tenant uses the volume.")
        .flag("--merge", v.merge, "Join a virtual machine of the new owner that has the same tags.")
        .run([&] { return cli::assign_volumes(remote, v); });
  }
  return options.execute(argc, argv);
}
