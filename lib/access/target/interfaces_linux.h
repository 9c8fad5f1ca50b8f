// Interfaces: the addresses of this host's network interfaces, by rtnetlink(7), and telling the
// neighbours of one. Each call may block on the kernel's lock. Thread rule: one at a time.
#pragma once
#include <string>
#include <vector>

#include "cluster/map/network.h"
#include "platform/base/bytes.h"
#include "platform/os/os_linux.h"

namespace sp::target {

class Interfaces {
 public:
  struct Address {
    map::Network network;
    uint32_t interface = 0;
    bool floats = false;  // it looks as put() leaves it, by this process or by another
  };
  static constexpr uint32_t lifetime_s = 2;

  Result<std::vector<Address>> addresses();
  // Alone in its network. Said again, its lifetime begins anew.
  Status put(const map::Network& ip, uint32_t interface);
  Status remove(const Address& address);
  // An interface that leads nowhere, made where it is missing, and up.
  Result<uint32_t> blind_interface(const std::string& name);
  // Gratuitous ARP (RFC 5227) or an unsolicited neighbour advertisement (RFC 4861, 7.2.6), on
  // Ethernet. A frame that cannot leave is lost like any other: no error.
  Status announce(const map::Network& ip, uint32_t interface);
  // Whether announce() has the right to.
  Status can_announce(bool v6);
  std::string name_of(uint32_t interface) const;

 private:
  using Messages = std::vector<std::vector<std::byte>>;
  // The error number of the kernel, or 0.
  int ask(Bytes request, Messages* answers = nullptr);

  // Kept open: closing a packet socket takes many milliseconds.
  os::Fd route_, arp_, icmp_;
};

}  // namespace sp::target
