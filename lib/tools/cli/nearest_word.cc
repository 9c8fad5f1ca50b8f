#include "tools/cli/nearest_word.h"

#include <algorithm>
#include <cstddef>

namespace sp::cli {

namespace {

// Slips (a letter added, left out or replaced, two letters swapped) between two words: the optimal
// string alignment distance, after Wagner and Fischer, 1974.
size_t slips_between(std::string_view a, std::string_view b) {
  std::vector<std::vector<size_t>> slips(a.size() + 1, std::vector<size_t>(b.size() + 1));
  for (size_t i = 0; i <= a.size(); ++i) slips[i][0] = i;
  for (size_t j = 0; j <= b.size(); ++j) slips[0][j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    for (size_t j = 1; j <= b.size(); ++j) {
      slips[i][j] = std::min({slips[i - 1][j] + 1, slips[i][j - 1] + 1,
                              slips[i - 1][j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1)});
      if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
        slips[i][j] = std::min(slips[i][j], slips[i - 2][j - 2] + 1);
    }
  }
  return slips[a.size()][b.size()];
}

// The dashes that all options share must not make two of them look alike.
std::string_view without_dashes(std::string_view word) {
  return word.substr(std::min(word.find_first_not_of('-'), word.size()));
}

}  // namespace

std::string did_you_mean(std::string_view wrong, const std::vector<std::string>& known) {
  constexpr size_t word_bytes_max = 64;  // longer words are no slip of the finger
  wrong = without_dashes(wrong);
  if (wrong.size() > word_bytes_max) return "";
  const std::string* nearest = nullptr;
  size_t fewest = word_bytes_max;
  std::vector<const std::string*> longer;
  for (const std::string& word : known) {
    const std::string_view bare = without_dashes(word);
    const size_t slips = slips_between(wrong, bare);
    if (slips < fewest && slips <= std::max<size_t>(1, bare.size() / 3)) {
      nearest = &word;
      fewest = slips;
    }
    if (wrong.size() > 1 && bare.starts_with(wrong)) longer.push_back(&word);
  }
  if (nearest == nullptr && longer.size() == 1) nearest = longer.front();
  return nearest == nullptr ? "" : " (did you mean '" + *nearest + "'?)";
}

}  // namespace sp::cli
