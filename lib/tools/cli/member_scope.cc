#include "tools/cli/member_scope.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "tools/cli/api_access.h"
#include "tools/cli/exit_code.h"

namespace sp::cli {

namespace {

// Some reports need no management service, and must not wait for one.
constexpr auto member_list_timeout = std::chrono::seconds(2);

bool has_reader_for_note(const OutputOptions& output) {
  if (isatty(STDERR_FILENO) != 0) return true;
  struct stat report {};
  struct stat notes {};
  return output.format == Format::table && !output.no_header &&
         fstat(STDOUT_FILENO, &report) == 0 && fstat(STDERR_FILENO, &notes) == 0 &&
         report.st_dev == notes.st_dev && report.st_ino == notes.st_ino;
}

Result<api::Value> ask_for_members(const ClusterOptions& cluster) {
  SP_TRY(const Config config, cluster.load());
  SP_TRY(api::ClientOptions options,
         api_options(config, static_cast<NodeId>(cluster.node.value_or(0))));
  options.timeout = member_list_timeout;
  api::Client client(std::move(options));
  // A refused call would leave a record in the audit log.
  SP_TRY(const api::Value self, client.get("SpWhoAmI"));
  for (const api::Value& call : self["calls"].elements())
    if (call.text_or_empty() == "GET SpSystem") return client.get("SpSystem");
  return api::Value();
}

}  // namespace

std::vector<std::string> other_members(const api::Value& system,
                                       const std::vector<ClusterId>& covered) {
  std::vector<std::string> names;
  for (const api::Value& member : system["members"].elements()) {
    const auto is_it = [&member](ClusterId id) {
      return api::location_id(id) == member["clusterId"].text_or_empty();
    };
    if (!member["own"].boolean_or_false() && member["state"].text_or_empty() != "forgotten" &&
        std::ranges::none_of(covered, is_it))
      names.push_back(member["name"].text_or_empty());
  }
  return names;
}

void note_left_out(const ClusterOptions& cluster, const OutputOptions& output,
                   std::string_view advice, const std::vector<ClusterId>& covered) {
  if (!has_reader_for_note(output) || std::fflush(stdout) != 0) return;
  const auto system = ask_for_members(cluster);
  if (!system.ok()) return;
  const std::vector<std::string> names = other_members(*system, covered);
  if (!names.empty())
    fmt::print(stderr, "note: this leaves out {} '{}' of the system; {}\n",
               names.size() == 1 ? "member" : "members", fmt::join(names, "', '"), advice);
}

int of_one_member(const Remote& remote, int exit_code, std::string_view advice) {
  if (exit_code == exit_done && remote.member().empty())
    note_left_out(remote.cluster_options(), remote.output, advice);
  return exit_code;
}

}  // namespace sp::cli
