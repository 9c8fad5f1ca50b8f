#include "tools/cli/hint.h"

#include "tools/cli/nearest_word.h"

namespace sp::cli {

std::string hint_for(std::string_view wrong, const std::vector<std::string>& known) {
  if (known.empty()) return "";
  if (std::string nearest = did_you_mean(wrong, known); !nearest.empty()) return nearest;
  std::string all;
  for (const auto& word : known) all += (all.empty() ? "" : ", ") + word;
  return " (there are: " + all + ")";
}

}  // namespace sp::cli
