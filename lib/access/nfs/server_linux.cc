#include "access/nfs/server_linux.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>

#include "access/nfs/ganesha_config.h"
#include "access/nfs/jail_linux.h"

namespace sp::share {

namespace {

constexpr auto start_patience = std::chrono::seconds(60);
// At each start, about what a share does without.
constexpr const char* idle_talk[] = {
    ":LOG :NULL",          ":DBUS :",           "RADOS URLs",
    "Cannot register NFS", "find_keytab_entry", "gssd_refresh_krb5"};

bool mentions(const std::string& line, std::string_view part) {
  return line.find(part) != std::string::npos;
}

}  // namespace

Result<std::string> find_ganesha() {
  return find_program("ganesha.nfsd", "nfs-ganesha and nfs-ganesha-vfs");
}

FileServer::FileServer(io::RealHost& real, const Gate& gate, Plan plan)
    : real_(real), host_(real.host()), gate_(gate), plan_(std::move(plan)), timer_(host_.reactor) {}

FileServer::~FileServer() { ::unlink((plan_.files + ".conf").c_str()); }

Result<std::unique_ptr<FileServer>> FileServer::start(io::RealHost& real, const Gate& gate,
                                                      Plan plan) {
  std::unique_ptr<FileServer> server(new FileServer(real, gate, std::move(plan)));
  SP_CHECK(server->launch());
  return server;
}

Status FileServer::launch() {
  SP_TRY(const std::string program, find_ganesha());
  const std::string& files = plan_.files;
  SP_CHECK(os::write_small_file(files + ".conf", plan_.config));
  SP_TRY(const Jail jail, Jail::plan({program, files + ".conf", plan_.mount_point, plan_.device}));
  SP_TRY(trap_,
         ListenTrap::make(real_.watcher(), [this](int socket) { return may_listen(socket); }));
  // The epoch is the write verifier, and a part of the ids of clients. By default it is the second
  // of the start, which two nodes can share: a client would not repeat its unstable writes.
  const uint64_t epoch = 1 + host_.random.below(UINT32_MAX);
  Child::Plan run{{program, "-F", "-L", "STDERR", "-N", "NIV_WARN", "-f", files + ".conf", "-p",
                   files + ".pid", "-E", std::to_string(epoch)},
                  // File handles have the file system's UUID, and blkid's cache may have that of an
                  // earlier device of the same name. On D-Bus there is one name for all ganeshas.
                  {"BLKID_FILE=/dev/null", "DBUS_SYSTEM_BUS_ADDRESS=unix:path=/dev/null"},
                  [this, &jail] { return jail.enter() && trap_->set_in_child(); },
                  [this](const std::string& line) { said(line); },
                  [this](Status status) { ended(std::move(status)); }};
  SP_TRY(child_, Child::start(real_.watcher(), std::move(run)));
  timer_.arm(start_patience, [this] {
    give_up(Error(Code::timed_out, "ganesha.nfsd does not listen after a minute"));
  });
  return {};
}

// Without its export it would go on, and tell clients that their files are gone.
void FileServer::said(const std::string& line) {
  const size_t head = line.find("] ");
  const std::string text = head == std::string::npos ? line : line.substr(head + 2);
  if (std::ranges::any_of(idle_talk, [&text](const char* part) { return mentions(text, part); }))
    return host_.log.debug("ganesha says", {{"share", plan_.name}, {"text", text}});
  host_.log.info("ganesha says", {{"share", plan_.name}, {"text", text}});
  const bool bad = mentions(text, ":CONFIG :CRIT") || mentions(text, "No export entries found");
  if ((bad && !listens_) || mentions(text, ":FATAL :")) {
    const char* const hint =
        mentions(text, "Error binding")
            ? " Stop any other NFS server of this node, like Debian's nfs-ganesha"
            : "";
    give_up(Error(Code::failed, "ganesha.nfsd: " + text + hint));
  }
}

bool FileServer::may_listen(int socket) {
  child_->listen();
  if (fault_) return false;
  auto listener = child_->borrow(socket);
  Status gated = listener.ok() ? gate_.put_before(*listener) : std::move(listener).error();
  if (!gated.ok()) {
    give_up(std::move(gated).error());
    return false;
  }
  if (!std::exchange(listens_, true)) timer_.arm({}, [this] { plan_.started.call_once(Status()); });
  return true;
}

void FileServer::give_up(Error why) {
  if (!fault_) fault_ = std::move(why);
  child_->kill();
}

// The kernel closes the sockets of a killed process later, when the address is gone and no reset
// can be sent. A client that waits for an answer sends nothing, so it would never notice.
void FileServer::kill() {
  killed_ = true;
  const std::vector<os::Fd> sockets = child_->borrow_sockets();
  child_->kill();
  const sockaddr nowhere{.sa_family = AF_UNSPEC};  // connect(2): it ends a TCP connection
  for (const os::Fd& socket : sockets) (void)::connect(socket.number(), &nowhere, sizeof nowhere);
}

void FileServer::ended(Status status) {
  timer_.cancel();
  if (fault_) status = *fault_;
  if (fault_ && !killed_ && !listens_ && amend_config(plan_.config, fault_->message())) {
    fault_.reset();
    status = launch();
    if (status.ok()) return;
  }
  Error why = status.ok() ? Error(Code::failed, "ganesha.nfsd has ended") : status.error();
  if (plan_.started) return plan_.started.call_once(std::move(why));
  plan_.ended.call_once(std::move(why));
}

}  // namespace sp::share
