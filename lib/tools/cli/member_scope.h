// A report about one member must not pass for a report about its system (sp-system(7)).
// Thread rule: the main thread of a command. It blocks.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/remote.h"

namespace sp::cli {

inline constexpr std::string_view ask_with_in = "use --in MEMBER";
inline constexpr std::string_view ask_on_its_node = "run the command there too";

// Of an answer to SpSystem: the names of the members besides the one that answered and `covered`.
std::vector<std::string> other_members(const api::Value& system,
                                       const std::vector<ClusterId>& covered = {});

// Names on standard error the members that a report has left out. The note appears only on a
// terminal, or where it follows a table in the same file. So it never causes a mail from cron.
void note_left_out(const ClusterOptions& cluster, const OutputOptions& output,
                   std::string_view advice, const std::vector<ClusterId>& covered = {});

// The same after a report that ended with `exit_code`, which is returned. Says nothing with --in.
int of_one_member(const Remote& remote, int exit_code, std::string_view advice = ask_with_in);

}  // namespace sp::cli
