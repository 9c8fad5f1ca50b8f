// SnapshotInventory: which blocks a snapshot has, asked of the primaries by the management service.
// It needs no attachment, so it changes nothing in the map, and leaves nothing behind.
//
// A question is repeated until it has an answer, so its owner needs a time limit. Errors:
// Code::not_found after a deletion, Code::damaged, and Code::refused if a server is too old or the
// snapshots cannot be compared. Thread rule: one reactor. Destroying it drops the open questions.
#pragma once
#include "access/client/inventory.h"
#include "cluster/wire/message.h"
#include "mgmt/requests/core.h"

namespace sp::mgmt {

class SnapshotInventory final : public client::Inventory {
 public:
  // The Core has connections to servers, and outlives this.
  SnapshotInventory(Core& core, VolumeId snapshot) : core_(core), snapshot_(snapshot) {}

  void look_up(uint32_t object, VolumeId since, client::ObjectBlocks& into, Done done) override;
  void list(uint32_t object, VolumeId since, client::ObjectList& into, Done done) override;

 private:
  Task<Result<wire::Message>> send_question(wire::MessageType type, uint32_t object,
                                            VolumeId since);
  template <class Answer>
  Task<Result<Answer>> ask(wire::MessageType type, uint32_t object, VolumeId since);

  Core& core_;
  const VolumeId snapshot_;
  io::TaskGroup questions_;
};

}  // namespace sp::mgmt
