// The calls that attach and detach volumes and snapshots.
#pragma once
#include "api/calls/volume_members.h"

namespace sp::api {

struct ReassignItem {
  std::string volume{};
  std::optional<std::string> snapshot{};  // instead of `volume`
  std::vector<ClientId> detach{};
  bool detach_all = false;
  std::vector<ClientId> rw{}, ro{};
  bool force = false;
  // These have an effect only between members. Routing removes `shared` before the call runs.
  bool shared = false;
  Deferred<std::string> mc_mode{}, on_remote_attached{};

  void fields(Schema& v) {
    const bool is_snapshot = is_in_request(v, "snapshot");
    v.check(is_snapshot || is_in_request(v, "volume"), "volume is missing");
    v.check(!is_snapshot || !is_in_request(v, "volume"), "volume and snapshot exclude each other");
    v.check(!is_snapshot || !is_in_request(v, "rw"),
            "rw: a snapshot is attached for reading only; make a volume of it to write");
    v("snapshot", snapshot, as::subject);
    if (!is_snapshot) v("volume", volume, as::optional | as::subject);

    constexpr Rule clients = as::optional | as::ids(4095);
    std::string all = "all";
    if (v.reader() != nullptr) detach_all = v.reader()->object()["detach"].text_or_empty() == all;
    detach_all ? v("detach", all) : v("detach", detach, clients);
    v("rw", rw, clients);
    v("ro", ro, clients);
    v("force", force, as::optional);

    if (v.reader() == nullptr) v("shared", shared, as::optional);
    v("mcMode", mc_mode, as::optional);
    v("onRemoteAttached", on_remote_attached, as::optional);
    v.ignore("allowRemoteExported");
  }
};

// The request is the list itself, without an object around it.
struct VolumesReassign {
  static constexpr CallInfo call{
      "POST", "VolumesReassign", "Attach and detach volumes and snapshots.",
      needs(Role::volumes, Scope::tenants_and_hosts), reassigns_subjects};
  std::vector<ReassignItem> reassign{};
  void fields(Schema& v) { v("reassign", reassign); }
};

inline EncodedCall encode_call(VolumesReassign request) {
  return encode_call(VolumesReassign::call, {}, encode(std::move(request.reassign)));
}

// The service also accepts the list without an object around it.
struct VolumesReassignWait {
  static constexpr CallInfo call{
      "POST", "VolumesReassignWait", "Like VolumesReassign, and wait for the clients.",
      needs(Role::volumes, Scope::tenants_and_hosts), reassigns_subjects | waits_for_clients};
  Deferred<std::vector<ReassignItem>> reassign{};
  std::optional<uint64_t> timeout_s{};
  void fields(Schema& v) {
    v("reassign", reassign);
    v("attachTimeout", timeout_s, as::range(0, 1U << 30));
  }
};

}  // namespace sp::api
