// Places: what a stored block is to the user, so that what is lost is named by layer and offset,
// and never by an index that only stores know (stripe/names.h).
#pragma once
#include <optional>
#include <string>

#include "platform/base/ids.h"

namespace sp::serve {

struct Context;

struct UserPlace {
  SetId set;  // of the object
  ObjectId object;
  uint32_t first_block = 0, block_count = 1;  // of a note: all of its object
};

// Nothing: it is parity or a head, whose loss takes nothing from anybody, or its layer is gone.
std::optional<UserPlace> user_place(const Context& context, SetId stored_set, ObjectId stored,
                                    uint32_t block);
std::string place_text(const UserPlace& place);  // "volume 3 object 4 block 7"
std::string place_text(const Context& context, SetId stored_set, ObjectId stored, uint32_t block);

// As stripe::shift_of. Nothing: no volume or snapshot stands on the layer.
std::optional<uint16_t> shift_of_layer(const Context& context, VolumeId layer, SetId set);

}  // namespace sp::serve
