#include "storage/serve/columns.h"

#include <algorithm>

#include "platform/base/planted.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"

namespace sp::serve {

namespace {

using wire::ColumnStatus;

// Of the damaged blocks that one fetch meets: each costs k requests.
constexpr uint32_t mends_per_fetch_max = 16;
// A column remembers no drop: no other copy has to hear of it, and the store would take a stripe
// that comes again for an older one, and leave it out in silence.
constexpr Version all_drops = Version::from_packed(UINT64_MAX);

bool are_block_numbers(const std::vector<uint16_t>& blocks) {
  return std::adjacent_find(blocks.begin(), blocks.end(), std::greater_equal()) == blocks.end() &&
         (blocks.empty() || blocks.back() < limits::blocks_per_object);
}

wire::PutColumnReply put_refused(ColumnStatus status, DiskId disk, const std::string& why) {
  return {status, "disk " + std::to_string(disk) + " " + why};
}

}  // namespace

// Runs of blocks side by side; the blocks of a damaged run one by one.
struct Columns::Fetch : std::enable_shared_from_this<Fetch> {
  Context& context;
  std::shared_ptr<LocalDisk> disk;
  SetId set;
  ObjectId object;
  Version number;
  std::vector<uint16_t> blocks;
  Exchange::Answer<wire::FetchColumn> answer;
  wire::FetchColumnReply reply{ColumnStatus::ok, {}, {}};
  Buffer data;
  uint32_t reads_open = 0, mends = 0;

  explicit Fetch(Context& context_) : context(context_) {}

  void list() {
    disk->store->object_state(object,
                              [self = shared_from_this()](const Result<store::ObjectState>& state) {
                                if (!state.ok()) return self->answer({}, {});
                                for (const store::BlockState& block : state->blocks) {
                                  if (block.version != self->number) continue;
                                  self->reply.good.set(block.block);
                                  self->reply.crcs.push_back(block.crc);
                                }
                                if (self->reply.good.none())
                                  self->reply.status = ColumnStatus::absent;
                                self->answer(self->reply, {});
                              });
  }

  void start() {
    data = Buffer::allocate(blocks.size() * limits::block_bytes);
    reply.crcs.resize(blocks.size());
    for (size_t first = 0, end = 1; first < blocks.size(); first = end++) {
      while (end < blocks.size() && blocks[end] == blocks[end - 1] + 1) ++end;
      read(first, end - first);
    }
  }

  MutableBytes slice(size_t first, size_t count) const {
    return data.mutable_bytes().subspan(first * limits::block_bytes, count * limits::block_bytes);
  }

  void read(size_t first, size_t count) {
    ++reads_open;
    disk->store->read(object, blocks[first], static_cast<uint16_t>(count), slice(first, count),
                      [self = shared_from_this(), first,
                       count](const Result<std::vector<store::BlockRead>>& got) {
                        self->was_read(first, count, got);
                        if (--self->reads_open > 0) return;
                        if (self->reply.status != ColumnStatus::ok) return self->answer({}, {});
                        self->answer(self->reply, self->data);
                      });
  }

