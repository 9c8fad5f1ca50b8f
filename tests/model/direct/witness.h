// Witness: looks into the stores of one disk set after every event, and judges the invariants of
// storage/serve/grants.h that show there. It changes nothing. The cluster outlives it.
//
//  - Every copy in base holds each complete direct write (1, 5 and 6).
//  - No copy in base passes the order or the end of early content that it holds (2).
//  - Nothing is ordered in an epoch that may not decide (6).
//
// Invariants 3 and 4 show in what clients read: see users.h.
#pragma once
#include <map>
#include <set>
#include <string>
#include <vector>

#include "sim/data_path/cluster.h"

namespace sp::sim {

class Witness {
 public:
  explicit Witness(DataCluster& cluster);

  void look();
  // The newest write to this block under this attachment is complete, and was a direct one.
  void completed(uint32_t generation, uint64_t block);

  bool sees_early_content() const;
  const std::string& failure() const { return failure_; }  // the first one

 private:
  struct Copy {
    bool is_open = false;
    uint64_t events_run = 0;  // of its host, at the last look
    Version passed;           // all up to here is decided or recovered
    std::vector<store::WriteRecord> undecided;
  };
  struct Write {
    std::set<Version> orders;  // an order that only lost copies knew is followed by another
    uint32_t early_epoch = 0;  // in which a copy took it as early content
  };

  void read(const ServerProcess& server, Copy& copy);
  void judge(DiskId disk, const Copy& copy);
  void judge_early(DiskId disk, const Copy& copy, const store::WriteRecord& early);
  void fail(DiskId disk, const std::string& what);

  DataCluster& cluster_;
  const SetId set_;
  uint64_t revision_ = 0;  // of the set's row, at the last look
  std::vector<Copy> copies_;
  std::set<uint32_t> deciding_epochs_;
  std::map<store::OperationId, Write> writes_;
  std::map<std::pair<uint32_t, GrantNumber>, Version> ends_;            // by epoch and grant
  std::map<std::pair<uint32_t, uint64_t>, store::OperationId> newest_;  // by generation and block
  std::vector<std::pair<uint32_t, uint64_t>> just_completed_;           // likewise
  std::vector<std::pair<store::OperationId, Version>> complete_;        // with the first order
  std::string failure_;
};

}  // namespace sp::sim
