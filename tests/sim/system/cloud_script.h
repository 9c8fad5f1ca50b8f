// CloudScript: the steps of a cloud, which run one after the other in the background of a test.
// When none is left, the owner is asked for more. The rig outlives it.
#pragma once
#include "system_rig.h"

namespace sp::sim {

class CloudScript {
 public:
  using Answer = SystemRig::Answer;
  using IsFinal = std::function<bool(const Answer&)>;

  CloudScript(SystemRig& rig, std::string name, std::function<void()> plan)
      : rig_(rig), name_(std::move(name)), plan_(std::move(plan)) {
    rig.each_turn[name_] = [this] { advance(); };
  }
  ~CloudScript() { rig_.each_turn.erase(name_); }
  CloudScript(const CloudScript&) = delete;
  CloudScript& operator=(const CloudScript&) = delete;

  // These four append a step.
  void await(std::function<bool()> condition) { steps_.push_back(std::move(condition)); }
  void run(std::function<void()> work) {
    await([work = std::move(work)] {
      work();
      return true;
    });
  }
  void pause(io::Duration time) {
    run([this, time] { next_ = rig_.world().now() + time; });
  }
  // The call gets the prefix MultiCluster/, and is repeated until its answer is final.
  void call(size_t member, Management::Call call, IsFinal is_final) {
    call.path = "MultiCluster/" + call.path;
    await([this, member, call = std::move(call), is_final = std::move(is_final)] {
      if (answer_ == nullptr) send(member, call);
      return answer_->has_value() && take_answer(is_final);
    });
  }

  // A call with an unknown outcome may take effect after later calls.
  bool may_have_late_calls() const { return rig_.world().now() < late_until_; }
  const std::string& last_call() const { return last_call_; }

  // Returns when all steps have run, and no late call can follow. None is planned until resume().
  void suspend() {
    is_suspended_ = true;
    const bool is_over = rig_.within(SystemRig::patience,
                                     [this] { return steps_.empty() && !may_have_late_calls(); });
    REQUIRE_MESSAGE(is_over, name_, " hangs after ", last_call_, "; ", rig_.open_moves());
  }
  void resume() { is_suspended_ = false; }

 private:
  static constexpr auto retry_pause = std::chrono::milliseconds(300);
  static constexpr auto lateness_max = std::chrono::seconds(15);

  void advance() {
    if (rig_.world().now() < next_) return;
    if (steps_.empty() && !is_suspended_) plan_();
    if (!steps_.empty() && steps_.front()()) steps_.pop_front();
  }

  void send(size_t member, const Management::Call& call) {
    open_call_ = fmt::format("{} {} in {}", call.path, call.json, SystemRig::name(member));
    rig_.member(0).note(name_ + " calls " + open_call_);
    answer_ = rig_.send(member, call);
  }

  bool take_answer(const IsFinal& is_final) {
    const Answer answer = std::exchange(answer_, nullptr)->value_or(Answer());
    last_call_ =
        fmt::format("{}: {} {}", open_call_, answer.ok() ? "ok" : answer.error, answer.text);
    rig_.member(0).note(name_ + " has called " + last_call_);
    INFO(last_call_);
    if (answer.kind == Answer::Kind::unknown) late_until_ = rig_.world().now() + lateness_max;
    if (is_final(answer)) return true;
    next_ = rig_.world().now() + retry_pause;
    return false;
  }

  SystemRig& rig_;
  const std::string name_;
  std::function<void()> plan_;
  std::deque<std::function<bool()>> steps_;
  SystemRig::Pending answer_;  // null: no call is open
  std::string open_call_, last_call_;
  io::Instant next_, late_until_;
  bool is_suspended_ = false;
};

}  // namespace sp::sim
