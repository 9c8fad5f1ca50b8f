// DiskSecretWatch: reads a node's disk secret for a running server, again and again. So the server
// follows a new secret, and notices a lost one before its next start needs it.
//
// The first reading blocks in the constructor, and later ones run on a thread. The host outlives
// it. Thread rule: the host's reactor.
#pragma once
#include <functional>

#include "platform/io/reactor.h"
#include "platform/os/os_linux.h"
#include "tools/cli/disk_secret.h"

namespace sp::cli {

class DiskSecretWatch {
 public:
  using Secrets = Result<std::vector<crypto::KeyPair>>;
  DiskSecretWatch(io::RealHost& host, Config config, NodeConfig node,
                  std::function<void(const Secrets&)> on_read);

 private:
  struct Reading;
  void tell_and_wait();

  std::shared_ptr<Reading> reading_;
  std::function<void(const Secrets&)> on_read_;
  os::BlockingJobs jobs_;
  io::Timer timer_;
};

}  // namespace sp::cli
