// FileServer: one run of the ganesha.nfsd of a share, behind a Gate. Thread rule: the reactor's.
#pragma once
#include <memory>
#include <optional>
#include <string>

#include "access/nfs/child_linux.h"
#include "access/nfs/gate_linux.h"
#include "platform/io/linux/real_host.h"

namespace sp::share {

Result<std::string> find_ganesha();

class FileServer {
 public:
  struct Plan {
    std::string name;                 // of the share, for the log
    std::string config;               // its text
    std::string files;                // FILES.conf is written
    std::string mount_point, device;  // of the share
    // As of Steps::start_server. Where it is gone, they may destroy the FileServer.
    Callback<void(Status)> started;
    Callback<void(Error)> ended;
  };
  // The gate outlives it.
  static Result<std::unique_ptr<FileServer>> start(io::RealHost& real, const Gate& gate, Plan plan);
  ~FileServer();
  void kill();  // and resets its connections before it returns

 private:
  FileServer(io::RealHost& real, const Gate& gate, Plan plan);
  Status launch();
  void said(const std::string& line);
  bool may_listen(int socket);
  void give_up(Error why);
  void ended(Status status);

  io::RealHost& real_;
  io::Host& host_;
  const Gate& gate_;
  Plan plan_;
  bool listens_ = false;
  bool killed_ = false;
  std::optional<Error> fault_;
  io::Timer timer_;
  std::unique_ptr<ListenTrap> trap_;
  std::unique_ptr<Child> child_;
};

}  // namespace sp::share
