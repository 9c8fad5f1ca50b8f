#include "storage/upkeep/orders.h"

#include <algorithm>

namespace sp::upkeep {

namespace {
constexpr size_t records_of_server_max = 512;
}

bool Orders::is_held(VolumeId layer) const {
  return context().volume(map::writer_of(context().map(), layer)).is_held;
}

bool Orders::is_open(ObjectId object) const {
  const stripe::NotePlace note = content().notes().place(object);
  return is_open(object, 0, limits::blocks_per_object) || is_open(note.object, note.block, 1);
}

Version Orders::ordered_to() const { return primary_.newest_undecided().value_or(decided_to()); }

// Half of them are left to clients.
size_t Orders::room_of_set() const {
  const size_t most = std::max<size_t>(context().tuning.undecided_max / 2, 1);
  return most - std::min(most, primary_.undecided_count());
}

// Else all sets together could order so many that what clients ask waits long behind them. One may
// always be ordered, whatever other sets do.
size_t Orders::room() const {
  const size_t upkeep = std::min(records_of_server_max - 1, context().upkeep);
  return std::min(room_of_set(), records_of_server_max - upkeep);
}

Space::Answer Orders::room_for(uint32_t blocks) const {
  DiskId disk = 0;
  return primary_.room_for(blocks, disk, Use::incoming);
}

Space::Answer Orders::room_for_note() const {
  DiskId disk = 0;
  return room() == 0 ? Space::Answer::unknown : primary_.room_for(1, disk, Use::hole);
}

Space::Answer Orders::uncode(ObjectId object, const BlockSet& blocks) {
  const stripe::Note* const before = content().notes().ordered(object);
  if (before == nullptr && !content().may_lose_note(object, blocks)) return Space::Answer::full;
  if (before != nullptr && (before->blocks() & blocks).none()) return Space::Answer::enough;
  stripe::Note note = before == nullptr ? stripe::Note() : *before;
  note.remove(blocks);
  const Space::Answer answer =
      note.parts.empty() && room() > 0 ? Space::Answer::enough : room_for_note();
  if (answer == Space::Answer::enough) primary_.send_upkeep(primary_.new_note(object, note));
  return answer;
}

void Orders::keep_note(ObjectId object, const stripe::Note& note) {
  OrderedWrite& write = primary_.new_note(object, note);
  make_neutral(write.prepare.record);
  primary_.send_upkeep(write);
}

void Orders::keep_plain(ObjectId object, uint16_t first, std::vector<uint64_t> crcs, Buffer data) {
  OrderedWrite& write =
      primary_.new_write(false, object, first, static_cast<uint16_t>(crcs.size()));
  write.prepare.crcs = std::move(crcs);
  write.data = std::move(data);
  make_neutral(write.prepare.record);
  primary_.send_upkeep(write);
}

void Orders::give_back(ObjectId object, uint16_t first, uint16_t count) {
  OrderedWrite& write = primary_.new_write(true, object, first, count);
  make_neutral(write.prepare.record);
  primary_.send_upkeep(write);
}

}  // namespace sp::upkeep
