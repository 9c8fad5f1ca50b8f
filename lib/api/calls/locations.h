// The calls that change the settings of other sites, as locations, clusters and bridges.
#pragma once
#include <algorithm>

#include "api/calls/volume_members.h"

namespace sp::api {

// A member that must stay one value when it is written into the section of a site.
inline void section_value(Schema& v, std::string_view key, std::string& text, Rule rule = {}) {
  v(key, text, rule);
  if (!is_in_request(v, key)) return;
  while (text.ends_with('\n')) text.pop_back();
  const auto ends_value = [](unsigned char c) { return c < 0x20 || c == ';'; };
  v.check(!text.empty() && std::ranges::none_of(text, ends_value) &&
              (' ' + text).find(" # ") == std::string::npos,
          std::string(key) + " must be one line without ';' and ' # '");
}

struct LocationAdd {
  static constexpr CallInfo call{"POST", "LocationAdd", "Add a location.", needs(Role::admin)};
  std::string name{}, id{};
  void fields(Schema& v) {
    section_value(v, "name", name);
    section_value(v, "id", id);
  }
};

struct LocationRemove {
  static constexpr CallInfo call{"POST", "LocationRemove", "Remove a location.",
                                 needs(Role::admin)};
  std::string location{};
  void fields(Schema& v) { section_value(v, "location", location); }
};

struct LocationUpdate {
  static constexpr CallInfo call{"POST", "LocationUpdate",
                                 "Accept a change of a location, but change nothing.",
                                 needs(Role::admin)};
  std::string location{};
  uint32_t send_buffer_bytes = 0, receive_buffer_bytes = 0;
  void fields(Schema& v) {
    section_value(v, "location", location);
    v("sendBufferSize", send_buffer_bytes, as::optional | as::range(0, UINT32_MAX));
    v("recvBufferSize", receive_buffer_bytes, as::optional | as::range(0, UINT32_MAX));
  }
};

struct LocationRename {
  static constexpr CallInfo call{"POST", "LocationRename", "Rename a location.",
                                 needs(Role::admin)};
  std::string location{}, name{};
  void fields(Schema& v) {
    section_value(v, "location", location);
    section_value(v, "name", name);
  }
};

struct ClusterAdd {
  static constexpr CallInfo call{
      "POST", "ClusterAdd", "Give a name to the single cluster of a location.", needs(Role::admin)};
  std::string location{}, id{}, name{};
  void fields(Schema& v) {
    section_value(v, "location", location);
    section_value(v, "id", id);
    section_value(v, "name", name, as::optional);
  }
};

struct ClusterRemove {
  static constexpr CallInfo call{"POST", "ClusterRemove", "Remove the name of a remote cluster.",
                                 needs(Role::admin)};
  std::optional<std::string> name{}, location{}, id{};
  void fields(Schema& v) {
    v("name", name);
    v("location", location);
    v("id", id);
    bool unused = false;  // no volume waits for another cluster
    v("clusterWillNotBeComingBack", unused, as::optional);
    v.check(name || location, "give name, or location");
  }
};

struct ClusterRename {
  static constexpr CallInfo call{"POST", "ClusterRename", "Rename a remote cluster.",
                                 needs(Role::admin)};
  std::string cluster{}, name{};
  void fields(Schema& v) {
    section_value(v, "cluster", cluster);
    section_value(v, "name", name);
  }
};

struct RemoteBridgeAdd {
  static constexpr CallInfo call{"POST", "RemoteBridgeAdd", "Add a bridge.", needs(Role::admin)};
  std::string remote{};  // a cluster or a location, instead of `location`
  std::string location{}, ip{}, public_key{};
  int64_t min_delete_delay_s = 0;
  bool no_crypto = false;
  void fields(Schema& v) {
    section_value(v, "remote", remote, as::optional);
    v.check(is_in_request(v, "remote") || is_in_request(v, "location"), "location is missing");
    if (!is_in_request(v, "remote")) section_value(v, "location", location, as::optional);
    section_value(v, "ip", ip);
    section_value(v, "publicKey", public_key);
    v("minimumDeleteDelay", min_delete_delay_s, as::optional | as::range(0, UINT32_MAX));
    v("noCrypto", no_crypto, as::optional);
  }
};

struct RemoteBridgeRemove {
  static constexpr CallInfo call{"POST", "RemoteBridgeRemove", "Remove a bridge and its keys.",
                                 needs(Role::admin)};
  std::string ip{};
  void fields(Schema& v) { section_value(v, "ip", ip); }
};

}  // namespace sp::api
