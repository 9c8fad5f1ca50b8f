// RemoteCopies: one step of an EXTENDED COPY whose destination another service owns. Only that
// owner may write, so it does the step, and reads the source as it does for its own hosts.
//
// A host that has given up the command may write the same blocks itself, and no late message may
// overwrite those. So a step has two phases:
//
// 1. prepare: the owner reads the source, and gives the write its place in the order of the
//    destination. The write does not begin, and later commands on its blocks wait behind it.
// 2. commit: the service that asked finds that the host still waits for the command. So whatever
//    the host does next comes behind the write, which now begins.
//
// Without a commit the write is dropped after a short time. Nothing is repeated: a lost message
// fails the command, and the host copies by itself. Thread rule: the reactor's.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "access/target/view.h"
#include "cluster/wire/copy_note.h"
#include "platform/base/lifetime.h"
#include "platform/io/host.h"

namespace sp::target {

class RemoteCopies {
 public:
  using Send = std::function<void(const wire::CopyNote&)>;
  // `view` outlives it, and it outlives each RemoteCopy.
  RemoteCopies(io::Host& host, const View& view, Send send);

  // As View::copy_elsewhere.
  std::unique_ptr<RemoteCopy> prepare(ClientId owner, wire::CopyStep step, Access::Done prepared);
  void receive(const wire::CopyNote& note);

 private:
  class Asked;
  struct Served {
    explicit Served(io::Reactor& reactor) : timer(reactor) {}
    wire::CopyStep step;
    std::unique_ptr<Access> source, destination;
    std::optional<Access::Ticket> held;  // the write, until its commit
    io::Timer timer;
  };
  using Key = std::pair<ClientId, uint64_t>;  // who has asked, and for which step

  std::shared_ptr<ExportedDevice> device_of(VolumeId volume) const;
  void begin(Key key, const wire::CopyStep& step);
  void hold_write(Key key, Outcome read);
  void commit(Key key);
  void end(Key key, Verdict verdict);
  void answer(Key key, wire::CopyPhase phase);

  io::Host& host_;
  const View& view_;
  Send send_;
  uint64_t last_id_;  // random, so that no answer to an earlier process fits
  std::map<uint64_t, Asked*> asked_;
  std::map<Key, Served> served_;
  Lifetime lifetime_;
};

}  // namespace sp::target
