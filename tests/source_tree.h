// For tests that read files of the repository.
#pragma once

#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>
#include <string>

namespace sp::test {

// The top folder of the checkout that this program was linked in. CMake writes it beside the
// program.
// __FILE__ cannot tell: ccache may have served an object that another checkout compiled.
inline std::filesystem::path source_tree() {
  const std::filesystem::path note =
      std::filesystem::read_symlink("/proc/self/exe").parent_path() / "source_tree.txt";
  std::ifstream file(note);
  std::string folder;
  std::getline(file, folder);
  REQUIRE_MESSAGE(!folder.empty(), "run the test where it was built: cannot read ", note.string());
  return folder;
}

}  // namespace sp::test
