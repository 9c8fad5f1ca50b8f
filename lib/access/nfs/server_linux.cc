#include "access/nfs/server_linux.h"

#include <unistd.h>

#include <algorithm>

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

FileServer::FileServer(io::Host& host, const Gate& gate, Plan plan)
    : host_(host), gate_(gate), plan_(std::move(plan)), timer_(host.reactor) {}

FileServer::~FileServer() {
  ::unlink((plan_.files + ".conf").c_str());
  ::unlink((plan_.files + ".pid").c_str());
}

Result<std::unique_ptr<FileServer>> FileServer::start(io::RealHost& real, const Gate& gate,
                                                      Plan plan) {
  SP_TRY(const std::string program, find_ganesha());
  std::unique_ptr<FileServer> server(new FileServer(real.host(), gate, std::move(plan)));
  FileServer* const raw = server.get();
  const std::string& files = raw->plan_.files;
  SP_CHECK(os::write_small_file(files + ".conf", raw->plan_.config));
  SP_TRY(raw->trap_,
         ListenTrap::make(real.watcher(), [raw](int socket) { return raw->may_listen(socket); }));
  // The epoch is the write verifier, and a part of the ids of clients. By default it is the second
  // of the start, which two nodes can share: a client would not repeat its unstable writes.
  const uint64_t epoch = 1 + real.host().random.below(UINT32_MAX);
  Child::Plan run{{program, "-F", "-L", "STDERR", "-N", "NIV_WARN", "-f", files + ".conf", "-p",
                   files + ".pid", "-E", std::to_string(epoch)},
                  // File handles have the file system's UUID, and blkid's cache may have that of an
                  // earlier device of the same name. On D-Bus there is one name for all ganeshas.
                  {"BLKID_FILE=/dev/null", "DBUS_SYSTEM_BUS_ADDRESS=unix:path=/dev/null"},
                  [raw] { return raw->trap_->set_in_child(); },
                  [raw](const std::string& line) { raw->said(line); },
                  [raw](Status status) { raw->ended(std::move(status)); }};
  SP_TRY(raw->child_, Child::start(real.watcher(), std::move(run)));
  raw->timer_.arm(start_patience, [raw] {
    raw->give_up(Error(Code::timed_out, "ganesha.nfsd does not listen after a minute"));
  });
  return server;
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
  kill();
}

void FileServer::ended(Status status) {
  timer_.cancel();
  if (fault_) status = *fault_;
  Error why = status.ok() ? Error(Code::failed, "ganesha.nfsd has ended") : status.error();
  if (plan_.started) return plan_.started.call_once(std::move(why));
  plan_.ended.call_once(std::move(why));
}

}  // namespace sp::share
