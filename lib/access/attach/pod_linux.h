// sp-block in a pod of the Helm chart (sp-block(8)). The kernel keeps ublk and NBD devices without
// a server, so nothing has to outlive the pod. What systemd does elsewhere, a parent process does
// here.
//
// Of the pods of a worker, the one that has the *turn* runs the service, as a child. A new pod asks
// for the turn once, at its first start, so two pods never push each other out without end. The old
// pod then stands by, and gets the turn back if the new service ends.
//
// The parent must not end meanwhile. Kubernetes would delete the old pod as soon as it is not
// ready, and go on to the next worker. The child must end, because only then does ublk accept a
// successor. Thread rule: before any other thread exists.
#pragma once
#include <functional>
#include <string>

#include "access/attach/block_service_linux.h"

namespace sp::attach {

struct PodRun {
  std::string folder;         // lives as long as the pod
  bool is_successor = false;  // another pod has made way for this run

  // Creates the file `serving`, which the probe of the pod looks for. A successor that cannot reach
  // the cluster stops this process instead.
  void note(Log& log, BlockService::Progress progress) const;
};

// Yields the exit code, both in the parent and in each child, which runs `serve`. The parent ends
// at a signal, after its child. All pods of the worker share `run_folder`.
Result<int> run_in_pod(const std::string& pod_folder, const std::string& run_folder,
                       const std::function<int(const PodRun&)>& serve);

}  // namespace sp::attach
