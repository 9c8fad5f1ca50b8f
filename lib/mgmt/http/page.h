// The files of the page (sp-web(7)) by the path of a request. They hold nothing of the cluster, so
// anybody may have them. Each is read when it is asked for. Thread rule: any thread; it blocks.
#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "mgmt/planning/api_names.h"

namespace sp::mgmt {

struct PagePlaces {
  std::string folder;
  std::string dygraphs = "/usr/share/javascript/dygraphs/dygraph.min.js";  // Debian's
};
// Of the installation or the source tree that this program belongs to.
PagePlaces installed_page();

struct PageFile {
  int status = 200;
  std::string type, body;
};
// Nothing: the path is none of the page's, which are "/" and those under "/web/".
std::optional<PageFile> page_file(const PagePlaces& places, std::string_view path);

inline constexpr std::pair<const char*, const char*> page_headers[] = {
    {"Content-Security-Policy",
     "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-cache"}};

}  // namespace sp::mgmt
