// Leadership: all that background work (module upkeep) may know of a Primary, and do to it. The
// invariants of serve/primary.h are kept on this side of it.
//
// It is a handle, and is copied freely. The Primary outlives it. Thread rule: one reactor.
#pragma once
#include <memory>
#include <optional>

#include "platform/base/planted.h"
#include "storage/serve/primary.h"

namespace sp::serve {

class Leadership {
 public:
  // While one lives, the primary answers no read: a command may put its disk out of acting.
  class ReadHold {
   public:
    explicit ReadHold(const Leadership& of) : count_(of.primary_->open_commands_) { ++count_; }
    ~ReadHold() { --count_; }
    ReadHold(const ReadHold&) = delete;
    ReadHold& operator=(const ReadHold&) = delete;

   private:
    uint32_t& count_;
  };

  explicit Leadership(Primary& primary) : primary_(&primary) {}

  std::weak_ptr<Primary> weak() const { return primary_->weak_from_this(); }
  Context& context() const { return primary_->context_; }
  LocalDisk& disk() const { return primary_->disk_; }
  Layers& layers() const { return *primary_->layers_; }
  SetUpkeep& upkeep() const { return *primary_->upkeep_; }

  // The disk set.
  SetId set() const { return primary_->set(); }
  uint32_t epoch() const { return primary_->epoch(); }
  const map::DiskSet& row() const { return primary_->row_; }
  uint32_t min_copies() const { return primary_->min_copies_; }
  bool is_active() const { return primary_->phase_ == Primary::Phase::active; }
  bool is_stopped() const { return primary_->phase_ == Primary::Phase::stopped; }
  bool answers_reads() const { return primary_->leads() && !primary_->holds_reads(); }
  bool knows_all_decisions() const { return primary_->may_decide() && !primary_->inherits(); }
  bool is_sure() const { return primary_->is_sure(); }  // only then may anything be ordered
  void note_newer_epoch() const { primary_->superseded_ = true; }

  // Its records.
  Version decided_to() const { return primary_->decided_to_; }
  Version last_version() const { return {epoch(), primary_->sequence_}; }  // given in this epoch
  size_t undecided_count() const { return primary_->undecided_.size(); }
  std::optional<Version> newest_undecided() const {
    if (primary_->undecided_.empty()) return std::nullopt;
    return primary_->undecided_.back()->prepare.record.version;
  }
  bool writes_open_to(ObjectId object, uint32_t first, uint32_t count) const {
    return primary_->writes_open_to(object, first, count);
  }

  // Ordering. The caller fills in a new write or note, and sends it in the same turn.
  Space::Answer room_for(uint32_t blocks, DiskId& full, Use use) const {
    return primary_->room_for(blocks, full, use);
  }
  OrderedWrite& new_write(bool discard, ObjectId object, uint16_t first, uint16_t count) const {
    return primary_->new_write(discard, object, first, count);
  }
  OrderedWrite& new_note(ObjectId object, const stripe::Note& note) const {
    return primary_->new_note(object, note);
  }
  void send_upkeep(OrderedWrite& write) const { primary_->send_upkeep(write); }
  void order_holes(ObjectId top, const store::BlockSet& uncovered) const {
    primary_->order_holes(top, uncovered, true);
  }

  // Copies that join. Null: there is no such copy, or no place for another.
  Copy* find_copy(DiskId disk) const { return primary_->copies_.find(disk); }
  Copy* add_copy(DiskId disk) const { return primary_->copies_.add(disk, false); }
  void remove_copy(Copy& copy) const { primary_->remove_copy(copy); }
  void send_records_to(Copy& copy) const { primary_->pump(copy); }
  void tell_decided() const { primary_->tell_decided(); }
  void tell_decided(Copy& copy) const { primary_->tell_decided(copy); }
  void decide_what_is_durable() const { primary_->advance(); }
  void end_all_grants() const {
    primary_->end_grants(
        [](VolumeId, const Grant&) { return !SP_PLANTED_BUG(promotes_beside_grant); });
  }

 private:
  Primary* primary_;
};

}  // namespace sp::serve
