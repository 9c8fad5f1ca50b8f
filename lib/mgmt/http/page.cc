#include "mgmt/http/page.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

namespace sp::mgmt {

namespace {

constexpr char plain_type[] = "text/plain; charset=utf-8";
constexpr std::pair<std::string_view, const char*> page_types[] = {
    {".html", "text/html; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},
    {".js", "text/javascript; charset=utf-8"},
    {".svg", "image/svg+xml"}};

// Null unless the name is small letters and a known ending: so it cannot lead out of the folder.
const char* page_type_of(std::string_view name) {
  const std::string_view stem = name.substr(0, name.find('.'));
  if (stem.empty() || !std::ranges::all_of(stem, [](char c) { return c >= 'a' && c <= 'z'; }))
    return nullptr;
  for (const auto& [ending, type] : page_types)
    if (name.substr(stem.size()) == ending) return type;
  return nullptr;
}

std::optional<std::string> content_of(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  std::ostringstream text;
  if (!file || !(text << file.rdbuf())) return std::nullopt;
  return std::move(text).str();
}

}  // namespace

PagePlaces installed_page() {
  std::error_code ignored;
  const auto above =
      std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path().parent_path();
  const auto folder = above / "share/sp/web";
  if (!folder.is_absolute() || !std::filesystem::exists(folder / "index.html", ignored))
    return {"/usr/share/sp/web"};
  // The RPM brings its own copy.
  const auto dygraphs = above / "share/sp/dygraph.min.js";
  if (std::filesystem::exists(dygraphs, ignored)) return {folder, dygraphs};
  return {folder};
}

std::optional<PageFile> page_file(const PagePlaces& places, std::string_view path) {
  constexpr std::string_view prefix = "/web/";
  if (path != "/" && !path.starts_with(prefix)) return std::nullopt;
  const std::string name(path == "/" ? "index.html" : path.substr(prefix.size()));
  const char* const type = page_type_of(name);
  // The page sees that the script has defined nothing, and says what to install.
  if (name == "dygraph.js")
    return PageFile{200, type, content_of(places.dygraphs).value_or("// not installed\n")};
  if (type != nullptr)
    if (auto body = content_of(places.folder + "/" + name))
      return PageFile{200, type, std::move(*body)};
  return PageFile{404, plain_type,
                  path == "/" ? "The files of the page are not installed: see sp-web(7).\n"
                              : "The page has no such file.\n"};
}

}  // namespace sp::mgmt
