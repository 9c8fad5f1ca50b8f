// Server: what is behind a Unit, as its commands see it. A Job is one task. It is always either
// waiting for parts, whose completions find it by its id, or answered; an abort takes it away, so
// that they find nothing and no further step begins. For the sources of this module only.
#pragma once
#include <deque>
#include <map>

#include "access/scsi/operations.h"
#include "access/scsi/sense.h"

namespace sp::scsi {

// An EXTENDED COPY that is under way.
struct Copy {
  struct Segment {
    VolumeId from = 0, to = 0;
    uint64_t from_offset = 0, to_offset = 0, size = 0;
  };
  struct Progress {
    enum class State : uint8_t { running, done, failed } state = State::running;
    uint16_t segments = 0;  // that are done
    uint32_t bytes = 0;
  };
  std::vector<Segment> segments;
  std::optional<uint8_t> list;  // its identifier, if the host may ask for its progress
  Progress progress;
  io::Instant began;
  uint64_t segment_bytes = 0;                  // that are done of the present one
  VolumeId at = 0;                             // whose part is under way
  std::unique_ptr<target::Access> other;       // to that, if it is another export of this service
  std::unique_ptr<target::RemoteCopy> remote;  // the step, if another service does it
};

struct Job {
  Unit::Task id = 0;  // 0: spare
  Command command;
  const Operation* operation = nullptr;
  Buffer data;  // data-out
  Unit::Done done;
  Reply reply;
  uint32_t parts = 0;                               // under way
  std::vector<target::Access::Ticket> tickets;      // of those that are at the unit's own Access
  target::Verdict verdict = target::Verdict::done;  // the gravest of the parts so far
  uint64_t offset = 0, size = 0;                    // bytes, for later steps
  uint32_t steps = 0;
  Page page;
  std::unique_ptr<Copy> copy;

  Octets cdb() const { return command.cdb; }
};

class Server : public std::enable_shared_from_this<Server> {
 public:
  static constexpr size_t jobs_max = 1024;
  using Step = void(Server& server, Job& job, target::Outcome& outcome);
  struct Modes {  // of the control page; each nexus has its own
    bool descriptor_sense = false, write_protect = false;
  };

  Server(io::Host& host, const target::View& view, Nexus nexus, Callback<void()> cleared);

  // As those of Unit.
  Unit::Task execute(const Command& command, Buffer data_out, Unit::Done done);
  void abort(Unit::Task task, Unit::Over over);
  void abort_all(bool reset, Unit::Over over);
  bool view_changed();
  void count_into(wire::TargetSession& session) const;

  // The completion of one more part. After the last one `next` runs, or `failed` with the gravest
  // verdict. Tickets of access() go into Job::tickets.
  target::Access::Done then(Job& job, Step* next = &answer_good, Step* failed = &answer_verdict);
  // The same for a part that may outlive the Server.
  target::Access::Done then_if_alive(Job& job, Step* next, Step* failed);
  void check(Job& job, target::Need need, Step* next = &answer_good);

  // After each of these the Job is gone, and the Server may be.
  void answer(Job& job);  // with Job::reply
  void answer(Job& job, const Page& page, uint64_t allocated_bytes);
  void fail(Job& job, const Sense& sense);
  static Step answer_good, answer_verdict;

  const target::View& view() const { return view_; }
  io::Instant now() const { return host_.clock.now(); }
  const Nexus& nexus() const { return nexus_; }
  target::Access& access() { return access_; }
  // Null: there is none in the group, or the host may not use it.
  const target::Exported* find_export(VolumeId volume) const;
  const target::Group* group() const;
  uint64_t blocks() const { return size_bytes_ / target::sector_bytes; }
  uint32_t blocks_per_physical() const { return physical_block_bytes_ / target::sector_bytes; }
  const target::Uuid& uuid() const { return uuid_; }
  const std::string& name() const { return name_; }
  std::optional<Sense> write_protection() const;
  std::optional<Sense> take_attention();
  size_t copies_running() const;

  Modes modes;
  std::map<uint8_t, Copy::Progress> copies;  // by their list identifier
  wire::TargetSession counts;

 private:
  struct Abort {
    Unit::Over over;
    uint32_t parts = 0;
    bool away = false;
    std::vector<std::unique_ptr<target::Access>> others;
  };
  Job* find(Unit::Task task) const;
  void dispatch(Job& job);
  void part_over(Unit::Task task, Step* next, Step* failed, target::Outcome& outcome);
  void complete(Job& job);
  void release(Job& job);
  void drop(Job& job, Abort& abort);
  target::Access::Done part_of(Abort& abort, bool own);
  void post();
  void run_posted();
  void noticed(target::Notice notice);
  void attend(const Sense& attention);

  io::Host& host_;
  const target::View& view_;
  Nexus nexus_;
  Callback<void()> cleared_;
  target::Uuid uuid_{};
  std::string name_;
  uint64_t size_bytes_ = 0;
  uint16_t physical_block_bytes_ = 0;
  bool read_only_ = false;
  bool is_low_on_space_ = false, was_warned_of_space_ = false;
  std::vector<uint32_t> attentions_;  // their codes, each once, the oldest first
  std::vector<std::unique_ptr<Job>> jobs_;
  std::vector<uint32_t> spare_;  // indexes of those
  uint32_t serial_ = 0;
  bool inside_call_ = false, posted_ = false;
  std::deque<Unit::Task> answered_;  // inside a call, to be told in a later turn
  std::deque<Abort> aborts_;         // answered in this order: a later one may mean the same task
  target::Access access_;
};

}  // namespace sp::scsi
