#include "platform/io/drive_name.h"

#include <algorithm>
#include <charconv>

namespace sp::io {

namespace {

// Cuts "<separator>NUMBER" off the end, if the separator is there.
bool cut_number(std::string_view& text, char separator, uint32_t& number) {
  const size_t at = text.rfind(separator);
  if (at == std::string_view::npos) return true;
  const char* const end = text.data() + text.size();
  const auto parsed = std::from_chars(text.data() + at + 1, end, number);
  text = text.substr(0, at);
  return parsed.ec == std::errc() && parsed.ptr == end && number != 0 && number != UINT32_MAX;
}

}  // namespace

std::string DriveName::text() const {
  std::string text = std::string(direct_prefix) + serial;
  if (space != 1) text += ":" + std::to_string(space);
  if (partition != 0) text += "/" + std::to_string(partition);
  return text;
}

Result<DriveName> parse_drive_name(std::string_view path) {
  const auto wrong = [path](const char* why) {
    return Error(Code::invalid,
                 std::string(path) + ": " + why +
                     "; write nvme:SERIAL[:NAMESPACE][/PARTITION], see 'sp-drive list'");
  };
  if (!path.starts_with(direct_prefix)) return wrong("it does not begin with nvme:");
  std::string_view rest = path.substr(direct_prefix.size());
  DriveName name;
  if (!cut_number(rest, '/', name.partition)) return wrong("a partition is a number from 1 on");
  if (!cut_number(rest, ':', name.space)) return wrong("a namespace is a number from 1 on");
  const auto fits = [](char c) { return c >= ' ' && c <= '~' && c != '/' && c != ':'; };
  if (rest.empty() || rest.size() > drive_serial_bytes_max ||
      !std::all_of(rest.begin(), rest.end(), fits))
    return wrong("a serial number has 1 to 20 characters of ASCII, without ':' and '/'");
  name.serial = rest;
  return name;
}

}  // namespace sp::io
