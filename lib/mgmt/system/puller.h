// Puller: moves a virtual machine to the member in which it runs.
//
// A cloud driver creates all volumes at one address, and attaches them wherever it starts their
// machine. Such an attachment *pulls* its volume (map::Attachment::pulls). The machine moves when
// all its writers have been guests from one member for ten minutes, and each of them pulls. A move
// that is refused is tried again ten minutes later. The time counts from the start of the active
// management service. Thread rule: the reactor's.
#pragma once
#include <map>
#include <memory>
#include <string_view>

#include "mgmt/core.h"
#include "platform/base/lifetime.h"

namespace sp::api {

// A virtual machine does not follow its host while one of its volumes has this tag.
inline constexpr std::string_view stay_tag = "sp-stay";

class Puller {
 public:
  explicit Puller(std::shared_ptr<Core> core);
  void map_changed();

 private:
  struct Pull {
    io::Instant since;
    io::Instant look_at;  // not before
  };

  const map::Map& map() const { return core_->member.map(); }
  void tick();
  bool is_due(const map::Attachment& row) const;
  ClusterId destination_of(const map::Departure& machine) const;  // 0: it stays
  void pull(VolumeId volume, ClusterId to, const Usage& usage);
  void refused(VolumeId volume, const Error& why);

  std::shared_ptr<Core> core_;
  io::Timer timer_;
  std::map<uint32_t, Pull> pulls_;  // by the generation of the attachment
  Lifetime lifetime_;
};

}  // namespace sp::api
