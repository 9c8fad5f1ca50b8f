// The tasks of an administrator, each with its command and the words by which people look for it:
// ours, common ones, and those of Ceph, ZFS and LVM. tasks.def is the list. Pure.
#pragma once
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace sp::cli {

struct AdminTask {
  std::string_view subjects, actions;  // words with blanks between
  std::string_view elsewhere;          // commands of other products, with commas between
  std::string_view command, summary;
  bool destroys = false;  // then plain words must name both a subject and an action
};

std::span<const AdminTask> all_tasks();
// The tasks of the foreign command with which the words begin. Otherwise those that have every
// word, apart from numbers and fillers such as "the". No answer is better than a wrong one.
// The code of a finding, such as DISK-DOWN, has one task: to read its section of the manual.
std::vector<AdminTask> find_tasks(const std::vector<std::string>& words);
// For a verb that this program, such as "sp-disk", does not have.
std::vector<AdminTask> tasks_for_verb(const std::string& program, const std::string& verb);

// ". Did you mean:" and a line for each task. Empty without tasks.
std::string guesses_text(const std::vector<AdminTask>& tasks);

}  // namespace sp::cli