  void was_read(size_t first, size_t count, const Result<std::vector<store::BlockRead>>& got) {
    if (got.ok()) {
      for (size_t i = 0; i < count; ++i) {
        reply.good[blocks[first + i]] = (*got)[i].version == number;
        reply.crcs[first + i] = (*got)[i].crc;
      }
    } else if (got.error().code() != Code::damaged || disk->store->failure()) {
      reply.status = ColumnStatus::away;
    } else if (count > 1) {
      for (size_t i = 0; i < count; ++i) read(first + i, 1);
    } else {
      std::ranges::fill(slice(first, 1), std::byte{});
      if (mends++ < mends_per_fetch_max) mend_block(context, *disk, set, object, blocks[first]);
    }
  }
};

struct Columns::Put {
  std::shared_ptr<LocalDisk> disk;
  Shelf shelf;
  map::Column column;
  ObjectId object;
  Piece piece;
  Stored done;
};

Columns::Columns(Context& context) : context_(context) {
  on_touch = on_change = on_doubt = on_scrubbed = [](DiskId, map::Column, const stripe::Stripe&) {};
  on_lost = [](const Seat&, const stripe::Stripe&, const auto& then) { then(true); };
  context.exchange.serve<wire::PutColumn>([this](const wire::PutColumn& request, Buffer data,
                                                 const Exchange::Answer<wire::PutColumn>& answer) {
    answer_put(request, std::move(data),
               [answer](const wire::PutColumnReply& reply) { answer(reply, {}); });
  });
  context.exchange.serve<wire::FetchColumn>([this](const wire::FetchColumn& request, const Buffer&,
                                                   Exchange::Answer<wire::FetchColumn> answer) {
    answer_fetch(request, std::move(answer));
  });
}

Columns::Shelf Columns::shelf_of(const Seat& seat, const stripe::Stripe& stripe) {
  return {seat.disk.id, seat.set(), stripe.unit, stripe.shelf};
}

// Nothing, too: no such thing can be on that column.
std::optional<Seat> Columns::asked_seat(const wire::ColumnObject& what) {
  const auto seat = seat_of(context_, what.disk, what.column);
  if (!seat || !seat->serves() || seat->disk.uuid != what.uuid) return std::nullopt;
  const stripe::Unit unit = what.stripe.unit;
  const SetId band = what.column.band;
  const auto group = context_.map().groups.find(band.group);
  if (group == context_.map().groups.end() || unit.layer == 0 || unit.layer >= map::hole_bit ||
      unit.index >= stripe::places / seat->k() || what.stripe.number.is_zero() ||
      (what.head && what.column.position < seat->k()) ||
      stripe::band_of(band.group, unit, seat->k(), group->second.set_count) != band)
    return std::nullopt;
  return seat;
}

bool Columns::is_dropping(const Seat& seat, const stripe::Stripe& stripe) const {
  const auto use = uses_.find(shelf_of(seat, stripe));
  return use != uses_.end() && use->second.drops && !SP_PLANTED_BUG(column_serves_while_dropping);
}

void Columns::answer_fetch(const wire::FetchColumn& request,
                           Exchange::Answer<wire::FetchColumn> answer) {
  const wire::ColumnObject& what = request.what;
  const auto seat = asked_seat(what);
  if (!seat || !are_block_numbers(request.blocks) || removing_.contains({what.disk, seat->set()}))
    return answer({}, {});
  const ObjectId object = seat->object(what.stripe, what.head);
  if (is_dropping(*seat, what.stripe) || !seat->is_open() ||
      seat->disk.store->changed(object) != what.stripe.number)
    return answer({ColumnStatus::absent, {}, {}}, {});
  on_touch(what.disk, what.column, what.stripe);
  const auto fetch = std::make_shared<Fetch>(context_);
  fetch->disk = seat->disk.shared_from_this();
  fetch->set = seat->set();
  fetch->object = object;
  fetch->number = what.stripe.number;
  fetch->blocks = request.blocks;
  fetch->answer = std::move(answer);
  if (request.blocks.empty()) return fetch->list();
  fetch->start();
}

void Columns::answer_put(const wire::PutColumn& request, Buffer data, const Stored& done) {
  const wire::ColumnObject& what = request.what;
  const auto refuse = [&](const char* why) {
    done(put_refused(ColumnStatus::away, what.disk, why));
  };
  const auto seat = asked_seat(what);
  if (!seat || seat->band.revision != request.revision)
    return refuse("is not that column by the map of its server");
  const Version number = what.stripe.number;
  const map::DiskSet* const coder = context_.row(stripe::coder_of(what.column.band.group, number));
  if (coder == nullptr || coder->epoch != number.epoch())
    return refuse("knows another epoch of the coder's set");
  if (request.blocks.empty() || !are_block_numbers(request.blocks) ||
      request.crcs.size() != request.blocks.size() ||
      data.size() != request.blocks.size() * limits::block_bytes)
    return refuse("was given blocks, checksums and data that do not fit together");
  put(*seat, {what.stripe, what.head, request.blocks, request.crcs, std::move(data)}, done);
}

void Columns::put(const Seat& seat, Piece piece, Stored done) {
  wire::PutColumnReply reply = admit(seat, piece.stripe);
  if (reply.status == ColumnStatus::ok) return store(seat, std::move(piece), std::move(done));
  if (reply.status == ColumnStatus::occupied) on_doubt(seat.disk.id, seat.column, piece.stripe);
  later([done = std::move(done), reply = std::move(reply)] { done(reply); });
}

wire::PutColumnReply Columns::admit(const Seat& seat, const stripe::Stripe& stripe) {
  const DiskId id = seat.disk.id;
  if (context_.map().is_deleted(stripe.unit.layer))
    return put_refused(ColumnStatus::away, id, "knows that the layer is deleted");
  if (!open(seat)) return put_refused(ColumnStatus::away, id, "is being cleared of old columns");
  if (is_dropping(seat, stripe))
    return put_refused(ColumnStatus::occupied, id, "is dropping what is on that shelf");
  seat.disk.store->forget_tombstones(seat.set(), all_drops);
  const auto holds_another = [&](bool head) {
    const Version there = seat.disk.store->changed(seat.object(stripe, head));
    return !there.is_zero() && there != stripe.number;
  };
  const auto use = uses_.find(shelf_of(seat, stripe));
  const bool occupied = (use != uses_.end() && use->second.number != stripe.number) ||
                        holds_another(false) ||
                        (seat.column.position >= seat.k() && holds_another(true));
  if (occupied && !SP_PLANTED_BUG(column_replaces_stripe))
    return put_refused(ColumnStatus::occupied, id, "has another stripe on that shelf");
  return {ColumnStatus::ok, {}};
}

void Columns::store(const Seat& seat, Piece piece, Stored done) {
  store::ObjectState state{
      seat.object(piece.stripe, piece.head), seat.set(), piece.stripe.number, {}};
  // What is not listed would be removed: the pieces before this one.
  for (uint16_t block = 0; block < limits::blocks_per_object; ++block)
    state.blocks.push_back({block, state.changed, 0});
  for (size_t i = 0; i < piece.blocks.size(); ++i)
    state.blocks[piece.blocks[i]].crc = piece.crcs[i];
  const auto put =
      std::make_shared<Put>(Put{seat.disk.shared_from_this(), shelf_of(seat, piece.stripe),
                                seat.column, state.object, std::move(piece), std::move(done)});
  Use& use = uses_[put->shelf];
  use.number = state.changed;
  ++use.calls;
  on_touch(seat.disk.id, seat.column, put->piece.stripe);
  const std::span<const uint16_t> given = put->piece.blocks, none;
  const bool lost = put->piece.lost;
  seat.disk.store->apply_recovered(
      state, lost ? none : given, lost ? given : none, std::move(put->piece.data),
      [this, put](const Status& status) {
        put->disk->store->forget_tombstones(put->shelf.set, all_drops);
        if (!status.ok()) return stored(*put, status.error());
        put->disk->store->object_state(
            put->object, [this, put](const Result<store::ObjectState>& now) { stored(*put, now); });
      });
}

// A store keeps what it has in that version, and says nothing: that may be other content.
void Columns::stored(const Put& put, const Result<store::ObjectState>& state) {
  const DiskId id = put.shelf.disk;
  const Piece& piece = put.piece;
  release(put.shelf);
  on_touch(id, put.column, piece.stripe);
  on_change(id, put.column, piece.stripe);
  if (!state.ok()) {
    if (state.error().code() == Code::no_space)
      return put.done(
          put_refused(ColumnStatus::no_space, id,
                      "is too full for a column: delete volumes or snapshots, or add disks"));
    return put.done(
        put_refused(ColumnStatus::away, id, "does not take it: " + state.error().message()));
  }
  size_t kept = 0;
  for (const store::BlockState& block : state->blocks)
    if (kept < piece.blocks.size() && block.block == piece.blocks[kept] &&
        block.version == piece.stripe.number && block.crc == piece.crcs[kept])
      ++kept;
  const auto seat = seat_of(context_, id, put.column);
  if (!seat || !seat->is_open() || removing_.contains({id, put.shelf.set}))
    return put.done(put_refused(ColumnStatus::away, id, "is not that column any more"));
  if (kept < piece.blocks.size())
    return put.done(put_refused(ColumnStatus::occupied, id, "has other blocks under that number"));
  put.done({ColumnStatus::ok, {}});
}

void Columns::drop(const Seat& seat, const stripe::Stripe& stripe,
                   std::function<void(Status)> done) {
  const Shelf shelf = shelf_of(seat, stripe);
  if (uses_.contains(shelf) || !seat.is_open() || removing_.contains({shelf.disk, shelf.set}))
    return later([done = std::move(done)] { done(Error(Code::transient, "the shelf is in use")); });
  const uint32_t objects = seat.column.position < seat.k() ? 1 : 2;
  uses_[shelf] = {stripe.number, objects, true};
  const auto dropped = std::make_shared<std::function<void(Status)>>(
      [this, keep = seat.disk.shared_from_this(), shelf, column = seat.column, stripe,
       left = objects, done = std::move(done)](Status status) mutable {
        keep->store->forget_tombstones(shelf.set, all_drops);
        release(shelf);
        if (--left > 0) return;
        on_change(shelf.disk, column, stripe);
        done(std::move(status));
      });
  seat.disk.store->forget_tombstones(seat.set(), all_drops);
  for (uint32_t nth = 0; nth < objects; ++nth) {
    const ObjectId object = seat.object(stripe, nth == 1);
    if (seat.disk.store->changed(object) != stripe.number)
      later([dropped] { (*dropped)({}); });
    else
      seat.disk.store->apply_recovered({object, seat.set(), stripe.number, {}}, {}, {}, {},
                                       [dropped](Status status) { (*dropped)(std::move(status)); });
  }
}

void Columns::release(const Shelf& shelf) {
  const auto use = uses_.find(shelf);
  if (--use->second.calls == 0) uses_.erase(use);
}

// What is given to the store from here on finds the record. Columns of another scheme have the same
// ids of objects, in other sets.
bool Columns::open(const Seat& seat) {
  LocalDisk& disk = seat.disk;
  const SetOnDisk place{disk.id, seat.set()};
  if (removing_.contains(place)) return false;
  const store::SetRecord record{seat.set(), seat.k(), !seat.serves(),
                                Version::from_packed(seat.coding.made)};
  const auto is_earlier = [&](const store::SetRecord& other) {
    return other.set.group == record.set.group && map::is_column(other.set) &&
           (other.epoch != record.epoch || other.complete_to != record.complete_to) &&
           !SP_PLANTED_BUG(column_of_earlier_life);
  };
  const auto given = opening_.find(place);
  const auto newest = given != opening_.end() ? given->second : disk.store->set_record(seat.set());
  if (newest && !is_earlier(*newest)) {
    if (newest->recovering == record.recovering) return true;
  } else {
    for (const auto& [where, other] : opening_)
      if (where.first == disk.id && is_earlier(other)) return false;
    if (std::ranges::any_of(disk.store->sets(), is_earlier)) {
      sweep(disk);
      return false;
    }
  }
  opening_[place] = record;
  disk.store->put_set(record, [this, keep = disk.shared_from_this(), record](const Status&) {
    const auto open = opening_.find({keep->id, record.set});
    if (open != opening_.end() && open->second.recovering == record.recovering)
      opening_.erase(open);
  });
  return true;
}

// A map that knows this process is no older than any by which a column came to the disk.
void Columns::sweep(LocalDisk& disk) {
  if (!context_.holds(disk.id) || disk.store->failure()) return;
  if (disk.keeper && disk.keeper->holds_back_sets()) return;
  for (const store::SetRecord& record : disk.store->sets())
    if (map::is_column(record.set) && !seat_of(context_, disk, record.set))
      remove(disk, record.set);
}

void Columns::remove(LocalDisk& disk, SetId set) {
  if (!removing_.emplace(disk.id, set).second) return;
  context_.host.log.info(
      "column is removed from a disk",
      {{"disk", disk.id}, {"group", set.group}, {"column", set.index - map::column_bit}});
  disk.store->remove_set(set, [this, keep = disk.shared_from_this(), set](const Status&) {
    removing_.erase({keep->id, set});
  });
}

std::string Columns::open_work() const {
  if (uses_.empty() && opening_.empty() && removing_.empty()) return {};
  return std::to_string(uses_.size()) + " shelves in use, " +
         std::to_string(opening_.size() + removing_.size()) + " columns opened or removed";
}

void Columns::later(std::function<void()> work) {
  context_.host.reactor.post([weak = std::weak_ptr<char>(alive_), work = std::move(work)] {
    if (weak.lock()) work();
  });
}

}  // namespace sp::serve
