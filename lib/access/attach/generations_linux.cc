#include "access/attach/generations_linux.h"

#include <unistd.h>

#include <cerrno>
#include <limits>

#include "platform/base/units.h"
#include "platform/os/os_linux.h"

namespace sp::attach {

namespace {
std::string path_of(const std::string& folder, uint64_t id) {
  return folder + "/" + std::to_string(id);
}

std::string owner_path_of(const std::string& folder, uint64_t id) {
  return path_of(folder, id) + ".owner";
}

Status remove_mark_file(const std::string& path) {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT)
    return os::system_error("remove " + path, errno);
  return ok_status();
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
  return remove_mark_file(path_of(folder, id));
}

std::optional<OwnerMark> marked_owner(const std::string& folder, uint64_t id) {
  const auto text = os::read_small_file(owner_path_of(folder, id));
  const size_t blank = text.ok() ? text->find(' ') : std::string::npos;
  if (blank == std::string::npos) return std::nullopt;
  const auto owner = parse_number(text->substr(0, blank), std::numeric_limits<ClusterId>::max());
  if (!owner.ok()) return std::nullopt;
  return OwnerMark{static_cast<ClusterId>(*owner), text->substr(blank + 1)};
}

Status mark_owner(const std::string& folder, uint64_t id, const OwnerMark& mark) {
  SP_CHECK(os::make_folder(folder));
  Status written = os::write_small_file(owner_path_of(folder, id),
                                        std::to_string(mark.owner) + " " + mark.id_text);
  if (!written.ok()) SP_CHECK(remove_owner_mark(folder, id));
  return written;
}

Status remove_owner_mark(const std::string& folder, uint64_t id) {
  return remove_mark_file(owner_path_of(folder, id));
}

}  // namespace sp::attach
