// ClientEnds: when the process of each client has ended last, by the maps that this server has
// seen. Its attachments stay, but nobody waits for its open writes any more. So for reads, its end
// counts like a fence (Primary::may_read_alone). A value.
#pragma once
#include <map>

#include "cluster/map/map.h"

namespace sp::serve {

class ClientEnds {
 public:
  // For each client whose row may have changed.
  void follow(const map::Map& map, ServiceId client);
  // Whether a process that had this attachment is down or was replaced, since after that map.
  bool has_ended(ServiceId client, uint32_t generation, uint64_t after_index) const;

 private:
  struct End {
    uint64_t index = 0;  // of the first map that showed it; 0: there is none
    uint32_t generation_last = 0;
  };
  struct Client {
    uint64_t start_id = 0;
    End replaced, down;
  };
  std::map<ServiceId, Client> clients_;
};

}  // namespace sp::serve
