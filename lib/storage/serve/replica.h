// Replica: the copy's side of one disk set on one disk. It obeys the primary of the newest epoch it
// has promised, and nobody older.
//
// Invariants: the epoch is durable before begin_epoch is answered; from the moment begin_epoch
// arrives no request of an older epoch has an effect any more, and those in flight have ended
// before the answer is made. `decide` is never given to the store beyond a prepare that is still in
// flight. Thread rule: one reactor. Answers may come inside the call when a request is refused. A
// Replica lives as long as its store.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/wire/data_messages.h"
#include "platform/base/buffer.h"
#include "platform/base/callback.h"
#include "platform/base/planted.h"
#include "storage/serve/grants.h"
#include "storage/serve/pool.h"
#include "storage/store/store.h"

namespace sp::serve {

class Replica {
 public:
  Replica(io::Host& host, store::Store& store, DiskId disk, SetId set);

  void begin_epoch(const wire::BeginEpoch& request, Callback<void(wire::BeginEpochReply)> done);
  // `verified`: the caller has compared content and checksums itself.
  void prepare(const wire::Prepare& request, const Buffer& data, bool verified,
               Callback<void(const wire::PrepareReply&)> done);
  void decided(const wire::Decided& request);
  // Direct writes (replica_direct.cc). The caller of take_early has verified the content.
  void open_grant(const wire::OpenGrant& request);
  void take_early(const wire::DirectWrite& request, const Buffer& data,
                  Callback<void(wire::DataStatus)> done);
  void order(const wire::OrderList& request, Callback<void(const wire::PrepareReply&)> done);
  void fetch_undecided(const wire::FetchUndecided& request,
                       Callback<void(wire::FetchUndecidedReply, Buffer)> done);
  void recover_object(const wire::RecoverObject& request, const Buffer& data,
                      Callback<void(wire::RecoverObjectReply)> done);
  // The order-independent hash of what is decided here.
  // Of the objects behind `after`, as many as can be read in `time_max`.
  void digest(ObjectId after, std::optional<io::Duration> time_max,
              Callback<void(wire::DigestPartReply)> done);
  // By the row of this revision (UINT64_MAX: the set is gone for good) the disk is no member:
  // everything of the set goes, unless a primary with a newer row has spoken meanwhile.
  void remove(uint64_t revision, Callback<void(Status)> done);

  // Splits the set to this span, if it is here with the one before. From then on nothing of the
  // promised epoch has an effect. `done` comes after all changes that were asked for earlier.
  void split(SetSpan span, std::function<void(Status)> done);
  bool is_changing() const { return change_ != Change::none; }
  // The store has just made this set out of the other one.
  void come_from(const Replica& other);

  DiskId disk() const { return disk_; }
  SetId set() const { return set_; }
  uint32_t epoch() const { return promised_; }
  // False from the moment when another epoch, or a split, is asked for.
  bool stands_by(uint32_t epoch) const {
    return epoch == promised_ &&
           ((!sealed_ && splits_.empty()) || SP_PLANTED_BUG(split_primary_reads_on));
  }
  // Of the newest row by which a primary has called this disk a member, in the life of this
  // process; 0: none has. A disk may leave a set within one epoch, and join it again.
  uint64_t revision() const { return revision_; }
  // The newest epoch that could decide with this copy began with this map or a later one. Its
  // activation has compared the copies. 0: there was none since the disk was opened.
  uint64_t compared_at() const { return compared_at_; }
  void set_compared_at(uint64_t index) { compared_at_ = index; }
  store::Store& store() { return store_; }
  // What is at work here, for people; empty when nothing is.
  std::string open_work() const;
  // So that discards do not fill the disk while a copy is away that has missed them: they are
  // forgotten, and the copy is cleared when it returns. `forgotten` is called at that moment, and
  // not at all when there is nothing to forget, or it cannot be done now.
  void forget_discards(Callback<void()> forgotten);
  // For the primary on this disk: decided up to here.
  void note_decided(Version up_to);
  // Whether such a decision would take effect at once.
  bool can_show(Version up_to) const { return in_flight_.empty() || in_flight_.front() > up_to; }

 private:
  struct PrepareCall {
    wire::PrepareReply reply;
    Callback<void(const wire::PrepareReply&)> done;
    size_t orders_open = 0;
  };
  struct Begin {
    wire::BeginEpoch request;
    Callback<void(wire::BeginEpochReply)> done;
  };
  enum class Change : uint8_t { none, begin, remove, split };
  bool is_current(uint32_t epoch) const {
    return change_ == Change::none && epoch != 0 && !sealed_ &&
           (epoch == promised_ || SP_PLANTED_BUG(serve_obeys_any_epoch));
  }
  std::string refusal(uint32_t epoch) const;
  void ended();
  // Until the call ends, nothing from `version` on is decided in the store.
  PrepareCall* begin_call(const wire::PrepareReply& reply, Version version,
                          Callback<void(const wire::PrepareReply&)> done);
  void end_call(PrepareCall* call, Version version);
  void next_change();
  void begin_now();
  void begin_put(Version complete_to);
  void begin_answer(Status status);
  void remove_now();
  void split_now();
  void apply_decided();
  void forget_discards_to(Version passed, Callback<void()> forgotten);
  void digest_step(std::shared_ptr<struct DigestWork> work);

  io::Host& host_;
  store::Store& store_;
  DiskId disk_;
  SetId set_;
  uint32_t promised_ = 0;
  bool sealed_ = false;  // as store::SetRecord::sealed
  uint64_t revision_ = 0, compared_at_ = 0;
  Change change_ = Change::none;  // at work: nothing else is taken
  bool change_started_ = false;
  std::deque<Begin> begins_;  // front: the one at work
  std::deque<std::pair<uint64_t, Callback<void(Status)>>> removals_;
  std::vector<std::pair<SetSpan, std::function<void(Status)>>> splits_;
  bool recovers_ = false;           // has been sent objects, and not all, in this epoch
  std::vector<Version> in_flight_;  // prepares given to the store, ascending
  uint32_t working_ = 0;            // prepares and recoveries given to the store
  Version decided_wanted_;
  Pool<PrepareCall> calls_;
  CopyGrants grants_;
  Pool<Callback<void(wire::DataStatus)>> early_calls_;
};

}  // namespace sp::serve
