// VolumeImpl: the engine behind Volume. For volume*.cc only.
//
// An operation of the front end is split into pieces (part of one object, one request). Every write
// piece has an operation number once it may be sent; all below the oldest open one are answered and
// will never be sent again, which each write tells the servers. A write that touches a block of an
// earlier open one is held until that is answered (open_writes.h). A piece is routed by the newest
// row of its set that is known, from the map or from a refusal. It holds a copy of its data, made
// when it is first sent, over which the checksums are made, so that a caller who changes its memory
// meanwhile harms only itself.
#pragma once
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "access/client/direct_gain.h"
#include "access/client/held_grant.h"
#include "access/client/open_writes.h"
#include "access/client/permits.h"
#include "access/client/room_queue.h"
#include "access/client/servers.h"
#include "access/client/throttle.h"
#include "access/client/volume.h"
#include "access/client/withdrawal.h"
#include "cluster/map/striping.h"
#include "cluster/wire/direct_messages.h"

namespace sp::client {

class VolumeImpl final : public Volume, public std::enable_shared_from_this<VolumeImpl> {
 public:
  VolumeImpl(io::Host& host, const member::View& member, std::shared_ptr<Servers> servers,
             const VolumeOptions& options, ClientId client);

  uint64_t size_bytes() const override;
  bool read_only() const override { return options_.read_only; }
  // volume_limits.cc. The owner keeps the limits (volume_handle.h).
  std::pair<map::Rates, map::Rates> rates() const;  // of the volume, and of its tenant
  bool charge_tenant(const map::Gauges& amounts, Servers::Reply reply);  // false: nobody to ask
  void count_wait(const Throttle::Wait& reason, io::Duration length);
  bool fenced() const { return fenced_; }
  void read(uint64_t offset, MutableBytes into, Done done) override;
  void write(uint64_t offset, Bytes from, Done done) override;
  void write_stored(uint64_t offset, Bytes from, Done done) override;
  void read_buffer(uint64_t offset, size_t size, Buffer& into, Done done) override;
  void write_buffer(uint64_t offset, const Buffer& from, Done done) override;
  bool takes_parts() const override;
  void write_parts(uint64_t offset, Bytes from, const BlockParts& parts, Done done) override;
  void write_zeroes(uint64_t offset, uint64_t size, Done done) override;
  void discard(uint64_t offset, uint64_t size, Done done) override;
  void flush(Done done) override;
  void look_up(uint32_t object, VolumeId since, ObjectBlocks& into, Done done) override;
  void list(uint32_t object, VolumeId since, ObjectList& into, Done done) override;
  void map_changed() override;
  void follow(const member::View& member, std::shared_ptr<Servers> servers,
              const VolumeOptions& options) override;
  void close_meter(const VolumeHandle& handle);
  void set_room_wait(io::Duration wait) override;
  void set_writer(Writer writer) override { options_.writer = writer; }
  void detaching() override { detaching_ = true; }
  VolumeCounters counters() const override;
  std::string waits_for() const override;
  void add_requests(wire::RequestNews& news) const;
  void name_owner(wire::OpenRequest& row) const {
    row.client = client_, row.volume = options_.volume;
  }
  void on_fenced(Callback<void()> fenced) override;
  void give_up() override;
  void open(const VolumeHandle&handle), close(const VolumeHandle&handle);  // no completion then
  void held_since(io::Instant asked) { held_since_ = asked; }              // of the next operation
  uint64_t operations_open() const { return operations_open_; }
  void withdraw(const Abandoned& abandoned);
  void end_as_withdrawn(Done done);  // of an operation that has not come here

