// The tag of a snapshot that names the template of its clones (sp-api(7)).
#pragma once
#include <string_view>

namespace sp::api {

// It names a template of this cluster, so a copy in another cluster does not get it.
inline constexpr std::string_view template_tag = "clone-template";

}  // namespace sp::api
