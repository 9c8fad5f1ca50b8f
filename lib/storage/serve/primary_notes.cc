// Notes of coded objects (serve/notes.h), as a primary changes them.
#include "platform/base/checksum.h"
#include "storage/serve/primary.h"

namespace sp::serve {

// Whether the note of this object can be changed now.
bool Primary::note_known(ObjectId object) {
  Notes& notes = layers_->content().notes();
  const stripe::NotePlace place = notes.place(object);
  if (inherits() && (notes.any() || writes_open_to(place.object, place.block, 1))) return false;
  return notes.ready(object) && notes.unreadable(object) == nullptr;
}

// One without parts is a discard: a layer that has nothing leaves nothing.
OrderedWrite& Primary::new_note(ObjectId object, const stripe::Note& note) {
  Notes& notes = layers_->content().notes();
  const stripe::NotePlace place = notes.place(object);
  notes.order(object, note);
  Write& write = new_write(note.parts.empty(), place.object, place.block, 1);
  if (note.parts.empty()) return write;
  write.data = encode(note);
  write.prepare.crcs = {crc64(write.data.bytes())};
  return write;
}

// What has to be ordered before a discard of these blocks; nothing: the note has none of them.
// Code::damaged: no copy has it, and it may name others.
Status Primary::note_without(ObjectId object, const BlockSet& blocks,
                             std::optional<stripe::Note>& note) {
  Notes& notes = layers_->content().notes();
  if (note_known(object)) {
    const stripe::Note& before = *notes.ordered(object);
    if ((before.blocks() & blocks).any()) note.emplace(before).remove(blocks);
    return {};
  }
  const Error* const why = notes.unreadable(object);
  if (inherits() || why == nullptr) return Error(Code::transient, "the note is not known yet");
  if (!layers_->content().may_lose_note(object, blocks)) return *why;
  note.emplace();
  return {};
}

}  // namespace sp::serve