 private:
  enum class Kind : uint8_t { read, write, write_stored, discard, look_up };
  static bool changes(Kind kind) { return kind != Kind::read && kind != Kind::look_up; }
  static constexpr const char* kind_names[] = {"read", "write", "write", "discard", "look-up"};
  enum class PieceState : uint8_t { held, waiting, resting, sent, roomless };
  struct Operation {
    Kind kind = Kind::read;
    uint64_t offset = 0;
    MutableBytes into;
    Bytes from;
    Done done;
    Buffer* into_buffer = nullptr;   // a piece that is all of the operation is not copied there,
    Buffer from_buffer;              // or from there
    VolumeId since = 0;              // look_up
    ObjectBlocks* blocks = nullptr;  // one of them
    ObjectList* objects = nullptr;
    size_t pieces_open = 0;
    std::optional<Error> error;
    uint64_t size = 0;
    io::Instant asked, begun;           // before and after its wait for a limit
    const BlockParts* parts = nullptr;  // of write_parts
    bool was_sent = false;              // a server may know of some piece
  };
  struct DirectTry {  // the first try of a write, sent to all copies at once
    SetId set;
    uint32_t epoch = 0;
    Version early;
    uint8_t copies_open = 0;     // that have not confirmed it, without the primary
    bool is_ordered = false;     // the primary has it
    bool has_failed = false;     // a copy has refused it, or does not answer
    bool was_overtaken = false;  // its order has reached a copy before its content
    bool is_late = false;        // it was ordered when look_at_direct() ran last
  };
  struct LocalTry {                      // the first try of a read that the own node could answer
    std::shared_ptr<ReadChoice> choice;  // null: there was none
    ReadChoice::Sample sample;
    bool is_open = false;  // the copy was asked, and the primary was not
  };
  struct Piece {
    std::shared_ptr<Operation> operation;
    uint64_t id = 0;
    ObjectId object;
    uint16_t first_block = 0, block_count = 0;
    size_t at = 0;        // bytes into the operation
    uint64_t number = 0;  // of a write that servers may know of
    bool discards = false;
    bool may_be_absent = false;  // it discards a whole object, and that was not asked yet
    Buffer data;
    std::vector<uint64_t> crcs;
    bool checksum_failed = false;
    PieceState state = PieceState::waiting;
    uint32_t attempts = 0;
    bool crowded = false;     // it rests because it was not the oldest one of its set
    bool lacks_room = false;  // some disk had none for it, when it was sent last or before
    io::Instant room_since;   // then: since when
    std::string refusal;      // why it rests: the last answer, or why there was none
    io::Instant due;          // while resting
    io::Instant since;
    std::optional<DirectTry> direct;
    bool was_direct = false;
    LocalTry local;
    bool has_own_primary = false;  // when it was sent last
    bool is_abandoned = false;
    OpenWrites::Range range() const { return {object.index, first_block, block_count}; }
  };
  // What each request asks of the volume's row: the map finds that in a tree.
  struct VolumeRow {
    uint64_t map_index = ~uint64_t{0};  // as of that map
    bool exists = false;                // if not, the rest is as it was
    uint64_t size_bytes = 0;            // of whole blocks
    map::Striping striping;
  };
  struct Route {
    SetId set;
    uint32_t epoch = 0;
    const map::Service* server = nullptr;
    DiskId disk = 0;  // that leads the set
    const map::DiskSet* row = nullptr;
  };

  const VolumeRow& volume() const;
  void start(Operation&& asked, uint64_t size);
  std::optional<Error> refusal(Kind kind, uint64_t offset, uint64_t size) const;
  void end_later(const std::shared_ptr<Operation>& operation);  // nothing is to be asked for it
  void end(Operation&operation), enqueue(Piece&piece);
  bool has_waiting() const { return !waiting_.empty() || !again_.empty(); }
  void stop_waiting(uint64_t id);
  void start_waiting();
  void leave_queue(const Piece& piece);
  void forget_number(uint64_t number);
  bool route(const Piece& piece, Route& route) const;
  void send(Piece& piece);
  uint64_t oldest_open_of(const Piece& piece, SetId set) const;
  Piece* oldest_of(SetId set);
  wire::Message make_request(Piece& piece, const Route& route);
  wire::WriteRequest make_write(Piece& piece, const Route& route);
  wire::Message make_question(const Piece& piece, const Route& route) const;
  void ask(uint32_t object, Operation question);
  void take_answer(Piece& piece, const wire::Message& message);
  void rest(Piece& piece, bool soon, std::string why);
  // volume_absent.cc
  void ask_absent(const Piece& piece, const Route& to);
  void send_absent_questions();
  void take_absent(const std::vector<uint64_t>& ids, const Result<wire::Message>& message);
  // volume_direct.cc
  bool send_direct(Piece& piece, const Route& to);  // false: it is an ordinary write
  bool gains_from_direct(const Piece& piece, const Route& to, HeldGrant& grant);
  void note_write_ended(const Piece& piece, bool has_failed);
  wire::Message read_at_primary(const Piece& piece, const wire::ReadRequest& read);
  void ask_for_grant(Piece& piece, const Route& to);
  void primary_replied(uint64_t id, Result<wire::Message> message);
  void copy_replied(uint64_t id, const Result<wire::Message>& message);
  void settle_direct(Piece& piece);
  void look_at_direct();
  HeldGrant* grant_at(SetId set, uint32_t epoch);  // null: that epoch is over
  // volume_local.cc
  bool is_own(ServiceId server) const { return server.node == servers_->self().service.node; }
  bool is_far(ServiceId server) const;  // this client is in a room, and the server is not in it
  DiskId local_copy(const map::DiskSet& row) const;
  bool send_local(Piece& piece, const Route& to);  // false: the read goes to the primary
  void ask_for_permits(const Route& to);
  void take_permits(const wire::Message& message);
  void local_replied(uint64_t id, uint32_t round, const Result<wire::Message>& message);
  void finish_read(Piece& piece, bool is_local);
  void watch_local();
  void look_at_local(bool is_hasty);
  void end_local_reads();
  // volume_room.cc
  void wait_for_room(Piece& piece, const std::string& why);
  void found_room(), try_roomless();
  void say_room(const std::string& why);
  void number_anew(Piece& piece);
  // volume_invariants.cc
  void check_counts() const;  // in constant time
  void check_invariants() const;
  void check_states() const;
  void check_writes() const;
  bool is_open_number(uint64_t number) const;
  // withdrawal.cc
  void withdraw_soon(uint64_t id);

