// ModelSite: a ModelCluster with the library code of the commands on top: sp-vcctl, sp-replicate,
// sp-dr and sp-check. Two sites talk through pipes in memory. Thread rule: one simulated world.
#pragma once
#include "model/year/model_cluster.h"
#include "tools/cli/options.h"
#include "tools/dr/peer.h"
#include "tools/vcctl/cluster.h"

namespace sp::year {

class ModelSite final : public vcctl::Cluster {
 public:
  ModelSite(Calendar& calendar, cli::Remote& remote, std::string own_name, std::string site_name,
            ClusterId id);

  // A session with `other`, which accepts it as this site.
  Result<std::unique_ptr<dr::Peer>> dial(ModelSite& other);
  std::unique_ptr<sites::Home> home();
  // For the verbs of sp-dr. `other`: null: it does not answer.
  dr::DialPeer dialer(ModelSite* other);

  Task<Result<api::Value>> send(api::EncodedCall request) override;
  Task<> pause(io::Duration length) override;
  io::Instant now() const override { return calendar_.world.now(); }
  int64_t wall_ms() const override { return calendar_.now_ms(); }

  const std::string name;
  const std::string site;  // what the other site calls it; the members of a system share that
  ModelCluster cluster;
  // True: the call is not made and fails, as if the command had ended before it.
  std::function<bool(const api::EncodedCall&)> interrupts;

 private:
  Calendar& calendar_;
};

}  // namespace sp::year
