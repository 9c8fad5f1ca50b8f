// The middle step of a Joiner: the objects are listed, compared with the copy, read and sent.
#include <algorithm>

#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/copies.h"
#include "storage/serve/inspect.h"
#include "storage/serve/records.h"
#include "storage/serve/repair.h"
#include "storage/serve/trace.h"
#include "storage/upkeep/joiner.h"

namespace sp::upkeep {

namespace {
// Of one message: clients wait while it is read, sent and written, in one piece each time. With
// 128 blocks the p99 of reads beside a recovery was half as much again (tests/bench/failure.sh); a
// disk that seeks needs long pieces all the same.
constexpr size_t solid_state_blocks = 32;
constexpr size_t chunk_runs_max = 32;  // they are read at once, and each may be a seek
constexpr io::Duration interrupted_below =
    std::chrono::milliseconds(400);  // buggify; well within what liveness allows
// Copies that do not answer may hold a block that is damaged here: so long they are waited for.
constexpr io::Duration absent_waited_below = std::chrono::milliseconds(800);
constexpr io::Duration freeing_pause = std::chrono::seconds(20);
}  // namespace

// One object on its way.
struct Joiner::Parcel {
  store::ObjectState state;
  std::vector<uint16_t> wanted;  // indices into state.blocks
  size_t given = 0;              // so many of these are in chunks
  size_t chunks_open = 0;
};

// Part of it: at most Tuning::recovery_blocks carried blocks.
struct Joiner::Chunk {
  // Neighbouring blocks, which one call reads.
  struct Run {
    size_t at = 0, count = 0;            // in this chunk
    std::shared_ptr<LostBlocks> lost{};  // no copy has their content
    std::vector<store::BlockRead> read{};
  };
  std::shared_ptr<Parcel> parcel;
  size_t first = 0;  // in wanted
  size_t count = 0;
  std::vector<Run> runs;
  size_t runs_open = 0;
  std::vector<store::BlockState> carried, lost;
  Buffer data;  // content of carried, in order
  std::shared_ptr<RebuildPace::Turn> turn;