  bool let_oldest_go(Piece& piece);
  void hurry_oldest(uint32_t object);
  // What becomes of a request, as a debug line.
  void trace(const Piece& piece, std::string_view event, std::string_view text);
  void wake();
  void arm();
  void replied(uint64_t id, Result<wire::Message> message);
  void outcome(Piece& piece, wire::DataStatus status, const std::optional<map::DiskSet>& current,
               const std::string& text);
  void write_garbled(Piece& piece, const std::string& why);
  bool is_beyond_end(const Piece& piece) const;
  bool take_read(Piece& piece, const wire::ReadReply& reply, const Buffer& data);
  void finish(Piece& piece, std::optional<Error> error);
  void follow_moves();
  void number_all_again();
  // Null if the volume is closed, or has followed another owner since.
  static std::shared_ptr<VolumeImpl> still_at(const std::weak_ptr<VolumeImpl>& weak,
                                              uint32_t owners);
  void check_attachment();
  void fence(const std::string& why);
  std::string wait_text(const Piece& piece) const;
  static std::string state_text(const Piece& piece);

  io::Host& host_;
  const member::View* member_;
  uint32_t owners_ = 0;  // counts the calls of follow(); replies of an earlier owner are dropped
  std::shared_ptr<Servers> servers_;
  VolumeOptions options_;
  ClientId client_;
  bool closed_ = false, fenced_ = false;
  std::string fenced_why_;
  mutable VolumeRow volume_;
  Callback<void()> on_fenced_;
  std::map<uint64_t, Piece> pieces_;  // by id: in order of arrival
  io::Instant oldest_since_;          // the first of them is the first
  // Free to go: not sent yet, and to be sent again. They take turns, so that neither waits for all
  // of the others.
  std::deque<uint64_t> waiting_, again_;
  bool turn_of_again_ = false;
  OpenWrites open_writes_;
  RoomQueue room_;
  bool room_said_ = false;
  io::Instant room_say_next_;
  size_t started_ = 0;    // resting or sent
  bool crowded_ = false;  // some piece may be
  uint64_t last_id_ = 0;
  uint64_t next_number_;
  uint64_t oldest_open_;
  std::map<uint64_t, uint64_t> renumbered_;  // numbers that were given anew, and their pieces
  std::deque<bool> answered_;                // of numbers from oldest_open_ on
  VolumeId root_ = 0;  // of the volume, which changes when it moves; 0: not known yet
  mutable std::map<SetId, map::DiskSet>
      newer_rows_;  // learnt from refusals, until the map has them
  io::Timer timer_;
  std::map<ServiceId, std::vector<uint64_t>> absent_questions_;  // pieces, until the turn ends
  std::map<SetId, HeldGrant> grants_;
  DirectGain direct_gain_;
  io::Timer direct_timer_{host_.reactor};
  Permits permits_;
  uint64_t first_operation_ = 0;  // no write from this number on was given up
  std::map<uint64_t, std::shared_ptr<ReadChoice>> overdue_reads_;  // at copies, by piece
  io::Timer local_timer_{host_.reactor};
  bool detaching_ = false;
  VolumeCounters counters_;
  Meter* meter_ = nullptr;  // while it is open
  io::Instant held_since_ = io::Instant::never();
  uint64_t operations_open_ = 0;
};

}  // namespace sp::client
