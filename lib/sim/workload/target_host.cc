#include "sim/workload/target_host.h"

#include <algorithm>
#include <array>

namespace sp::sim {

namespace {

constexpr auto nvmf_reconnect_delay = std::chrono::seconds(10);
constexpr auto iscsi_time_to_wait = std::chrono::seconds(2);
constexpr auto busy_pause = std::chrono::milliseconds(3);

bool changes_sectors(const HostPath::Command& command) {
  using Kind = HostPath::Command::Kind;
  return command.kind != Kind::read && command.size > 0;
}

}  // namespace

std::string verdict_text(target::Verdict verdict) {
  switch (verdict) {
    case target::Verdict::done: return "it is done";
    case target::Verdict::conflict: return "it conflicts with a reservation";
    case target::Verdict::miscompare: return "the sector is another one";
    case target::Verdict::damaged: return "a block is damaged on every copy";
    default: return "the verdict is " + std::to_string(static_cast<int>(verdict));
  }
}

TargetHost::TargetHost(io::Host& host, Options options)
    : host_(host), options_(std::move(options)) {
  for (size_t path = 0; path < options_.paths.size(); ++path) {
    paths_.push_back(std::make_unique<Path>(host.reactor));
    connect(path);
  }
}

// Paths

void TargetHost::connect(size_t path) {
  const auto open = options_.protocol == map::Protocol::nvmf ? open_nvmf_path : open_iscsi_path;
  paths_[path]->open = open(host_, options_.paths[path], [this, path] { path_changed(path); });
}

void TargetHost::path_changed(size_t path) {
  const HostPath& open = *paths_[path]->open;
  if (open.state() == HostPath::State::lost) return give_up(path);
  if (open.state() == HostPath::State::serving) size_bytes_ = open.size_bytes();
  dispatch();
}

void TargetHost::give_up(size_t path) {
  if (failure_.empty()) failure_ = paths_[path]->open->failure();
  paths_[path]->open.reset();
  paths_[path]->timer.arm(
      options_.protocol == map::Protocol::nvmf ? nvmf_reconnect_delay : iscsi_time_to_wait,
      [this, path] { connect(path); });
  for (auto& [id, request] : requests_)
    if (request.path == path) repeat(request);
  dispatch();
}

std::string TargetHost::waits_for() const {
  constexpr std::array<const char*, 4> states{"connects", "serves", "stands by", "is lost"};
  std::string text = std::to_string(requests_.size()) + " commands are open";
  for (size_t path = 0; path < paths_.size(); ++path) {
    const auto& open = paths_[path]->open;
    text += ", " + options_.paths[path].address.text() + ' ' +
            states[static_cast<size_t>(open ? open->state() : HostPath::State::lost)];
  }
  return text;
}

// Commands

void TargetHost::submit(HostPath::Command command, Answered answered) {
  Request& request = requests_.try_emplace(++id_last_, host_.reactor).first->second;
  request.command = std::move(command);
  request.answered = std::move(answered);
  dispatch();
}

bool TargetHost::is_behind_another(uint64_t id) const {
  const HostPath::Command& own = requests_.at(id).command;
  return changes_sectors(own) &&
         std::any_of(requests_.begin(), requests_.find(id), [&own](const auto& entry) {
           const HostPath::Command& other = entry.second.command;
           return changes_sectors(other) && other.offset < own.offset + own.size &&
                  own.offset < other.offset + other.size;
         });
}

void TargetHost::dispatch() {
  std::vector<size_t> serving;
  for (size_t path = 0; path < paths_.size(); ++path)
    if (paths_[path]->open && paths_[path]->open->state() == HostPath::State::serving)
      serving.push_back(path);
  if (serving.empty()) return;
  for (const auto& [id, request] : requests_)
    if (request.path == no_path && !request.timer.armed() && !is_behind_another(id))
      send(id, serving[host_.random.below(serving.size())]);
}

void TargetHost::send(uint64_t id, size_t path) {
  Request& request = requests_.at(id);
  request.path = path;
  request.tag = paths_[path]->open->submit(
      request.command, [this, id](const HostPath::Answer& answer) { answered(id, answer); });
  request.timer.arm(options_.command_timeout, [this, id] { time_out(id); });
}

void TargetHost::time_out(uint64_t id) {
  Request& request = requests_.at(id);
  host_.log.info("a command is aborted",
                 {{"address", options_.paths[request.path].address.text()}});
  paths_[request.path]->open->abort(
      request.tag, [this, id](const HostPath::Answer&) { answered(id, {target::Verdict::away}); });
  request.timer.arm(options_.command_timeout, [this, path = request.path] { give_up(path); });
}

void TargetHost::repeat(Request& request) {
  request.path = no_path;
  request.repeated = true;
  request.timer.cancel();
}

void TargetHost::answered(uint64_t id, const HostPath::Answer& answer) {
  using target::Verdict;
  Request& request = requests_.at(id);
  if (answer.verdict == Verdict::busy) {
    request.path = no_path;
    request.timer.arm(busy_pause, [this] { dispatch(); });
  } else if (answer.verdict == Verdict::away || answer.verdict == Verdict::aborted) {
    repeat(request);
  } else {
    const Answered tell = std::move(request.answered);
    const bool repeated = request.repeated;
    requests_.erase(id);
    tell(answer, repeated);
  }
  dispatch();
}

// As a device

void TargetHost::as_device(HostPath::Command command, MutableBytes into, Done done) {
  submit(std::move(command), [into, box = std::make_shared<Done>(std::move(done))](
                                 const HostPath::Answer& answer, bool) {
    if (answer.verdict != target::Verdict::done)
      return (*box)(Error(Code::io, verdict_text(answer.verdict)));
    std::ranges::copy(answer.data.bytes(), into.begin());
    (*box)(Status());
  });
}

void TargetHost::read(uint64_t offset, MutableBytes into, Done done) {
  as_device({HostPath::Command::Kind::read, offset, into.size()}, into, std::move(done));
}

void TargetHost::write(uint64_t offset, Bytes from, Done done) {
  as_device({HostPath::Command::Kind::write, offset, from.size(), Buffer::copy_of(from)}, {},
            std::move(done));
}

void TargetHost::write_zeroes(uint64_t offset, uint64_t size, Done done) {
  as_device({HostPath::Command::Kind::zero, offset, size}, {}, std::move(done));
}

void TargetHost::discard(uint64_t offset, uint64_t size, Done done) {
  as_device({HostPath::Command::Kind::discard, offset, size}, {}, std::move(done));
}

void TargetHost::flush(Done done) {
  as_device({HostPath::Command::Kind::flush}, {}, std::move(done));
}

}  // namespace sp::sim
