// The socket of the drive service: FOLDER/seats, of type SOCK_SEQPACKET. A message is one packet;
// a device travels as its descriptors. Root and the group `sp` may connect.
// Thread rule: the reactor's thread.
#pragma once
#include "platform/io/linux/fd_watch.h"
#include "platform/io/linux/file_lock.h"
#include "platform/io/reactor.h"
#include "storage/nvme/link.h"

namespace sp::nvme {

std::string service_folder();  // $SP_DRIVES_DIR, else /run/sp/drives

class SocketDialer final : public Dialer {
 public:
  SocketDialer(io::FdWatcher& watcher, std::string folder)
      : watcher_(watcher), folder_(std::move(folder)) {}
  Result<std::unique_ptr<Link>> dial() override;

 private:
  io::FdWatcher& watcher_;
  const std::string folder_;
};

class SocketListener {
 public:
  // It is the folder's only service as long as it exists. Code::refused: there is another one.
  static Result<std::unique_ptr<SocketListener>> open(io::Reactor& reactor, io::FdWatcher& watcher,
                                                      const std::string& folder);
  SocketListener(io::Reactor& reactor, io::FdWatcher& watcher)
      : watcher_(watcher), timer_(reactor) {}
  void listen(Callback<void(std::unique_ptr<Link>)> accepted);

 private:
  void watch();
  void accept_one();

  io::FdWatcher& watcher_;
  io::OwnedFd lock_, socket_;
  Callback<void(std::unique_ptr<Link>)> accepted_;
  std::unique_ptr<io::FdWatch> watch_;
  io::Timer timer_;
};

// For commands: sends `release` or `reset`, and blocks until it is done. Errors as of Dialer::dial
// and of the service; Code::timed_out.
Status call_service(const std::string& folder, Verb verb, const std::string& serial);

}  // namespace sp::nvme
