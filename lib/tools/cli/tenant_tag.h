// How the tenant of a volume gets from sp-stat to sp-usage: as a sample of the metric
// sp_volume_tag.
#pragma once

namespace sp::cli {

// No real tag can have this name, so no client can change who is billed.
inline constexpr char tenant_tag[] = "(tenant)";

}  // namespace sp::cli
