#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>

#include "backup/volumecare/times.h"
#include "platform/base/units.h"
#include "tools/volume/namesakes.h"

namespace sp::cli {

namespace {

// A job in the background would be stopped when it reads.
bool can_ask_person() {
  return tcgetpgrp(STDIN_FILENO) == getpgrp() && isatty(STDOUT_FILENO) != 0 &&
         isatty(STDERR_FILENO) != 0;
}

// The first row is the one that is not deleted.
Result<std::string> ask_which(const std::string& name, const std::vector<const api::Value*>& rows) {
  fmt::print(stderr, "'{}' is also the name of an entry in the trash:\n", name);
  for (size_t i = 0; i < rows.size(); ++i) {
    const api::Value& row = *rows[i];
    fmt::print(
        stderr, "  {}) ~{}, {}, {} {}\n", i + 1, row["globalId"].text_or_empty(),
        format_size(static_cast<uint64_t>(row["size"].integer_or_zero())),
        i == 0 ? "the current one, created" : "in the trash since",
        care::time_text(row[i == 0 ? "creationTimestamp" : "deletedTimestamp"].integer_or_zero()));
  }
  fmt::print(stderr, "Delete which one permanently? [1-{}, or Enter for none] ", rows.size());
  std::string answer;
  for (int c = std::getchar(); c != EOF && c != '\n'; c = std::getchar())
    answer += static_cast<char>(c);
  const auto number = parse_number(answer, rows.size());
  if (!number.ok() || *number == 0)
    return Error(Code::refused, "nothing was deleted: answer with a number, or give the ~ID");
  return "~" + (*rows[*number - 1])["globalId"].text_or_empty();
}

}  // namespace

Result<std::vector<std::string>> choose_among_namesakes(Remote& remote,
                                                        const Confirmation& confirmation,
                                                        std::vector<std::string> names,
                                                        bool are_snapshots) {
  if (!confirmation.now || confirmation.dry_run || remote.output.format != Format::table ||
      !can_ask_person())
    return names;
  // The trash that the verb 'deleted' shows.
  SP_TRY(const api::Value trash, remote.get("SpVolumesDeleted"));
  for (std::string& name : names) {
    std::vector<const api::Value*> rows;
    for (const api::Value& row : trash.elements())
      if (row["name"].text_or_empty() == name &&
          row["snapshot"].boolean_or_false() == are_snapshots)
        rows.push_back(&row);
    if (rows.empty() || name.starts_with('~')) continue;
    const auto current =
        remote.everywhere().get((are_snapshots ? "Snapshot/" : "Volume/") + api::path_part(name));
    if (!current.ok() && current.error().code() != Code::not_found) return current.error();
    if (!current.ok() || current->elements().empty()) continue;
    rows.insert(rows.begin(), &current->elements().front());
    SP_TRY(name, ask_which(name, rows));
  }
  return names;
}

}  // namespace sp::cli
