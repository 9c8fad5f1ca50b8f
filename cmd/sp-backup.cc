// sp-backup: recovery points in S3, on an SFTP server or in a directory.
//   sp-backup store list | store show STORE | store set STORE FILE | store remove STORE
//   sp-backup check [STORE]
//   sp-backup run | status | list | verify | prune  [STORE [ENTITY]]
//   sp-backup fetch STORE ENTITY [POINT] | extract STORE ENTITY POINT DIRECTORY
//   sp-backup open STORE ENTITY POINT SOCKET | definition | delete STORE ENTITY POINT
// Exit codes: sp(7); 4 when `status` finds a store late, or `check` finds it exposed;
// 9 when an object is damaged.
#include "tools/backup/verbs.h"
#include "tools/cli/exit_code.h"

using namespace sp;

namespace {

constexpr char store_help[] = "Name of the store.";
constexpr char entity_help[] = "A virtual machine, such as cvm=UUID, or a volume.";
constexpr char cluster_help[] = "Choose among the points that this cluster id has uploaded.";
constexpr char dry_run_help[] = "Print what would be done, and change nothing.";
constexpr char if_active_help[] =
    "Do nothing unless the management service of this node is the active one.";

struct Command {
  using Work = Status (*)(cli::Remote&, const backup::Values&);

  cli::Options& verb(const char* name, const char* help, Work work) {
    return options.verb(name, help).run([this, work] {
      const Status status = work(remote, v);
      return status.ok() ? cli::exit_done : remote.failed(status.error());
    });
  }
  cli::Options& on_stores(const char* name, const char* help, Work work) {
    return verb(name, help, work)
        .optional_argument("STORE", v.store, "The store (default: all stores).")
        .optional_argument("ENTITY", v.entity, entity_help);
  }
  cli::Options& on_entity(const char* name, const char* help, Work work) {
    return verb(name, help, work)
        .argument("STORE", v.store, store_help)
        .argument("ENTITY", v.entity, entity_help)
        .check([this] {
          return unless(v.store.empty() || v.entity.empty(), "name a store and an entity");
        });
  }
  static Status unless(bool is_wrong, const char* advice) {
    return is_wrong ? Status(Error(Code::invalid, advice)) : Status();
  }
  void add_backup_verbs();
  void add_restore_verbs();

  backup::Values v;
  cli::Options options{"sp-backup", "Back up recovery points to S3, SFTP or a directory."};
  cli::Remote remote{options, cli::Remote::Reach::own_cluster};
};

void Command::add_backup_verbs() {
  verb("store", "List, show, set or remove stores.", backup::store)
      .argument("ACTION", v.action, "One of list, show, set and remove.")
      .optional_argument("STORE", v.store, store_help)
      .optional_argument("FILE", v.file,
                         "For set: the file with the section of the store; - means standard input.")
      .flag("--dry-run", v.dry_run, dry_run_help)
      .flag("--yes", v.yes, "Confirm the removal. For set: write the marker of the store again.")
      .check([this] { return backup::check_store_words(v); });
  verb("check", "Try whether the credentials of a store can destroy its points.", backup::check)
      .optional_argument("STORE", v.store, "The store, or its path (default: all stores).");
  on_stores("run", "Upload the recovery points that are due.", backup::run)
      .flag("--now", v.now, "Upload the newest points, even if they are not due.")
      .flag("--full", v.full, "Upload a full copy instead of the changes; needs ENTITY.")
      .flag("--if-active", v.if_active, if_active_help)
      .flag("--dry-run", v.dry_run, dry_run_help)
      .check(
          [this] { return unless(v.full && v.entity.empty(), "--full: name STORE and ENTITY"); });
  on_stores("status", "Show the age of the newest backup of each virtual machine or single volume.",
            backup::status);
  on_stores("verify", "Read the points back, and name each missing, cut or changed object.",
            backup::verify)
      .flag("--accept-loss", v.accept_loss, "End the alarm for points that have vanished.")
      .flag("--own", v.own, "Read only the points that this cluster has uploaded.")
      .flag("--if-active", v.if_active, if_active_help);
  on_stores("prune", "Delete the points that the policies do not keep.", backup::prune)
      .flag("--if-active", v.if_active, if_active_help)
      .flag("--dry-run", v.dry_run, dry_run_help)
      .flag("--yes", v.yes, "Delete even if far more points would go than usual.");
  on_entity("delete", "Delete a point permanently, with the points that build on it.",
            backup::prune)
      .argument("POINT", v.point, "The recovery point, as 'list' prints it, or 'all'.")
      .flag("--dry-run", v.dry_run, dry_run_help)
      .flag("--yes", v.yes, "Confirm the deletion.")
      .check([this] { return unless(v.point.empty(), "name a point, or 'all'"); })
      .check([this] { return unless(!v.yes && !v.dry_run, "this cannot be undone: give --yes"); });
}

void Command::add_restore_verbs() {
  on_stores("list", "List the points in a store. With a path as STORE, it needs no cluster.",
            backup::list);
  on_entity("fetch", "Copy a point into this cluster, for sp-vcctl revert or clone.", backup::fetch)
      .optional_argument("POINT", v.point,
                         "The recovery point, as 'list' prints it (default: latest).")
      .text("--cluster", "ID", v.cluster, cluster_help)
      .text("--template", "NAME", v.template_name,
            "Template of the snapshots (default: the one that each volume had).")
      .flag("--full", v.full, "Download all data, even if this cluster has some of it.")
      .flag("--dry-run", v.dry_run, dry_run_help);
  on_entity("extract", "Write a point as raw images. With a path as STORE, it needs no cluster.",
            backup::extract)
      .argument("POINT", v.point, "The recovery point, as 'list' prints it, or 'latest'.")
      .argument("DIRECTORY", v.directory, "The directory for the images.")
      .text("--cluster", "ID", v.cluster, cluster_help)
      .flag("--skip-damaged", v.skip_damaged,
            "Write the intact blocks of a damaged volume, and list the lost ranges.");
  on_entity("definition", "Print the definition of the virtual machine that a point carries.",
            backup::definition)
      .argument("POINT", v.point, "The recovery point, as 'list' prints it, or 'latest'.")
      .text("--cluster", "ID", v.cluster, cluster_help);
  on_entity("open", "Serve a point read-only over NBD. With a path as STORE, it needs no cluster.",
            backup::open)
      .argument("POINT", v.point, "The recovery point, as 'list' prints it, or 'latest'.")
      .argument("SOCKET", v.socket, "The path of the Unix socket.")
      .text("--cluster", "ID", v.cluster, cluster_help)
      .text("--cache-dir", "PATH", v.cache_directory,
            "Directory for the cache (default: TMPDIR, or /var/tmp).")
      .size("--cache-size", v.cache_bytes, "Size of the cache, at least 256M (default 1G).")
      .check([this] { return backup::check_open_words(v); });
}

}  // namespace

int main(int argc, char** argv) {
  Command command;
  command.options.text("--rclone-config", "PATH", command.v.rclone_config,
                       "File with the remotes of rclone (default: rclone.conf beside sp.toml).");
  command.add_backup_verbs();
  command.add_restore_verbs();
  return command.options.execute(argc, argv);
}
