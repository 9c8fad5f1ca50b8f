// What the safeguards (planning/safeguards.h) have to tell an administrator. Drivers and jobs read
// no notes, so each text goes into the log and into a bucket, which the finding SAFEGUARD shows.
// Thread rule: the reactor's.
#pragma once
#include <string>
#include <vector>

#include "api/findings.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

enum class SafeguardEvent : uint8_t {
  warned,  // the change was made
  stayed,  // a volume has not followed its host
};

// It cannot fail, because the change is made already. An empty text is not recorded, nor is one
// that the finding still shows.
Task<> record_safeguard(Core& core, SafeguardEvent event, std::string text);
// Also as a note of the answer.
Task<> tell_safeguard(Context& context, SafeguardEvent event, std::string text);
// "CHANGE: WARNING, WARNING"; empty without warnings.
std::string warnings_text(const std::string& change, const std::vector<std::string>& warnings);

void find_safeguard_events(const map::Map& map, int64_t now_ms, Findings& findings);

}  // namespace sp::mgmt