  const store::BlockState& block(size_t at) const {
    return parcel->state.blocks[parcel->wanted[first + at]];
  }
};

void Joiner::send_more() {
  if (source_failed()) return;
  const uint32_t round = round_;
  const Tuning& tuning = primary_.context().tuning;
  while (step_ == Step::sending && round == round_ &&
         objects_in_flight_ < tuning.recovery_objects) {
    if (object_next_ == objects_.size()) {
      if (scanned_ && objects_in_flight_ == 0) return all_sent();
      if (scanned_ || is_listing_) return;
      list_objects();
      continue;
    }
    ++objects_in_flight_;
    start_object(objects_[object_next_++]);
  }
}

ObjectBatch Joiner::own_batch(bool is_short) const {
  const uint32_t tuned = primary_.context().tuning.recovery_batch_objects;
  const size_t most = is_short ? std::min(tuned, wire::inspected_objects_max) : tuned;
  auto objects = primary_.disk().store->changed_objects(primary_.set(), after_, cursor_, most);
  const bool is_last = objects.size() < most;
  return {std::move(objects), is_last};
}

void Joiner::list_objects() {
  if (!compares_all_) return take_batch(own_batch(false));
  is_listing_ = true;
  inspect(primary_.context(), disk_, primary_.set(), wire::Inspection::objects, cursor_,
          [weak = primary_.weak(), disk = disk_,
           round = round_](const Result<wire::InspectCopyReply>& reply) {
            SP_JOINER_OR_RETURN(joiner);
            if (!reply.ok()) return joiner->fail(reply.error().message());
            joiner->is_listing_ = false;
            joiner->take_batch(
                merged(joiner->own_batch(reply->objects.size() == wire::inspected_objects_max),
                       reply->objects));
            joiner->send_more();
          });
}

void Joiner::take_batch(ObjectBatch batch) {
  objects_ = std::move(batch.objects);
  object_next_ = 0;
  objects_all_ += objects_.size();
  scanned_ = batch.is_last;
  if (!objects_.empty()) cursor_ = objects_.back();
  if (is_freeing_) return;
  std::vector<std::pair<uint32_t, ObjectId>> by_slot;
  by_slot.reserve(objects_.size());
  for (const ObjectId object : objects_)
    by_slot.emplace_back(primary_.disk().store->first_slot(object), object);
  std::ranges::sort(by_slot);
  for (size_t i = 0; i < objects_.size(); ++i) objects_[i] = by_slot[i].second;
}

void Joiner::all_sent() {
  if (!is_freeing_) return follows_ ? finish() : drain();
  frees_next_ = primary_.context().now() + freeing_pause;
  fail("the disk was full, and has removed the blocks that were discarded meanwhile");
}

void Joiner::start_object(ObjectId object) {
  if (cleared_ || SP_PLANTED_BUG(serve_rebuild_starts_over)) return compare_object(object, {});
  inspect(primary_.context(), disk_, primary_.set(), wire::Inspection::blocks, object,
          [weak = primary_.weak(), disk = disk_, round = round_,
           object](Result<wire::InspectCopyReply> reply) {
            SP_JOINER_OR_RETURN(joiner);
            if (!reply.ok()) return joiner->fail(reply.error().message());
            joiner->moved_ = joiner->primary_.context().now();
            joiner->compare_object(object, std::move(reply).value());
          });
}

void Joiner::compare_object(ObjectId object, wire::InspectCopyReply copy) {
  primary_.disk().store->object_state(
      object, [weak = primary_.weak(), disk = disk_, round = round_, object,
               copy = std::make_shared<wire::InspectCopyReply>(std::move(copy))](
                  Result<store::ObjectState> state) {
        SP_JOINER_OR_RETURN(joiner);
        if (joiner->source_failed()) return;
        if (!state.ok()) return joiner->fail(state.error().message());
        const auto parcel = std::make_shared<Parcel>();
        parcel->state = std::move(state).value();
        parcel->state.object = object;
        joiner->send_object(parcel, *copy);
      });
}

void Joiner::send_object(const std::shared_ptr<Parcel>& parcel,
                         const wire::InspectCopyReply& copy) {
  store::ObjectState& own = parcel->state;
  const ObjectDifference difference = difference_of(own, copy.blocks);
  for (size_t i = 0; i < own.blocks.size() && !is_freeing_; ++i) {
    if (own.blocks[i].version <= after_ || (follows_ && own.blocks[i].version > round_to_))
      continue;
    if (difference.equal[own.blocks[i].block])
      SP_PROBE(serve_rebuild_skips_blocks);
    else
      parcel->wanted.push_back(static_cast<uint16_t>(i));
  }
  if (compares_all_) {
    // The copy removes a deleted layer by itself.
    const bool has_surplus =
        !difference.surplus.is_zero() && !primary_.context().map().is_deleted(own.object.volume);
    must_clear_ = difference.has_diverged || (has_surplus && copy.has_many_tombstones);
    if (must_clear_) return fail("the copy differs too much, and has to be cleared");
    if (parcel->wanted.empty() && !has_surplus) return object_done();
    // The copy keeps blocks that are newer than this, and we have forgotten their discards.
    own.changed = std::max(own.changed, difference.surplus);
  }
  if (parcel->wanted.empty() && SP_PLANTED_BUG(serve_recovers_content_only)) {
    --objects_in_flight_;
    return send_more();
  }
  // A hard disk reads all of the object in one pass.
  const uint32_t round = round_;
  std::vector<std::shared_ptr<Chunk>> chunks = {next_chunk(parcel)};
  while (seeks() && parcel->given < parcel->wanted.size()) chunks.push_back(next_chunk(parcel));
  for (auto& chunk : chunks)
    if (round == round_) start_chunk(std::move(chunk));
}

bool Joiner::seeks() const {
  const auto& disks = primary_.context().map().disks;
  return std::ranges::any_of(std::array{primary_.disk().id, disk_}, [&disks](DiskId id) {
    const auto disk = disks.find(id);
    return disk != disks.end() && !disk->second.solid_state;
  });
}

std::shared_ptr<Joiner::Chunk> Joiner::next_chunk(const std::shared_ptr<Parcel>& parcel) const {
  auto chunk = std::make_shared<Chunk>();
  chunk->parcel = parcel;
  chunk->first = parcel->given;
  const size_t tuned = primary_.context().tuning.recovery_blocks;
  const size_t most =
      std::min({parcel->wanted.size() - chunk->first, tuned, seeks() ? tuned : solid_state_blocks});
  for (size_t& at = chunk->count; at < most; at++) {
    const bool follows = at > 0 && chunk->block(at).block == chunk->block(at - 1).block + 1;
    if (!follows && chunk->runs.size() == chunk_runs_max) break;
    if (!follows) chunk->runs.push_back({.at = at});
    chunk->runs.back().count++;
  }
  parcel->given += chunk->count;
  parcel->chunks_open++;
  return chunk;
}

void Joiner::start_chunk(std::shared_ptr<Chunk> chunk) {
  if (chunk->count == 0) return send_read(std::move(chunk));
  if (is_move() && !pace().may_send(chunk->count * limits::block_bytes)) {
    SP_PROBE(serve_move_waits_for_rate);
    return parked_.push_back(std::move(chunk));
  }
  if (!seeks()) return read_chunk(chunk);
  ++turns_awaited_;
  const auto start = [weak = primary_.weak(), disk = disk_, round = round_,
                      chunk](std::shared_ptr<RebuildPace::Turn> turn) {
    SP_JOINER_OR_RETURN(joiner);
    --joiner->turns_awaited_;
    chunk->turn = std::move(turn);
    joiner->read_chunk(chunk);
  };
  disk_pace().ask(static_cast<uint32_t>(chunk->count), is_urgent(), start);
}

// All runs at once, so that the store can join those that lie together.
void Joiner::read_chunk(const std::shared_ptr<Chunk>& chunk) {
  const uint32_t round = round_;
  chunk->data = Buffer::allocate(chunk->count * limits::block_bytes);
  chunk->runs_open = chunk->runs.size();
  primary_.tell_decided();  // so that the others can show the same versions
  for (Chunk::Run& run : chunk->runs) {
    if (round != round_) return;
    run.lost = std::make_shared<LostBlocks>();
    run.lost->wait_for_absent = pause_ < absent_waited_below;
    auto done = [weak = primary_.weak(), disk = disk_, round, chunk = chunk,
                 &run](Result<std::vector<store::BlockRead>> read) {
      SP_JOINER_OR_RETURN(joiner);
      if (!read.ok()) return joiner->fail(read.error().message());
      run.read = std::move(read).value();
      if (--chunk->runs_open == 0) joiner->send_read(chunk);
    };
    careful_read(primary_.context(), primary_.disk(), primary_.set(), chunk->parcel->state.object,
                 chunk->block(run.at).block, static_cast<uint16_t>(run.count),
                 chunk->data.mutable_bytes().subspan(run.at * limits::block_bytes,
                                                     run.count * limits::block_bytes),
                 false, run.lost, std::move(done));
  }
}

// The data is packed, so a block that is gone meanwhile leaves no gap.
void Joiner::send_read(std::shared_ptr<Chunk> chunk) {
  if (chunk->turn) chunk->turn->note_read();
  for (const Chunk::Run& run : chunk->runs) {
    for (size_t i = 0; i < run.count; ++i) {
      const store::BlockState& listed = chunk->block(run.at + i);
      const store::BlockRead& block = run.read[i];
      if (block.version < listed.version)
        continue;  // discarded meanwhile: the copy hears of that by itself
      if (block.version > listed.version) SP_PROBE(serve_recovered_block_written_meanwhile);
      if (std::ranges::binary_search(run.lost->blocks, listed.block)) {
        chunk->lost.push_back({listed.block, block.version, block.crc});
        continue;
      }
      if (chunk->carried.size() != run.at + i)
        std::copy_n(chunk->data.data() + (run.at + i) * limits::block_bytes, limits::block_bytes,
                    chunk->data.data() + chunk->carried.size() * limits::block_bytes);
      chunk->carried.push_back({listed.block, block.version, block.crc});
    }
  }
  io::Host& host = primary_.context().host;
  const uint32_t draw = SP_BUGGIFY(serve_recovery_pauses, host);
  if (draw == 0) return send_chunk(std::move(chunk));
  host.reactor.later(std::chrono::milliseconds(1 + draw % 50),
                     [weak = primary_.weak(), disk = disk_, round = round_, chunk] {
                       SP_JOINER_OR_RETURN(joiner);
                       joiner->send_chunk(chunk);
                     });
}

// With the state of the object as it is now.
void Joiner::send_chunk(std::shared_ptr<Chunk> chunk) {
  const ObjectId object = chunk->parcel->state.object;
  if (source_failed()) return;
  primary_.disk().store->object_state(object,
                                      [weak = primary_.weak(), disk = disk_, round = round_,
                                       chunk = std::move(chunk)](Result<store::ObjectState> now) {
                                        SP_JOINER_OR_RETURN(joiner);
                                        if (joiner->source_failed()) return;
                                        if (!now.ok()) return joiner->fail(now.error().message());
                                        joiner->send_chunk_as(chunk, *now);
                                      });
}

// The copy removes the blocks that are not listed. A catch-up removes none from an object that a
// later round sends again: the note or the hole that replaces them may be too new for this round.
void Joiner::list_blocks(wire::RecoverObject& request, const store::ObjectState& now) const {
  if (!follows_ || now.changed <= round_to_) {
    request.blocks.reserve(now.blocks.size());
    for (const auto& block : now.blocks)
      request.blocks.push_back({block.block, block.version, block.crc});
    return;
  }
  request.changed = round_to_;
  for (uint16_t block = 0; block < uint16_t{limits::blocks_per_object}; ++block)
    request.blocks.push_back({block, round_to_, 0});
  for (const auto& block : now.blocks)
    if (block.version <= round_to_)
      request.blocks[block.block] = {block.block, block.version, block.crc};
}

void Joiner::send_chunk_as(std::shared_ptr<Chunk> chunk, const store::ObjectState& now) {
  Copy* const copy = primary_.find_copy(disk_);
  if (copy == nullptr && gets_live_writes()) return fail("the copy is gone");
  if (copy != nullptr) primary_.tell_decided(*copy);  // it must have decided whatever it is sent
  // A block that was written or discarded since it was read is named and not carried: that write
  // has been decided after the copy joined, so it has its own way there.
  wire::RecoverObject request;
  request.set = primary_.set();
  request.disk = disk_;
  request.epoch = primary_.epoch();
  request.revision = primary_.row().revision;
  request.blocks_used_max = blocks_used_max();
  request.object = chunk->parcel->state.object;
  request.changed = std::max(now.changed, chunk->parcel->state.changed);
  list_blocks(request, now);
  Buffer data = chunk->data;
  const auto is_current = [this, &now](const store::BlockState& read) {
    const auto listed =
        std::lower_bound(now.blocks.begin(), now.blocks.end(), read.block,
                         [](const auto& state, uint16_t block) { return state.block < block; });
    return listed != now.blocks.end() && listed->block == read.block &&
           listed->version == read.version && (!follows_ || read.version <= round_to_);
  };
  for (size_t i = 0; i < chunk->carried.size(); ++i) {
    const store::BlockState& read = chunk->carried[i];
    if (!is_current(read)) continue;
    const auto from = data.bytes().subspan(i * limits::block_bytes, limits::block_bytes);
    if (request.carried.size() != i)
      std::copy(from.begin(), from.end(),
                data.data() + request.carried.size() * limits::block_bytes);
    request.carried.push_back(read.block);
  }
  const size_t bytes = request.carried.size() * limits::block_bytes;
  if (bytes == 0)
    data = {};
  else if (bytes != data.size())
    data = Buffer::copy_of(data.bytes().first(bytes));
  for (const store::BlockState& block : chunk->lost) {
    if (!is_current(block)) continue;
    primary_.context().host.log.warning(
        "block is sent without content: no copy that could be asked has it intact",
        {{"disk", disk_}, {"block", block_text(request.object, block.block)}});
    request.carried.push_back(static_cast<uint16_t>(block.block | wire::carried_lost));
  }
  bytes_moved_ += bytes;
  trace_recovery(primary_.context().host, request.set, request.object, disk_, request.blocks.size(),
                 request.carried.size());
  primary_.context().counters.bytes_recovered += bytes;
  recover_object(primary_.context(), primary_.context().place(disk_), request, data,
                 [weak = primary_.weak(), disk = disk_, round = round_,
                  chunk](Result<wire::RecoverObjectReply> reply) {
                   SP_JOINER_OR_RETURN(joiner);
                   joiner->chunk_applied(chunk, std::move(reply));
                 });
}

void Joiner::chunk_applied(std::shared_ptr<Chunk> chunk, Result<wire::RecoverObjectReply> reply) {
  if (!reply.ok()) return fail(reply.error().message());
  if (!reply->ok) {
    refused_ = chunk->parcel->state.object;
    return fail(reply->text);
  }
  // Not again and again: a recovery of many small steps would never end.
  if (pause_ < interrupted_below && SP_BUGGIFY(serve_recovery_interrupted, primary_.context().host))
    return fail("interrupted");
  moved_ = primary_.context().now();
  chunk->turn.reset();
  Parcel& parcel = *chunk->parcel;
  parcel.chunks_open--;
  if (parcel.given < parcel.wanted.size()) return start_chunk(next_chunk(chunk->parcel));
  if (parcel.chunks_open == 0) object_done();
}

void Joiner::object_done() {
  --objects_in_flight_;
  if (!is_freeing_) {
    ++objects_done_;
    ++primary_.context().counters.objects_recovered;
  }
  send_more();
}

}  // namespace sp::upkeep
