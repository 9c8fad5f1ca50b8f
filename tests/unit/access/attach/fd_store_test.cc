// The store of the service manager, after an upgrade of that manager.
#include <doctest/doctest.h>
#include <fcntl.h>

#include <set>

#include "access/attach/fd_store_linux.h"

namespace sp::attach {
namespace {

struct EarlierStore final : FdStore {
  explicit EarlierStore(std::set<std::string>& held) : names(held) {}
  Status hold(const std::string& /*name*/, const os::Fd& /*fd*/) override {
    return Error(Code::failed, "nothing new is held here");
  }
  Result<os::Fd> fetch(const std::string& name) override {
    if (!names.contains(name)) return Error(Code::not_found, "not held");
    return os::Fd(::open("/dev/null", O_RDONLY | O_CLOEXEC));
  }
  Status drop(const std::string& name) override {
    names.erase(name);
    return {};
  }
  std::set<std::string>& names;
};

TEST_CASE("what the holder process has kept is found and dropped under a newer systemd") {
  std::set<std::string> held{"vhost-7"};
  const auto store =
      make_service_manager_store("/dev/null/no-socket", "", std::make_unique<EarlierStore>(held));
  CHECK(store->fetch("vhost-7").ok());
  CHECK(store->fetch("vhost-8").error().code() == Code::not_found);
  CHECK(!store->drop("vhost-7").ok());  // there is no manager to tell
  CHECK(held.empty());
}

}  // namespace
}  // namespace sp::attach
