// Adviser: an administrator who reads the status, makes the calls that its findings carry as their
// cures, and knows nothing else of the cluster. For a journal whose cure is refused, it puts in an
// empty flash drive. If the findings stay the same for long, it may accept a loss that one of them
// offers, or else put an empty drive in the place of one that they name.
//
// It lives as long as the world runs. Thread rule: the world's.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"

namespace sp::sim {

class Adviser {
 public:
  struct Loss {
    std::string path;   // of the call that has accepted it
    api::Value ranges;  // as its preview has listed them
  };

  // `patience`: before a cure is repeated, and before data or a drive is given up.
  Adviser(Cluster& cluster, io::Duration patience, bool gives_up)
      : cluster_(cluster), patience_(patience), gives_up_(gives_up) {}

  // Reads the status and takes at most one step, unless a step is in progress.
  void tend();

  uint32_t calls() const { return calls_; }  // that change something
  const std::vector<Loss>& losses() const { return losses_; }

  std::set<std::string> passed_over;  // codes of findings

 private:
  void follow(const api::Value& status);
  bool repair(const api::Value& finding);
  bool accept_loss(const api::Value& finding);
  bool replace_drive(const api::Value& finding);
  void ask(Management::Call call, const Management::Done& done);

  Cluster& cluster_;
  io::Duration patience_;
  bool gives_up_;
  bool is_busy_ = false;
  std::string troubles_;  // the codes and disks of the findings
  io::Instant troubles_since_;
  std::map<std::string, io::Instant> repeat_at_;  // by the path of a cure
  uint32_t calls_ = 0;
  std::vector<Loss> losses_;
  std::set<DiskId> replaced_;
};

}  // namespace sp::sim
