#include "access/attach/generations_linux.h"

#include <unistd.h>

#include <cerrno>

#include "platform/base/units.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

namespace {
std::string path_of(const std::string& folder, uint64_t id) {
  return folder + "/" + std::to_string(id);
}
}  // namespace

std::optional<uint32_t> marked_generation(const std::string& folder, uint64_t id) {
  const auto text = os::read_small_file(path_of(folder, id));
  if (!text.ok()) return std::nullopt;
  const auto generation = parse_number(*text, UINT32_MAX);
  if (!generation.ok()) return std::nullopt;
  return static_cast<uint32_t>(*generation);
}

Status mark_generation(const std::string& folder, uint64_t id, uint32_t generation) {
  if (marked_generation(folder, id) == generation) return ok_status();
  SP_CHECK(os::make_folder(folder));
  return os::write_small_file(path_of(folder, id), std::to_string(generation));
}

Status remove_generation(const std::string& folder, uint64_t id) {
  const std::string path = path_of(folder, id);
  if (::unlink(path.c_str()) != 0 && errno != ENOENT)
    return os::system_error("remove " + path, errno);
  return ok_status();
}

}  // namespace sp::attach
