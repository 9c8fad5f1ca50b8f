// A cloud creates a volume, starts its move, deletes it at some moment of that move, and creates
// another with the same name. This class checks that:
//  - the name and the id mean that volume in each member, from its creation to its deletion;
//  - a deleted volume never comes back, and its name becomes free.
// The rig outlives it.
#pragma once
#include "cloud_script.h"

namespace sp::sim {

class ScratchVolumes {
 public:
  static constexpr std::string_view name_prefix = "scratch";

  ScratchVolumes(SystemRig& rig, uint64_t seed, Tally& tally)
      : rig_(rig), tally_(tally), draws_(seed ^ 0x5c2aU) {}

  CloudScript& script() { return script_; }
  // When the script is suspended, and all moves have ended.
  void verify() {
    for (const std::string& id : deleted_)
      CHECK_MESSAGE(is_missing(rig_.get(any_member(), "MultiCluster/Volume/" + id)), id);
  }

 private:
  using Answer = SystemRig::Answer;

  size_t any_member() { return draws_.below(rig_.size()); }
  std::string name() const { return fmt::format("{}{}", name_prefix, number_); }
  static bool is_missing(const Answer& answer) { return answer.error == "objectDoesNotExist"; }

  void create() {
    script_.pause(std::chrono::milliseconds(draws_.below(draws_.below(2) == 0 ? 2000 : 10)));
    const std::string json =
        fmt::format(R"({{"name":"{}","template":"work","size":4194304}})", name());
    script_.call(any_member(), Management::post("VolumeCreate", json),
                 [this](const Answer& answer) {
                   REQUIRE_NE(answer.error, "objectExists");
                   if (answer.ok()) use("~" + answer.data["globalId"].text_or_empty());
                   // That volume may appear at any time, so it keeps its name.
                   if (answer.kind == Answer::Kind::unknown) ++number_;
                   return answer.kind != Answer::Kind::refused;
                 });
  }

  void use(const std::string& id) {
    const std::string json = fmt::format(R"({{"to":"{}"}})", SystemRig::name(any_member()));
    script_.call(any_member(), Management::post("SpVolumeMove/" + id, json),
                 [](const Answer& answer) {
                   REQUIRE(!is_missing(answer));
                   return true;
                 });
    script_.pause(std::chrono::milliseconds(draws_.below(uint64_t{16} << draws_.below(8))));
    script_.call(any_member(), Management::get("Volume/" + name()), [id](const Answer& answer) {
      REQUIRE(!is_missing(answer));
      if (answer.ok())
        REQUIRE_EQ("~" + answer.data.elements().at(0)["globalId"].text_or_empty(), id);
      return true;
    });
    remove(id);
  }

  void remove(const std::string& id) {
    script_.call(any_member(), Management::post("VolumeDelete/" + id),
                 [may_be_gone = false](const Answer& answer) mutable {
                   REQUIRE((may_be_gone || !is_missing(answer)));
                   may_be_gone = may_be_gone || answer.kind == Answer::Kind::unknown;
                   return answer.ok() || is_missing(answer);
                 });
    script_.call(any_member(), Management::get("Volume/" + id), [this, id](const Answer& answer) {
      REQUIRE(!answer.ok());
      ++tally_["scratch volumes deleted"];
      deleted_.push_back(id);
      return true;
    });
  }

  SystemRig& rig_;
  Tally& tally_;
  io::SeededRandom draws_;
  uint32_t number_ = 0;
  std::vector<std::string> deleted_;
  CloudScript script_{rig_, "the user of scratch volumes", [this] { create(); }};
};

}  // namespace sp::sim
