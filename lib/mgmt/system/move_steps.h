// The steps (peers.h) with which the source of a move drives its destination. arrival_steps.cc
// answers them. Plain values.
#pragma once
#include "cluster/map/protection.h"
#include "mgmt/system/move_progress.h"
#include "mgmt/system/peers.h"

namespace sp::mgmt {

using BytesByMove = std::map<map::MoveId, BytesByTemplate>;
using ImageBytes = std::vector<std::pair<map::MovedImage, uint64_t>>;
// Each with the name of the template at the destination.
using Protections = std::vector<std::pair<std::string, map::Protection>>;

// Asks whether the destination would take these volumes now.
struct CheckStep {
  static constexpr std::string_view step = "check";
  // It is empty if the move has ended at the destination.
  struct Answer {
    bool has_guards = false;                 // a source of version 0.4.0 demands it
    std::optional<std::vector<Value>> up{};  // a boolean for each attachment of the manifest
    std::vector<std::string> warnings{};     // of the safeguards
    std::string refusal{};                   // of a guard, with `may_stay`; nothing else is set
    bool is_up(size_t attachment) const;     // its client is connected to the destination
    void fields(Schema& v);
  };

  Packed<map::MoveId> move{};  // 0: it only asks
  Packed<map::Manifest> manifest{};
  int64_t now_ms = 0;
  std::string care{};                    // the configuration of VolumeCare
  std::vector<std::string> templates{};  // the present one of each volume
  // See move_guards.h.
  bool encrypts = false, keeps_machine = false;
  std::optional<Packed<Protections>> protection{};
  std::map<std::string, uint32_t> generations{};  // by tenant
  uint32_t leniency = 0;                          // the source's (planning/safeguards.h)
  bool may_stay = false;  // the refusal of a guard is an answer, and no error
  // See arrival_space.h. Without `bytes`, the destination checks its disk sets instead.
  std::optional<Packed<BytesByTemplate>> bytes{}, new_bytes{};
  std::optional<Packed<ImageBytes>> images{};
  std::optional<Packed<BytesByMove>> under_way{};
  void fields(Schema& v);
};

// The destination proposes the commands in order, and answers with its row of the move.
struct MoveStep {
  static constexpr std::string_view step = "move";
  struct Answer {
    Packed<map::Arrival> arrival{};
    Packed<std::vector<uint32_t>> generations{};  // of the attachments of its copies
    bool is_settled = false;  // the directory has the keys, and the disks know of the arrival
    void fields(Schema& v);
  };

  Packed<map::MoveId> move{};
  std::vector<PackedCommand> commands{};
  std::optional<Packed<std::vector<map::DirectoryKey>>> keys{};
  void fields(Schema& v);
};

}  // namespace sp::mgmt
