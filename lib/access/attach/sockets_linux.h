// Sockets: gives each volume a vhost-user socket, beside its block device or in place of it.
//
// The FdStore holds the park of each socket (vhost/park_linux.h), so connections outlive this
// process. A connected virtual machine counts as an opener of the device. Thread rule: as of
// Driver.
#pragma once
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "access/attach/driver.h"
#include "access/attach/fd_store_linux.h"

namespace sp::attach {

struct SocketOptions {
  std::string folder;             // of the sockets, each named by its volume's number
  std::string list_folder;        // has an empty file for each socket, for a successor
  std::optional<uint32_t> group;  // whose members may connect, beside the owner of this process
  bool is_first_thread = true;    // that one takes over the fenced connections of a predecessor
  bool has_successor = true;      // false: fenced connections end with this process
};

// Code::not_found says what to do.
Result<uint32_t> group_number(const std::string& name);

// Returns `drivers` with sockets added, and then the driver of Way::vhost, which creates only
// sockets.
std::vector<std::unique_ptr<Driver>> add_sockets(io::RealHost& host,
                                                 std::vector<std::unique_ptr<Driver>> drivers,
                                                 std::shared_ptr<FdStore> store,
                                                 SocketOptions options);

}  // namespace sp::attach
