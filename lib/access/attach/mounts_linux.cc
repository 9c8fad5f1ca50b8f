#include "access/attach/mounts_linux.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <unistd.h>

#include <cerrno>
#include <fstream>
#include <set>
#include <sstream>
#include <vector>

#include "platform/os/os_linux.h"

namespace sp::attach {

namespace {

// The numbers, as /proc/self/mountinfo has them, of a block device of sysfs and all that uses it.
void add_numbers(const std::string& folder, std::set<std::string>& numbers) {
  const auto own = os::read_small_file(folder + "/dev");
  if (!own.ok() || !numbers.insert(*own).second) return;
  for (const std::string& holder : os::list_folder(folder + "/holders"))
    add_numbers("/sys/class/block/" + holder, numbers);
  for (const std::string& inside : os::list_folder(folder))
    if (::access((folder + "/" + inside + "/partition").c_str(), F_OK) == 0)
      add_numbers("/sys/class/block/" + inside, numbers);
}

// "\040" is a blank there.
std::string unescaped(const std::string& text) {
  std::string out;
  for (size_t i = 0; i < text.size(); ++i)
    if (text[i] == '\\' && i + 3 < text.size()) {
      out +=
          static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + text[i + 3] - '0');
      i += 3;
    } else {
      out += text[i];
    }
  return out;
}

}  // namespace

Status unmount_from(const std::string& node) {
  std::set<std::string> numbers;
  add_numbers("/sys/class/block/" + node.substr(node.rfind('/') + 1), numbers);
  std::vector<std::string> points;
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    std::istringstream fields(line);
    std::string id, parent, device, root, where;
    fields >> id >> parent >> device >> root >> where;
    if (numbers.contains(device)) points.push_back(unescaped(where));
  }
  Status status;
  for (auto point = points.rbegin(); point != points.rend(); ++point) {
    if (::umount2(point->c_str(), UMOUNT_NOFOLLOW) == 0) continue;
    status = os::system_error("unmount " + *point, errno);
    if (const auto folder = os::open_fd(*point, O_RDONLY | O_DIRECTORY); folder.ok())
      ::syncfs(folder->number());
  }
  return status;
}

std::map<std::string, std::string> bound_device_paths() {
  std::map<std::string, std::string> paths;
  std::ifstream mounts("/proc/self/mountinfo");
  for (std::string line; std::getline(mounts, line);) {
    if (line.find(" - devtmpfs ") == std::string::npos) continue;
    std::istringstream fields(line);
    std::string id, parent, device, root, where;
    fields >> id >> parent >> device >> root >> where;
    paths[unescaped(where)] = "/dev" + unescaped(root);
  }
  return paths;
}

}  // namespace sp::attach
