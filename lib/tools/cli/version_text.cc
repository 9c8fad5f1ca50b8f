#include "tools/cli/version_text.h"

#include <unistd.h>

#include <filesystem>

#include "tools/cli/text_file.h"

namespace sp::cli {

std::string version_text(const std::string& program) {
  std::string text = program + " " + SP_VERSION;
  if (isatty(STDOUT_FILENO) == 0) return text;
  std::error_code unknown;
  const auto folder = std::filesystem::read_symlink("/proc/self/exe", unknown).parent_path();
  const auto build = read_text(folder / "../share/sp/build", Secrecy::open);
  if (!unknown && build.ok()) text += " (build " + first_line(*build).text + ")";
  return text;
}

}  // namespace sp::cli
