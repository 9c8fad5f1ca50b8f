// What sp-status says about the leader's verdict on the links (consensus/beacon/leader_links.cc).
// Broken links that set no node apart are named by NETWORK and its relatives. A plain value.
#pragma once
#include <string>

#include "mgmt/status/parts.h"

namespace sp::mgmt {

class LinkWarnings {
 public:
  explicit LinkWarnings(const Reports& reports);

  bool is_apart(NodeId node) const;
  // Of a node that is down although another one hears it. Null: there is no such link.
  const wire::BadLink* link_to_leader(NodeId node) const;
  void find(const map::Map& map, Findings& findings) const;

 private:
  std::string why_apart(NodeId node) const;
  void find_slow_links(const map::Map& map, Findings& findings) const;

  wire::LinkNews news_;
};

}  // namespace sp::mgmt
