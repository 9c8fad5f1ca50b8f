// LandingVolume: the volume in which a stream arrives (backup/stream/catalogue.h), through the
// control API: made or found, marked with how far it is, turned into the snapshot. Each call waits
// for its answer.
#pragma once
#include <string>

#include "tools/volume/stream_verbs.h"

namespace sp::replicate {

class LandingVolume {
 public:
  // Both outlive it.
  LandingVolume(cli::Remote& remote, const StreamValues& values);
  const std::string& name() const { return name_; }
  // How far an earlier stream has filled it. Code::exists when the snapshot is there already.
  Result<uint64_t> land(const Head& head);
  Status mark(const Token& token);
  Status remove() { return remote_.remove_leftover(id_); }
  int print_mark();  // the exit code
  Status become_snapshot(const Head& head);

 private:
  Result<api::Value> find();  // null: there is none
  // Whether the snapshot is here already, of this very stream. Code::exists: it is another one.
  Result<bool> is_taken(const Head& head);
  Status make(const Head& head, const std::string& base);
  Status resize(uint64_t size_bytes);
  Status take_snapshot(const Head& head);

  cli::Remote& remote_;
  const StreamValues& values_;
  const std::string name_;
  std::string id_;  // "~GLOBALID" after land(): another volume may get its name meanwhile
};

}  // namespace sp::replicate
