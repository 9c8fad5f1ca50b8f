#include "model/year/memory_store.h"

#include <algorithm>

#include "platform/io/waits.h"

namespace sp::year {

Task<Status> MemoryStore::step() {
  ++steps;
  SP_AWAIT_DONE(io::delay(calendar_.host, std::chrono::microseconds(1 + below(500))));
  if (below(100) < faults.failing_percent) co_return Error(Code::unreachable, "the store fails");
  co_return {};
}

Task<Status> MemoryStore::put(std::string path, std::string content) {
  std::string torn = content.substr(0, below(content.size()));
  if (path.ends_with(".zst") && below(2) == 0) torn.resize(content.size());
  if (faults.failing_percent < 100 && below(4) != 0) objects[path] = {torn, calendar_.now_s()};
  SP_AWAIT_CHECK(step());
  if (faults.is_full) co_return Error(Code::unreachable, "no space left");
  objects[path] = {std::move(content), calendar_.now_s()};
  SP_AWAIT_RETURN(step());
}

Result<std::string> MemoryStore::content_of(const std::string& path) const {
  const auto found = objects.find(path);
  if (found == objects.end()) return std::string();
  if (found->second.changed_s >= archived_before_s) return found->second.content;
  return Error(Code::unreachable, path + " is archived").because(Reason::forbidden);
}

Task<Result<std::string>> MemoryStore::get(std::string folder, stores::Names names,
                                           size_t bytes_max) {
  SP_AWAIT_CHECK(step());
  std::string all;
  std::ranges::sort(names, stores::comes_first_in_get);
  if (faults.joins_backwards) std::ranges::reverse(names);
  for (const std::string& name : names) {
    SP_CO_TRY(const std::string content, content_of(folder + name));
    all += content;
    if (name.ends_with(".zst")) ++downloaded_parts;
  }
  co_return all.substr(0, bytes_max);
}

Task<Result<std::string>> MemoryStore::get_range(std::string path, uint64_t offset, size_t size) {
  SP_AWAIT_CHECK(step());
  SP_CO_TRY(std::string content, content_of(path));
  content = content.substr(std::min<size_t>(offset, content.size()), size);
  co_return content;
}

Task<Result<stores::Objects>> MemoryStore::list(std::string folder, Depth depth) {
  SP_AWAIT_CHECK(step());
  stores::Objects found;
  if (faults.lists_no_points && (folder.ends_with("/points/") || folder.ends_with("/spare/")))
    co_return found;
  for (auto at = objects.lower_bound(folder); at != objects.end(); ++at) {
    if (!at->first.starts_with(folder)) break;
    std::string name = at->first.substr(folder.size());
    if (depth == Depth::one_level && name.find('/') != std::string::npos)
      name.resize(name.find('/') + 1);
    if (found.empty() || found.back().name != name)
      found.push_back({name, at->second.content.size(), at->second.changed_s});
  }
  std::ranges::reverse(found);
  co_return found;
}

Task<Status> MemoryStore::remove(std::string folder, stores::Names names) {
  for (const std::string& name : names) {
    SP_AWAIT_CHECK(step());
    if (faults.refuses_deletions) co_return Error(Code::unreachable, "access denied");
    objects.erase(folder + name);
  }
  SP_AWAIT_RETURN(step());
}

}  // namespace sp::year
