// OtherAddresses: serves the control API on the further addresses of this node, as the map has
// them.
//
// An address that the node has given up stays open, because closing an HttpServer blocks the
// reactor. Thread rule: one reactor. The View outlives it.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "cluster/member/member.h"
#include "mgmt/http/server.h"

namespace sp::mgmt {

class OtherAddresses {
 public:
  using Start = std::function<Result<std::unique_ptr<HttpServer>>(const io::Address&)>;

  // `configured`: of sp.toml, which count also without a map. The caller serves the first one.
  OtherAddresses(io::Host& host, const member::View& view, NodeId node,
                 std::vector<io::Address> configured, Start start);

 private:
  void look();
  void serve(const std::string& ip);

  io::Host& host_;
  const member::View& view_;
  const NodeId node_;
  const std::vector<io::Address> configured_;
  const Start start_;
  std::map<std::string, std::unique_ptr<HttpServer>> servers_;  // by IP address; null: it failed
  io::Timer timer_;
};

}  // namespace sp::mgmt
