// Fuzz target of the iSCSI server: the input is what an initiator sends. Bits 0 and 1 of the first
// byte: 0 it begins with the login; 1 the same, and its host has a secret; 2 it is in a discovery
// session; 3 in a normal one. Bit 2: the device stands still meanwhile; bit 3: it goes at the end;
// bit 4: the login has asked for header digests; bit 5: for data digests. Whatever it sends, its
// session ends with its connection, a host with a secret gets none, and the next host is served.
#include <cstdlib>

#include "access/target/exported_device.h"
#include "unit/access/iscsi/rig.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace sp::iscsi::test;
  using namespace std::chrono_literals;
  if (size < 2 || size > (64 << 10)) return 0;
  const auto bit = [data](int number) { return (data[0] >> number & 1) != 0; };
  const int start = data[0] & 3;
  Target target;
  if (start == 1) target.view.hosts[host_name] = {{}, "user", "secret", "array", "another"};
  {
    Initiator host(target);
    host.cmd_sn = 0;
    if (start == 2) host.target_name = "";
    if (start >= 2)
      host.login({{"InitialR2T", "No"},
                  {"FirstBurstLength", "512"},
                  {"HeaderDigest", bit(4) ? "CRC32C" : "None"},
                  {"DataDigest", bit(5) ? "CRC32C" : "None"}});
    target.memory->hold(bit(2));
    host.send_bytes({reinterpret_cast<const char*>(data + 1), size - 1});
    target.world.run_for(100ms);
    for (const auto& session : target.front->sessions())
      if (start == 1 && session.host == host_name) std::abort();
    target.memory->hold(false);
    if (bit(3)) {
      target.withdraw(0);
      target.serve();
    }
    target.world.run_for(100ms);
  }
  const auto idle = [&target] {
    return target.front->sessions().empty() && target.exported().device->operations() == 0;
  };
  if (!target.world.run_until(idle, 10s)) std::abort();
  Initiator next(target);
  next.name = "iqn.2026-01.test:next";
  if (next.login()[sp::iscsi::field::tsih] == 0) std::abort();
  return 0;
}
