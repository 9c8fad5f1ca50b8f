// Front: a protocol by which hosts reach exports, as its service sees it: nvmf::Server or
// iscsi::Server. It is given the connections, and a View that outlives it. It promises:
//
// - It gives commands to an Access in the order in which their last bytes arrive.
// - It always has a receive open on each socket, and acts on all that has arrived before it
//   receives again: room is granted by the protocol, never by leaving bytes unread. So nothing old
//   waits in a socket, to overtake what the host has repeated by another path (target/doors.h).
// - When one connection of a controller or session ends, or its keep-alive runs out, all of it
//   ends. A host that comes back as the same ends its earlier one first.
// - A host that loses its right to an export loses its Access in view_changed().
//
// Thread rule: the reactor's. Destroyed before the View.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "access/target/view.h"
#include "cluster/wire/target_news.h"
#include "platform/io/host.h"

namespace sp::target {

class Front {
 public:
  virtual ~Front() = default;
  // `portal` is a Portal::name of the View. Its address may be 0.0.0.0 or :: under sp-attach.
  virtual void accept(std::unique_ptr<io::Socket> socket, const std::string& portal) = 0;
  virtual void view_changed() = 0;
  virtual std::vector<wire::TargetSession> sessions() const = 0;
};

using MakeFront = std::function<std::unique_ptr<Front>(io::Host& host, const View& view)>;

}  // namespace sp::target
