// What commands say of the damage that an image has, and where they note it.
#pragma once
#include <string>

#include "backup/stream/damage_map.h"
#include "platform/base/result.h"

namespace sp::replicate {

// On standard error, what is lost, what nobody knows of, and how much is whole. The exit code.
int print_damage(const std::string& program, const std::string& name, const DamageMap& damage);

// Before the work. Code::refused if the map would replace a disk, an image, or the file `image`
// that is about to be written ("-": standard output). Nothing is checked for an empty path.
Status check_map_path(const std::string& path, const std::string& image);
Status write_damage_map(const std::string& path, const DamageMap& damage,
                        const std::string& program);

}  // namespace sp::replicate
