// A Sheet as JSON: the file from `sp-drive serve` to the servers, sp-stat and `sp-drive list`.
// Readers may be newer or older than the writer, so members are only ever added. Pure.
#pragma once
#include <string>
#include <string_view>

#include "api/value.h"
#include "health/drive.h"

namespace sp::health {

constexpr size_t sheet_bytes_max = 4u << 20;

std::string sheet_json(const Sheet& sheet);
Result<Sheet> parse_sheet(std::string_view json);  // Code::invalid unless it is whole

// One drive with its verdict, as `sp-drive --json` prints it. What is not known is null.
void put_judged(api::Json& json, const Sheet& sheet, const Drive& drive, int64_t now_ms);

}  // namespace sp::health
