// The verbs of sp-audit(8). Each reads the audit log from all management services, or from
// directories, prints the result, and returns the exit code.
#pragma once
#include <optional>
#include <string>
#include <vector>

#include "audit/query.h"
#include "tools/cli/remote.h"

namespace sp::auditctl {

struct Values {
  audit::Query query;
  std::string since, until;
  std::optional<uint64_t> limit;
  bool raw = false;
  std::vector<std::string> directories, expected;
};

// Checks the command line, and puts the times into the query.
Status complete(Values& v, bool verifies);
int list(cli::Remote& remote, const Values& v);
int verify(cli::Remote& remote, const Values& v);

}  // namespace sp::auditctl
