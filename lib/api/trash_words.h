// What a permanent deletion and its dry run say about a name that the trash has too. Pure.
#pragma once
#include <string>
#include <vector>

#include "api/findings.h"

namespace sp::api {

// The ids have the form "~GLOBALID".
inline std::string namesakes_in_trash_text(const std::string& name, const std::string& meant_id,
                                           const std::vector<std::string>& ids_in_trash) {
  return "this permanent deletion is of the current '" + name + "' (" + meant_id +
         "), not of the '" + name + "' in the trash (" + some_of(ids_in_trash) +
         "). To delete an entry of the trash, give its id";
}

}  // namespace sp::api
