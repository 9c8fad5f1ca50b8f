// Surveyor: a beacon's part of a survey of the links. It tries to connect to the services that the
// leader has named, and closes each connection at once.
//
// The kernel of the other node answers, so a busy service or an overloaded CPU causes no failure.
// A good link takes three tries and one round trip. Any other one gets eight, so that loss can be
// told from a cut. Thread rule: one reactor. The Networks outlive it.
#pragma once
#include <memory>
#include <vector>

#include "cluster/wire/beacon_messages.h"
#include "cluster/wire/networks.h"

namespace sp::beacon {

class Surveyor {
 public:
  using Answer = Callback<void(NodeId leader, const wire::LinkRow&)>;
  Surveyor(io::Host& host, wire::Networks& networks, Answer answer);

  // A survey that is under way ends without an answer.
  void start(NodeId leader, const wire::LinkSurvey& survey);

 private:
  struct Target {
    io::Address address;
    wire::LinkResult result;
    size_t open = 0;
    std::vector<std::unique_ptr<io::Net::Attempt>> attempts;
  };
  void dial(size_t place);
  void take(Target& target, const Result<std::unique_ptr<io::Socket>>& socket, io::Instant begun);
  void tick();
  void finish_if_done();

  io::Host& host_;
  wire::Networks& networks_;
  Answer answer_;
  io::Timer timer_;  // armed while a survey is under way
  io::Instant ticked_;
  NodeId leader_ = 0;
  uint64_t number_ = 0;
  std::vector<Target> targets_;
};

}  // namespace sp::beacon
