// Verbs that start and pause the conversion of disks.
#include <set>

#include "api/calls/security.h"
#include "platform/base/units.h"
#include "tools/encryption/outcome.h"
#include "tools/encryption/verbs.h"

namespace sp::encryption {

Status start_conversion(cli::Remote& remote, const Values& values) {
  std::set<int64_t> disks;
  for (const std::string& word : values.disks) {
    auto number = parse_number(word, limits::disks_max - 1);
    if (!number.ok()) return std::move(number).error().with("DISK");
    disks.insert(static_cast<int64_t>(*number));
  }
  api::SpEncryptionSet request{.disks = {disks.begin(), disks.end()}, .paused = false};
  if (values.all) request.all = true;
  SP_CHECK(remote.send(request));
  if (!values.wait) {
    say(remote, "the disks are being encrypted; see sp-encrypt status");
    return {};
  }
  SP_CHECK(await_disks(remote, Awaited::conversion, [&](const api::Value& disk) {
    return (values.all || disks.contains(disk["id"].integer_or_zero())) &&
           disk["percent"].integer_or_zero() != 100;
  }));
  say(remote, "the disks are encrypted");
  return {};
}

Status pause_conversion(cli::Remote& remote, const Values&) {
  SP_CHECK(remote.send(api::SpEncryptionSet{.paused = true}));
  say(remote, "the conversion is paused");
  return {};
}

Status resume_conversion(cli::Remote& remote, const Values&) {
  SP_CHECK(remote.send(api::SpEncryptionSet{.paused = false}));
  say(remote, "the conversion continues");
  return {};
}

}  // namespace sp::encryption
