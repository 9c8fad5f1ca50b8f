// Sectioned files, policies and plans: any bytes are read or refused, what is read can be written
// and read again, and a policy that was accepted can be planned with.
#include <cstdint>

#include "backup/sites/dr_plan.h"
#include "backup/volumecare/retention.h"
#include "backup/volumecare/sections.h"

using namespace sp;

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  care::Faults faults, none;
  std::string written, again;
  for (const care::Section& section : care::parse_sections(text, faults))
    written += care::text_of(section);
  if (written.size() <= care::sectioned_bytes_max) {
    for (const care::Section& section : care::parse_sections(written, none))
      again += care::text_of(section);
    SP_ASSERT(none.empty() && again == written);
  }
  if (const auto plan = sites::parse_plan("shop", text, "fuzz"); plan.ok())
    for (const auto& [selector, group] : plan->selectors) SP_ASSERT(group < plan->groups.size());
  const auto config = care::parse_config(text, "fuzz");
  SP_ASSERT(faults.empty() || !config.ok());
  if (!config.ok()) return 0;
  for (const auto& [name, policy] : config->templates) SP_ASSERT(config->find(policy) != nullptr);
  for (const auto& [name, policy] : config->policies)
    if (policy.every_s != 0)
      SP_ASSERT(!care::times_kept(policy.keep, policy.every_s, 0, 1'000'000).empty());
  return 0;
}
