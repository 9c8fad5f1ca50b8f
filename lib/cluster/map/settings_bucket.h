// The bucket of the key-value store that has the small settings of the whole cluster (sp-kv(8)).
#pragma once

namespace sp::map {

inline constexpr char settings_bucket[] = "sp-settings";
inline constexpr char default_template_key[] = "default-template";

}  // namespace sp::map
