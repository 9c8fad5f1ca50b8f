// Messages with which a primary finds out why a copy keeps it waiting
// (storage/serve/copy_judge.h). Plain values. Their bodies are in wire/data_messages.cc.
#pragma once
#include "cluster/wire/message.h"
#include "platform/base/ids.h"

namespace sp::wire {

// What a drive has done in the last half second.
enum class DriveState : uint8_t {
  inactive = 1,  // it hangs, is mostly idle, or is not there
  working = 2,   // it is occupied, and completes commands
  loaded = 3,    // and it completes as many as a healthy drive of its class
};

struct DriveStateReply {
  static constexpr MessageType type = MessageType::drive_state_reply;
  DriveState state = DriveState::inactive;
};

// It is answered at once, without any I/O.
struct AskDriveState {
  static constexpr MessageType type = MessageType::ask_drive_state;
  using Reply = DriveStateReply;
  DiskId disk = 0;
};

}  // namespace sp::wire
