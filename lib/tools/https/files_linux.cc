#include "tools/https/files_linux.h"

#include "platform/os/replace_file_linux.h"

namespace sp::https {

Status update_file(const std::string& path, const std::string& text, cli::Secrecy secrecy) {
  if (const auto there = cli::read_text(path, secrecy); there.ok() && *there == text) return {};
  return os::replace_file(path, text,
                          {.mode = secrecy == cli::Secrecy::secret ? 0600U : 0644U,
                           .durability = os::Durability::flushed,
                           .has_concurrent_writers = true});
}

}  // namespace sp::https
