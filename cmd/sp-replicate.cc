// sp-replicate: recovery points and backups at other sites.
//   sp-replicate key [NAME] | site list | site show SITE | site set SITE FILE | site remove SITE
//   sp-replicate run [SITE] | status [SITE] | list SITE [ENTITY] | verify [SITE [ENTITY]]
//   sp-replicate fetch SITE ENTITY [POINT] | expire SITE ~ID | serve SITE | authorized-keys
//   sp-replicate receive
// Exit codes: sp(7); of `status` 4 when a point is late, of `verify` 9 when a copy differs.
#include "tools/cli/exit_code.h"
#include "tools/cli/member_scope.h"
#include "tools/replicate/receiver.h"
#include "tools/replicate/verbs.h"

using namespace sp;

int main(int argc, char** argv) {
  station::Values v;
  cli::Options options("sp-replicate", "Replicate recovery points and backups to other sites.");
  cli::Remote remote(options, cli::Remote::Reach::own_cluster);
  const char* const site = "Name of the site.";
  const char* const sites =
      "Name of the site (default: all sites that this cluster can connect to).";
  const char* const entity = "A virtual machine, such as cvm=UUID, or a volume.";
  const char* const if_active =
      "Do nothing unless the management service of this node is the active one.";
  const auto verb = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return options.verb(name, help).run([&, work] {
      const Status status = work(remote, v);
      if (status.ok() && options.chosen() == "status")
        cli::note_left_out(remote.cluster_options(), remote.output, cli::ask_on_its_node);
      return status.ok() ? cli::exit_done : remote.failed(status.error());
    });
  };
  const auto change = [&](const char* name, const char* help, auto work) -> cli::Options& {
    return verb(name, help, work)
        .flag("--dry-run", v.dry_run, "Print what would be done, and change nothing.");
  };

  verb("key",
       "Print the section that describes this cluster to other sites. The first call creates the "
       "ssh key.",
       station::key)
      .optional_argument("NAME", v.site,
                         "Name of this cluster at the other sites (default: the cluster's name).")
      .text("--host-key", "PATH", v.file,
            "File with the public host key of sshd (default /etc/ssh/ssh_host_ed25519_key.pub).");
  change("site", "List, show, set or remove sites.", station::site)
      .argument("ACTION", v.action, "One of list, show, set and remove.")
      .optional_argument("SITE", v.site, site)
      .optional_argument("FILE", v.file,
                         "For set: the file with the section of the site; - means standard input.")
      .flag("--yes", v.yes, "Confirm the removal of the site.")
      .check([&] { return station::check_site_words(v); });
  change("run", "Send the recovery points and backups that a site does not have yet.", station::run)
      .optional_argument("SITE", v.site, sites)
      .list("--entity", "ENTITY", v.entities,
            "Send only this virtual machine or volume; may be repeated.")
      .flag("--full", v.full, "Send all data instead of only the changes; needs --entity.")
      .flag("--if-active", v.if_active, if_active)
      .check([&]() -> Status {
        if (!v.full || !v.entities.empty()) return {};
        return Error(Code::invalid, "--full: say with --entity what is to be sent in full");
      });
  verb("status", "Show the replication lag of each virtual machine or single volume.",
       station::status)
      .optional_argument("SITE", v.site, sites);
  verb("list", "List the snapshots that a site stores for this cluster.", station::list)
      .argument("SITE", v.site, site)
      .optional_argument("ENTITY", v.entity, entity);
  verb("verify", "Compare the newest copies at a site with their originals, by checksums.",
       station::verify)
      .optional_argument("SITE", v.site, sites)
      .optional_argument("ENTITY", v.entity, entity)
      .flag("--if-active", v.if_active, if_active);
  change("fetch", "Copy a recovery point or a snapshot from a site back to this cluster.",
         station::fetch)
      .argument("SITE", v.site, site)
      .argument("ENTITY", v.entity, "A virtual machine, a volume, or the ~ID of a snapshot.")
      .optional_argument("POINT", v.point,
                         "The recovery point, as 'list' prints it (default: latest).")
      .text("--template", "NAME", v.template_name,
            "Template for a fetched snapshot that has no base snapshot in this cluster.");
  change("expire", "Ask a site to delete a backup. That site decides the date.", station::expire)
      .argument("SITE", v.site, site)
      .argument("ID", v.entity, "The ~ID of the snapshot, as 'list' prints it.")
      .duration("--after", v.after, "Keep the backup for at least this time (default 0s).")
      .check([&]() -> Status {
        if (v.entity.starts_with('~')) return {};
        return Error(Code::invalid, "give the ~ID that 'sp-replicate list' prints");
      });
  verb("serve", "Serve one incoming session of a site. sshd runs this verb.",
       station::serve_by_receiver)
      .argument("SITE", v.site, site);
  verb("authorized-keys", "Print the public keys of all sites. sshd runs this verb.",
       station::print_keys_by_receiver);
  verb("receive", "Do the work of serve and authorized-keys. systemd runs this verb.",
       station::receive);
  return options.execute(argc, argv);
}
