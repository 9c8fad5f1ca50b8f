// A run of sp-check(8): asks, judges, prints, and mails what has changed.
#pragma once
#include <optional>
#include <string>

#include "tools/cli/remote.h"

namespace sp::check {

struct Values {
  std::string verb, number;
  std::string vmalert, alertmanager;  // of `monitor`; empty: not asked
  std::string mail, state, sendmail = "/usr/sbin/sendmail";
  std::optional<uint64_t> attempts;
  bool quiet = false;
};

Status check_number(const Values& values);  // these need no cluster
Status check_addresses(const Values& values);
Status check_mail(const Values& values);

int run(cli::Remote& remote, const Values& values);  // 0 to 3

}  // namespace sp::check
