#include "tools/admin/loss_preview.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstdio>
#include <set>
#include <vector>

#include "api/findings.h"

namespace sp::cli {

int preview_loss(Remote& remote, const std::string& disk) {
  const int code = remote.list("DiskLosses/" + api::path_part(disk), columns::losses);
  if (code != 0) return code;
  const auto shared = remote.get("SpDiskSharedLosses/" + api::path_part(disk));
  if (!shared.ok()) return remote.failed(shared.error());
  std::set<std::string> volumes;
  for (const api::Value& range : (*shared)["ranges"].elements())
    volumes.insert(range["volume"].text_or_empty());
  if (volumes.empty()) return 0;
  std::vector<int64_t> disks;
  for (const api::Value& other : (*shared)["disks"].elements())
    disks.push_back(other.integer_or_zero());
  std::fflush(stdout);
  fmt::print(stderr,
             "warning: if you also give up disk{} {}, you can lose further ranges of {}. Run this "
             "command again for each disk, just before you give it up.\n",
             disks.size() == 1 ? "" : "s", fmt::join(disks, ", "),
             api::some_of({volumes.begin(), volumes.end()}));
  return 0;
}

}  // namespace sp::cli
