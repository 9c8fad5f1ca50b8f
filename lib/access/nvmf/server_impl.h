// Server: all queues and controllers of a target, and who may have one. It owns both until they
// end. Thread rule: the reactor's.
#pragma once
#include <map>
#include <set>

#include "access/nvmf/controller.h"
#include "access/target/front.h"

namespace sp::nvmf {

class Server final : public target::Front {
 public:
  static constexpr size_t strangers_max = 256;

  Server(io::Host& the_host, const target::View& the_view) : host(the_host), view(the_view) {}
  ~Server() override;
  void accept(std::unique_ptr<io::Socket> socket, const std::string& portal) override;
  void view_changed() override;
  std::vector<wire::TargetSession> sessions() const override;

  struct Found {
    std::shared_ptr<Controller> controller;  // null: refused, as the others say
    Answer answer = Answer::success;
    uint32_t field = 0;
    std::string why;
  };
  // A new one for an admin queue.
  Found controller_for(const Connect& request, Queue& queue);
  bool may_use_something(const target::Group& group, const Connect& who) const;
  void end_earlier_ones(const Controller& controller);
  void forget_controller(const Controller& controller);
  void is_no_stranger(uint64_t queue) { strangers_.erase(queue); }
  void forget_queue(uint64_t queue);
  void complain(const io::Address& peer, std::string_view why);  // to the log, not too often
  uint64_t view_count() const { return view_count_; }

  io::Host& host;
  const target::View& view;

 private:
  using Key = std::tuple<std::string, bool, uint16_t>;  // portal, is for discovery, id
  Found make_controller(const Connect& request, const target::Portal& portal, Queue& queue);
  Found find_controller(const Connect& request) const;
  std::vector<std::shared_ptr<Controller>> controllers() const;

  std::map<uint64_t, std::shared_ptr<Queue>> queues_;
  std::set<uint64_t> strangers_;
  std::map<Key, std::shared_ptr<Controller>> controllers_;
  uint64_t last_queue_ = 0, view_count_ = 1;
  // From anywhere, so that a host does not meet the id that it had at the portal's last holder.
  uint64_t last_id_ = host.random.below(1024);
  io::Instant complaints_since_;
  uint32_t complaints_ = 0;
};

}  // namespace sp::nvmf
