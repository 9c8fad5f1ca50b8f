// sp-csi: the storage driver for Kubernetes.
//   sp-csi [--controller] [--socket PATH] [--share-addresses RANGE --share-client NET...]
//   sp-csi manifests [--template NAME] [--policy NAME] [--no-snapshots] [--evictor URL]
//   sp-csi join-worker [--way ublk|nbd] | remove-workers
// Exit codes: 0 done, or ended by a signal; others: sp(7).
#include <cstdio>

#include "tools/cli/exit_code.h"
#include "tools/csi/join_linux.h"
#include "tools/csi/manifests.h"
#include "tools/csi/service_linux.h"

using namespace sp;

int main(int argc, char** argv) {
  cli::Options options("sp-csi", "Provide volumes to Kubernetes.");
  csi::ServiceOptions service;
  bool is_controller = false;
  service.cluster.add(options);
  options.verb_optional()
      .flag("--controller", is_controller,
            "Run the controller, instead of the service of a worker.")
      .text("--socket", "PATH", service.socket, "Listen at this unix socket.")
      .text("--share-addresses", "FIRST-LAST/PREFIX", service.shares.addresses,
            "Provide ReadWriteMany file systems, as shares with these IP addresses.")
      .list("--share-client", "NET", service.shares.clients,
            "A network or address of the workers, which may mount the shares.")
      .flag("--share-trust-content", service.shares.trusts_content,
            "Also share volumes that hold a file system, such as clones and restored claims.")
      .flag("--pod", service.is_in_pod, "Run in a pod of the Helm chart.")
      .flag("--evict", service.evicts, "Evict dead workers, with the account of the pod.")
      .flag("--verbose", service.verbose, "Also log debug messages.");
  options.check([&]() -> Status {
    if (!options.chosen().empty() && (is_controller || !service.socket.empty()))
      return Error(Code::invalid, options.chosen() + " takes neither --controller nor --socket");
    if (service.evicts && !(is_controller && service.is_in_pod))
      return Error(Code::invalid, "--evict needs --controller and --pod");
    if (service.shares.is_given() && !is_controller)
      return Error(Code::invalid, "the options for shares need --controller");
    SP_CHECK(service.shares.check());
    if (service.socket.empty() || service.socket.starts_with('/')) return {};
    return Error(Code::invalid, "--socket: give an absolute path");
  });
  options.run([&] {
    return cli::fail("sp-csi",
                     is_controller ? csi::run_controller(service) : csi::run_worker(service));
  });

  const auto exit_code_of = [](const Status& status) {
    return status.ok() ? int{cli::exit_done} : cli::fail("sp-csi", status.error());
  };
  std::string way;
  options.verb("join-worker", "In a pod of the chart: make this worker a host of the cluster.")
      .choice("--way", {"ublk", "nbd"}, way, "The kernel interface that the worker must have.")
      .run([&] { return exit_code_of(csi::join_worker(service.cluster, way)); });
  options.verb("remove-workers", "In a pod of the chart: remove all workers from the cluster.")
      .run([&] { return exit_code_of(csi::run_worker_removal(service)); });

  csi::Manifests manifests;
  options.verb("manifests", "Print the objects that Kubernetes needs, for kubectl apply.")
      .text("--template", "NAME", manifests.template_name,
            "The template of the storage class (default: the only one of the tenant).")
      .text("--policy", "NAME", manifests.policy, "The backup policy of the storage class.")
      .text("--registry", "PREFIX", manifests.registry, "Where the images of the sidecars are.")
      .text("--node-label", "KEY", manifests.node_label,
            "The label of the Kubernetes nodes that run the controller (default: control plane).")
      .text("--evictor", "URL", manifests.api_server,
            "Let the controller evict dead workers, through the API server at this URL.")
      .flag("--no-snapshots", manifests.no_snapshots,
            "Leave out what needs the snapshot controller.")
      .flag("--group-snapshots", manifests.has_group_snapshots,
            "Add what snapshots of several claims need.")
      .check([&] { return manifests.check(); })
      .run([&] {
        return std::fputs(manifests.text().c_str(), stdout) < 0 ? cli::exit_failed : cli::exit_done;
      });
  return options.execute(argc, argv);
}
