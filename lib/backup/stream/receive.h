// Receiving: what follows the head of a stream is written to a volume. Thread rule: one reactor;
// `done` runs in a later turn, once: with success when all of it is durable, else when nothing is
// open any more, so that complete_to() is where another stream has to begin.
#pragma once
#include "backup/stream/fill.h"
#include "backup/stream/stream_reader.h"

namespace sp::replicate {

class Receiving {
 public:
  // The reader has given the head. Both outlive this.
  Receiving(io::Host& host, StreamReader& reader, client::BlockDevice& device,
            Callback<void(Status)> done);
  uint64_t complete_to() const { return fill_.complete_to(reader_.decoder().position()); }

 private:
  void step();
  void take(const StreamReader::Record& record);
  void end(Status outcome);

  StreamReader& reader_;
  Fill fill_;
  Status outcome_;
  Callback<void(Status)> done_;
};

}  // namespace sp::replicate
