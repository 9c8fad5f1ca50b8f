// Holder: a process that attaches a volume, as 'sp-attach --socket' does. A writer then writes one
// block and reads it back, again and again. A reader only reads. The process ends when a request
// fails, which is how it is told that it has lost the volume. Thread rule: the world's.
#pragma once
#include "sim/laws/law.h"

namespace sp::sim::laws {

class Holder {
 public:
  using Done = std::function<void(const Status&)>;
  static constexpr uint64_t block = 100;  // that it uses

  // `number` is below 8, and differs among the holders of a cluster.
  Holder(Cluster& cluster, uint8_t number, std::string holder_name, map::Rights holder_rights);
  ~Holder() { end(); }

  void attach(VolumeId volume, bool force, const Done& done);
  void detach(const Done& done);  // and end
  void end();                     // it detaches nothing
  void stop_for(io::Duration time) { host_.pause(time); }

  bool holds() const { return attached_ != nullptr; }
  bool is_leaving() const { return is_leaving_; }
  ClientId client() const;
  uint64_t rounds() const { return rounds_; }  // that were answered; a writer's last stamp
  const std::string& wrong() const { return wrong_; }

  const std::string name;
  const map::Rights rights;

 private:
  void write();
  void read();
  bool goes_on_after(const Status& status);
  void end_and_tell(const Status& status, const Done& done);

  Cluster& cluster_;
  const NodeId node_;
  const uint8_t instance_;
  io::SimHost& host_;
  Buffer data_;
  uint64_t rounds_ = 0;
  bool is_leaving_ = false;
  std::string wrong_;
  std::unique_ptr<client::Standalone::Attempt> attempt_;
  std::unique_ptr<client::Standalone> attached_;
  std::optional<io::Timer> pause_;
};

}  // namespace sp::sim::laws
