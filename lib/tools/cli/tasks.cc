#include "tools/cli/tasks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>

#include "api/findings.h"
#include "platform/base/text.h"

namespace sp::cli {

namespace {

constexpr AdminTask admin_tasks[] = {
#define SP_TASK(subjects, actions, elsewhere, command, summary) \
  {subjects, actions, elsewhere, command, summary},
#define SP_DESTRUCTIVE_TASK(subjects, actions, elsewhere, command, summary) \
  {subjects, actions, elsewhere, command, summary, true},
#include "tools/cli/tasks.def"
#undef SP_DESTRUCTIVE_TASK
#undef SP_TASK
};

constexpr std::string_view filler_words = "a an the my of to from for how do i";

using Words = std::vector<std::string>;

// "disks" is "disk" too.
bool is_listed(std::string_view list, const std::string& word) {
  return std::ranges::any_of(split_text(list, " "), [&word](const std::string& listed) {
    return word == listed || word == listed + "s";
  });
}

bool is_filler(const std::string& word) {
  return word.find_first_not_of("0123456789") == std::string::npos ||
         std::ranges::count(split_text(filler_words, " "), word) != 0;
}

bool has_every_word(const AdminTask& task, const Words& words) {
  const auto is_subject = [&task](const std::string& word) {
    return is_listed(task.subjects, word);
  };
  const auto is_action = [&task](const std::string& word) { return is_listed(task.actions, word); };
  const auto is_known = [&](const std::string& word) {
    return is_subject(word) || is_action(word);
  };
  if (words.empty() || !std::ranges::all_of(words, is_known)) return false;
  return !task.destroys ||
         (std::ranges::any_of(words, is_subject) && std::ranges::any_of(words, is_action));
}

// The number of words of the longest command of another product with which `words` begin.
size_t foreign_length(const AdminTask& task, const Words& words) {
  size_t longest = 0;
  for (const std::string& command : split_text(task.elsewhere, ",")) {
    Words foreign = split_text(command, " -");
    // "osd out" is Ceph's even without that name, but "device" is a plain word.
    if (foreign.front() == "ceph" && words.front() != "ceph" && foreign.size() > 2)
      foreign.erase(foreign.begin());
    if (foreign.size() <= words.size() && std::equal(foreign.begin(), foreign.end(), words.begin()))
      longest = std::max(longest, foreign.size());
  }
  return longest;
}

// Some codes are plain words too, such as NETWORK. Only their capitals tell them apart.
std::vector<AdminTask> tasks_of_finding(std::string word) {
  static const Words commands = [] {
    Words all;
    for (const api::FindingCode code : api::finding_codes())
      all.push_back("sp help " + api::code_text(code));
    return all;
  }();
  if (word.find('-') != std::string::npos)
    for (char& c : word) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  const auto found = std::find(commands.begin(), commands.end(), "sp help " + word);
  if (found == commands.end()) return {};
  return {AdminTask{"", "", "", *found, "Read what this finding means, and what to do."}};
}

template <class Fits>
std::vector<AdminTask> tasks_where(Fits fits) {
  std::vector<AdminTask> found;
  for (const AdminTask& task : admin_tasks)
    if (fits(task)) found.push_back(task);
  return found;
}

}  // namespace

std::span<const AdminTask> all_tasks() { return admin_tasks; }

std::vector<AdminTask> find_tasks(const std::vector<std::string>& given) {
  const std::string line = fmt::format("{}", fmt::join(given, " "));
  if (auto of_finding = tasks_of_finding(line); !of_finding.empty()) return of_finding;
  Words words = split_text(lower_case(line), " -_");
  if (words.empty()) return {};
  size_t longest = 0;
  for (const AdminTask& task : admin_tasks)
    longest = std::max(longest, foreign_length(task, words));
  if (longest != 0)
    return tasks_where(
        [&](const AdminTask& task) { return foreign_length(task, words) == longest; });
  std::erase_if(words, is_filler);
  return tasks_where([&words](const AdminTask& task) { return has_every_word(task, words); });
}

std::vector<AdminTask> tasks_for_verb(const std::string& program, const std::string& verb) {
  const std::string subject = program.substr(program.find('-') + 1);
  const Words words = split_text(verb, "-_");
  return tasks_where([&](const AdminTask& task) {
    const auto is_action = [&task](const std::string& word) {
      return is_listed(task.actions, word);
    };
    return is_listed(task.subjects, subject) && !words.empty() &&
           std::ranges::all_of(words, is_action);
  });
}

std::string guesses_text(const std::vector<AdminTask>& tasks) {
  constexpr size_t shown_max = 6;
  std::string text = tasks.empty() ? "" : ". Did you mean:";
  for (size_t i = 0; i < std::min(tasks.size(), shown_max); ++i)
    text += fmt::format("\n  {}\n      {}", tasks[i].command, tasks[i].summary);
  return text;
}

}  // namespace sp::cli
