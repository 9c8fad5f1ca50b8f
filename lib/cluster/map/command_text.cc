#include "cluster/map/command_text.h"

namespace sp::map {

namespace {

constexpr size_t described_bytes_max = 4000;  // and the rest of the last value

// "set" has the values for the key-value store. Nobody knows what clients keep there.
bool is_confidential_field(std::string_view name) {
  return name.find("secret") != name.npos || name.find("digest") != name.npos ||
         name == "holders" || name == "set";
}

}  // namespace

// No value is cut, because the audit log would not recognise and mask a part of a token.
void CommandDescriber::add(std::string_view more) {
  if (text.arguments.size() < described_bytes_max) text.arguments += more;
}

void CommandDescriber::add_number(int64_t value) { add(std::to_string(value)); }

void CommandDescriber::separate() {
  if (!text.arguments.ends_with('{') && !text.arguments.ends_with('[')) add(",");
}

bool CommandDescriber::begin_field(std::string_view name) {
  separate();
  add(name);
  add(":");
  return std::exchange(is_hidden_, is_hidden_ || is_confidential_field(name));
}

void CommandDescriber::note_volume(std::string_view name, VolumeId volume) {
  if (volume != 0 && (name == "volume" || name == "snapshot")) text.volumes.insert(volume);
}

void CommandDescriber::put(const std::string& value) {
  add(is_hidden_ && !value.empty() ? std::string_view("*") : std::string_view(value));
}

void CommandDescriber::put(const ServiceId& value) {
  add(std::to_string(value.node) + "." + std::to_string(value.instance));
}

void CommandDescriber::put(const SetId& value) {
  add(std::to_string(value.group) + "." + std::to_string(value.index));
}

}  // namespace sp::map
