// Mover: does the copying for volumes that are being moved to other disk sets (map/move.h), beside
// the management service of its process, while that is the active one. Everything that it knows is
// in the map: when the service ends, or is not the active one any more, the next one goes on where
// the last pass was noted to be.
//
// For each volume it attaches the copy read-write, by force: an earlier mover that still lives is
// fenced from it before anything is written. A pass reads the snapshot that was taken for it, so
// that after it the copy is that snapshot, however often the pass was begun. A move that cannot go
// on says why, and gives its place to the next one for a while.
//
// It copies only while the rest fits (mgmt/forecast.h). When the disks reach the limit all the
// same, it gives back what it has copied, before clients have to wait for room. Thread rule: one
// reactor.
#pragma once
#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "access/client/standalone.h"
#include "mgmt/jobs/departures.h"
#include "mgmt/mgmt_service.h"

namespace sp::replicate {

class Mover {
 public:
  // `options` are those that the service was made of; it outlives the Mover, which hears of its map
  // from now on.
  // `claim` gives an instance for a client of this node that nobody else has, for as long as the
  // process lives.
  using ClaimInstance = std::function<Result<uint8_t>()>;
  Mover(io::Host& host, api::MgmtService& service, const member::Options& options,
        ClaimInstance claim);
  ~Mover();

 private:
  class Work;
  enum Device : uint8_t { of_snapshot, of_copy, device_count };
  using Instances = std::array<uint8_t, device_count>;  // a client each
  std::optional<Instances> claim_instances();
  void map_changed();
  void end(VolumeId volume);
  void fill_places();
  void begin_anew(VolumeId volume, VolumeId copy);
  void cannot_go_on(VolumeId volume);
  bool active() const;

  io::Host& host_;
  api::MgmtService& service_;
  member::Member& member_;
  wire::Identity self_;
  client::StandaloneOptions attach_;
  ClaimInstance claim_;
  std::vector<uint8_t> free_;  // claimed, and not in use
  std::map<VolumeId, std::unique_ptr<Work>> works_;
  std::map<VolumeId, uint64_t> waits_since_;  // moves that have given up their place, in order
  uint64_t given_up_ = 0;
  Departures departures_;  // the moves to other members
};

}  // namespace sp::replicate
