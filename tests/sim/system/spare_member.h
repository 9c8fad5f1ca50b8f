// An empty cluster that joins the system of a SystemRig while time passes there. Later it leaves,
// or it dies and is forgotten. Its administrator repeats a command only after an error that
// sp-system(7) allows. The rig outlives it.
#pragma once
#include "cluster/map/system_rules.h"
#include "platform/base/checksum.h"
#include "system_rig.h"

namespace sp::sim {

class SpareMember {
 public:
  // `names` are of volumes that exist. The spare must find them from its first moment as a member.
  SpareMember(SystemRig& rig, uint64_t seed, std::function<std::vector<std::string>()> names)
      : rig_(rig),
        draws_(mix64(seed ^ 0x5ba4e)),
        own_(rig.add_spare()),
        names_(std::move(names)),
        is_lost_(draws_.below(2) == 0),
        lookups_left_(1 + draws_.below(12)),
        card_(api::to_json(SystemRig::ok(rig.get(own_, "SpSystemCard")))) {
    wait_up_to(std::chrono::seconds(15));
    rig.each_turn["spare"] = [this] { look(); };
  }
  ~SpareMember() { rig_.each_turn.erase("spare"); }
  SpareMember(const SpareMember&) = delete;
  SpareMember& operator=(const SpareMember&) = delete;

  // Returns when no command is open. None is given until resume().
  void suspend() {
    is_suspended_ = true;
    rig_.until([this] { return answer_ == nullptr; });
  }
  void resume() { is_suspended_ = false; }

  bool has_joined() const { return step_ > Step::join; }
  bool has_gone() const { return step_ == Step::over; }

  // Returns when all clusters agree that the spare has gone, and the directory is filled again.
  void finish() {
    resume();
    lookups_left_ = std::min<uint64_t>(lookups_left_, 1);
    rig_.within(SystemRig::patience, [this] { return has_gone(); });
    REQUIRE_MESSAGE(has_gone(), "the last answer about the spare: ", last_text_);
    const auto expected = is_lost_ ? map::MemberState::forgotten : map::MemberState::left;
    for (size_t i = 0; i < rig_.size(); ++i) {
      rig_.until([&] {
        const map::MemberList& list = rig_.map(i).system_members;
        const auto row = list.find(rig_.member(own_).cluster_id);
        return row != list.end() && row->second.state == expected &&
               list == rig_.map(0).system_members;
      });
    }
    rig_.until_filled();
    rig_.start_member(own_);
    // A beacon that starts also shows the state from before the join for a moment.
    rig_.until([this] {
      const map::Map& own = rig_.map(own_);
      return own.index >= index_as_member_ &&
             map::peers_of(own.system_members, own.cluster.id).empty();
    });
    CHECK(SystemRig::ok(rig_.get(own_, "MultiCluster/VolumesList")).elements().empty());
  }

 private:
  enum class Step { add, join, look_up, die, end, over };

  void wait_up_to(std::chrono::milliseconds time) {
    next_ = rig_.world().now() +
            std::chrono::milliseconds(draws_.below(static_cast<uint64_t>(time.count())));
  }
  size_t any_member() { return draws_.below(rig_.size()); }

  void look() {
    if (answer_ != nullptr && answer_->has_value()) take(**std::exchange(answer_, nullptr));
    if (answer_ == nullptr && !is_suspended_ && rig_.world().now() >= next_) act();
  }

  void act() {
    switch (step_) {
      case Step::add:
        return send(0, Management::post("SpSystemAdd",
                                        fmt::format(R"({{"card":{},"as":"spare"}})", card_)));
      case Step::join:
        return send(own_, Management::post("SpSystemJoin",
                                           fmt::format(R"({{"invitation":{}}})", invitation_)));
      case Step::look_up: return look_up();
      case Step::die:
        rig_.end_member(own_, draws_.below(2) == 0 ? Death::power : Death::silent);
        step_ = Step::end;
        return wait_up_to(std::chrono::seconds(3));
      case Step::end: return ask_for_end();
      case Step::over: return;
    }
  }

  void look_up() {
    const std::vector<std::string> names = names_();
    name_ = names.empty() ? "" : names[draws_.below(names.size())];
    send(own_, Management::get(names.empty() ? "SpSystem" : "MultiCluster/Volume/" + name_));
  }

  void ask_for_end() {
    if (!is_lost_)
      return send(draws_.below(rig_.size() + 1), Management::post("SpSystemLeave/spare", "{}"));
    is_forced_ = draws_.below(4) == 0;
    send(any_member(),
         Management::post("SpSystemForget/spare", fmt::format(R"({{"force":{}}})", is_forced_)));
  }

  void send(size_t to, Management::Call call) {
    call.careful = false;
    answer_ = std::make_shared<std::optional<SystemRig::Answer>>();
    rig_.member(to).management.call(
        std::move(call), 10,
        [answer = answer_](const SystemRig::Answer& given) { *answer = given; });
  }

  void take(const SystemRig::Answer& answer) {
    last_text_ = answer.error + ": " + answer.text;
    wait_up_to(std::chrono::milliseconds(600));
    if (!answer.ok()) return take_error(answer);
    if (step_ == Step::add) {
      invitation_ = api::to_json(answer.data["invitation"]);
      step_ = Step::join;
    } else if (step_ == Step::join && answer.data["recorded"].boolean_or_false()) {
      step_ = Step::look_up;
      index_as_member_ = rig_.map(own_).index;
      next_ = rig_.world().now();
    } else if (step_ == Step::look_up && --lookups_left_ == 0) {
      step_ = is_lost_ ? Step::die : Step::end;
    } else if (step_ == Step::end) {
      step_ = Step::over;
    }
  }

  void take_error(const SystemRig::Answer& answer) {
    const bool is_unknown = answer.kind == SystemRig::Answer::Kind::unknown;
    if (step_ == Step::end && is_unknown) may_have_ended_ = true;
    if (is_unknown || may_succeed_later(answer) || answer.error == "tryAgain" ||
        answer.error == "clusterUnreachable")
      return;
    // The command with the unknown outcome has taken effect. finish() checks that in each member.
    if (may_have_ended_ && answer.error == "objectDoesNotExist") {
      step_ = Step::over;
      return;
    }
    const bool is_early = answer.text.find("has answered in the last") != std::string::npos;
    if (step_ == Step::end && is_lost_ && !is_forced_ && is_early) return;
    if (step_ == Step::look_up && std::ranges::count(names_(), name_) == 0) return;
    FAIL("about the spare, in step ", static_cast<int>(step_), ": ", last_text_);
  }

  using Death = SystemRig::Death;

  SystemRig& rig_;
  io::SeededRandom draws_;
  const size_t own_;  // its place in the rig
  const std::function<std::vector<std::string>()> names_;
  const bool is_lost_;
  uint64_t lookups_left_;
  const std::string card_;
  std::string invitation_, name_, last_text_;
  Step step_ = Step::add;
  io::Instant next_;
  uint64_t index_as_member_ = 0;                              // of its own map
  std::shared_ptr<std::optional<SystemRig::Answer>> answer_;  // null: no command is open
  bool is_suspended_ = false, is_forced_ = false, may_have_ended_ = false;
};

}  // namespace sp::sim
