// Partial writes: how a primary makes whole blocks of them. See serve/patches.h.
#include <algorithm>
#include <cstring>

#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/patches.h"
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {

// Empty: it is no write of a client to this block. Other records only move content.
Buffer block_after(const OrderedWrite& write, const RecentBlocks::Key& block) {
  const wire::CopyRecord& record = write.prepare.record;
  const size_t index = size_t{block.second} - record.first_block;
  if (record.object != block.first || index >= record.block_count ||
      record.attachment.client == servers_client)
    return {};
  if (record.discard) return Buffer::zeroed(limits::block_bytes);
  return Buffer::copy_of(
      write.data.bytes().subspan(index * limits::block_bytes, limits::block_bytes));
}

void merge_into_request(const Buffer& base, ClientRequest& request, bool keeps_block) {
  const Patch& patch = *request.patch;
  const Buffer merged = Buffer::copy_of(base.bytes());
  for (const BlockPart part : patch.parts.list)
    std::memcpy(merged.data() + part.offset, patch.given.data() + part.offset, part.size);
  wire::WriteRequest& write = request.write;
  write.discard = !patch.parts.stores_zeros && !keeps_block &&
                  std::ranges::all_of(merged.bytes(), [](std::byte b) { return b == std::byte{}; });
  write.crcs.clear();
  if (!write.discard) write.crcs.push_back(crc64(merged.bytes()));
  request.data = write.discard ? Buffer() : merged;
}

}  // namespace

std::shared_ptr<Patch> make_patch(const wire::PartialWrite& message, const Buffer& data) {
  const auto is_inside = [](BlockPart part) {
    return size_t{part.offset} + part.size <= limits::block_bytes;
  };
  if (message.write.block_count != 1 || message.write.discard ||
      data.size() != limits::block_bytes || !std::ranges::all_of(message.parts.list, is_inside))
    return nullptr;
  return std::make_shared<Patch>(Patch{message.parts, data, nullptr});
}

// Makes the request a write or a discard of the whole block, which is valid only in this turn. A
// request that has to wait comes here again. False: it was parked or answered.
bool Primary::apply_patch(ClientRequest& request) {
  const auto wait_for = [&](Wait wait) {
    park(std::move(request), wait);
    return false;
  };
  if (!leads()) return wait_for(Wait::leadership);
  if (!may_decide()) return wait_for(Wait::min_copies);
  if (inherits()) return wait_for(Wait::decision);
  if (is_held(request.volume())) return wait_for(Wait::cut);
  const RecentBlocks::Key block{
      {context_.volume(request.volume()).stand.layer, request.write.object.index},
      request.write.first_block};
  std::shared_ptr<PatchBase>& base = request.patch->base;
  if (!base || base->is_void || base->block != block) base = patch_base(block);
  if (base->content) {
    // A host that clears its lock on a full disk must be able to take it again.
    DiskId full = 0;
    const bool keeps_block = room_for(1, full, Use::growth) != Space::Answer::enough &&
                             layers_->content().plain(block.first, block.second, 1).any();
    merge_into_request(base->content, request, keeps_block);
    if (request.data) context_.recent_blocks.put(block, request.data);
    return true;
  }
  if (base->damage) {
    reply(request, wire::DataStatus::damaged, base->damage->message());
    return false;
  }
  if (!base->is_being_read) read_patch_base(request);
  return wait_for(Wait::rest_of_block);
}

std::shared_ptr<PatchBase> Primary::patch_base(const RecentBlocks::Key& block) {
  std::erase_if(patch_bases_, [](const auto& weak) { return weak.expired(); });
  for (const auto& weak : patch_bases_)
    if (auto base = weak.lock(); base->block == block && !base->is_void) return base;
  auto base = std::make_shared<PatchBase>();
  base->block = block;
  patch_bases_.push_back(base);
  for (size_t i = undecided_.size(); i-- > 0 && !SP_PLANTED_BUG(serve_patches_decided_block);) {
    base->content = block_after(*undecided_[i], block);
    if (!base->content) continue;
    SP_PROBE(serve_patch_on_undecided);
    return base;
  }
  const Buffer recent = context_.recent_blocks.find(block);
  if (recent && (disk_.store->crc_in_memory(block.first, block.second) == crc64(recent.bytes()) ||
                 SP_PLANTED_BUG(serve_patches_remembered_block)))
    base->content = recent;
  return base;
}

void Primary::read_patch_base(ClientRequest& request) {
  const std::shared_ptr<PatchBase> base = request.patch->base;
  const auto [top, block] = base->block;
  const Stand& stand = context_.volume(request.volume()).stand;
  if (holds_reads() || !layers_->ready(stand, top.index, block, 1)) return;
  SP_PROBE(serve_patch_reads_block);
  ++context_.counters.reads;
  base->is_being_read = true;
  base->ticket = std::move(request.ticket);
  const Buffer data = Buffer::allocate(limits::block_bytes);
  auto done = [weak = weak_from_this(), base, data](const BlocksRead& read) {
    const Ticket ticket = std::move(base->ticket);
    if (const auto self = weak.lock()) self->patch_base_read(*base, data, read);
  };
  const bool careful = base->needs_repair;
  if (careful) tell_decided();  // so that the others can show the same version
  if (stand.below.empty())
    layers_->content().read(top, block, 1, data.mutable_bytes(), careful, false, std::move(done));
  else
    layers_->read(stand, top.index, block, 1, data.mutable_bytes(), careful, false,
                  std::move(done));
}

// After an error that waiting may cure, the next tick starts another read.
void Primary::patch_base_read(PatchBase& base, const Buffer& data, const BlocksRead& read) {
  base.is_being_read = false;
  if (!may_serve() || (!read.ok() && read.error().code() != Code::damaged)) return;
  if (read.ok() && read->front().crc == crc64(data.bytes())) {
    if (!base.content) base.content = data;
  } else if (std::exchange(base.needs_repair, true)) {
    if (read.ok()) return;
    base.damage = read.error();
  }
  retry_parked();
}

// For each record that is ordered.
void Primary::update_patch_bases(const Write& write) {
  std::erase_if(patch_bases_, [](const auto& weak) { return weak.expired(); });
  if (SP_PLANTED_BUG(serve_patches_overtaken_read)) return;
  const wire::CopyRecord& record = write.prepare.record;
  for (const auto& weak : patch_bases_) {
    const auto base = weak.lock();
    const ObjectId top = base->block.first;
    if (Buffer newer = block_after(write, base->block))
      base->content = std::move(newer);
    else if (write.upkeep && !is_neutral(record) && holes_of(record.object) == holes_of(top))
      base->is_void = true;  // the volume may have shrunk
  }
}

}  // namespace sp::serve
