// The model's I/O commands.
#include <nvme/types.h>

#include "storage/nvme/sim_controller.h"

namespace sp::nvme {

void SimController::begin(uint16_t queue, const Command& command) {
  if (spare_jobs_.empty()) spare_jobs_.emplace_back();
  const auto job = spare_jobs_.begin();
  jobs_.splice(jobs_.end(), spare_jobs_, job);
  job->queue = queue;
  job->command = command;
  job->parts.clear();
  ++submissions_.at(queue).running;
  ++fetched_;
  if (command.space != 1) return end(job, NVME_SC_INVALID_NS);
  if (host_.clock.now() < not_ready_until_) return end(job, NVME_SC_NS_NOT_READY);
  if (transfers_to_fail_ > 0) {
    --transfers_to_fail_;
    return end(job, NVME_SC_DATA_XFER_ERROR);
  }
  if (!medium_) {
    auto opened = options_.open_medium();
    if (!opened.ok()) return end(job, NVME_SC_INTERNAL);
    medium_ = std::move(opened).value();
  }
  uint64_t sector = command.words[0] | uint64_t{command.words[1]} << 32;
  uint64_t count = (command.words[2] & 0xffff) + 1;
  switch (command.opcode) {
    case nvme_cmd_flush: return medium_->flush(ending(job));
    case nvme_cmd_dsm: {
      SP_ASSERT(command.words[0] == 0 && command.words[1] == NVME_DSMGMT_AD);  // of one range
      constexpr size_t size = sizeof(nvme_dsm_range);
      // As drives do that fetch a whole page of ranges.
      if (const size_t beyond = command.first_page % page_bytes; beyond > 0)
        reach(command.more_pages, beyond);
      const auto range = load<nvme_dsm_range>({reach(command.first_page, size), size});
      sector = range.slba;
      count = range.nlb;
      break;
    }
    case nvme_cmd_read:
    case nvme_cmd_write: {
      const uint64_t boundary = options_.boundary_sectors;
      SP_ASSERT(boundary == 0 || sector % boundary + count <= boundary);
      SP_ASSERT(count * options_.sector_bytes <= uint64_t{page_bytes}
                                                     << options_.transfer_exponent);
      break;
    }
    default: return end(job, NVME_SC_INVALID_OPCODE);
  }
  const uint64_t offset = sector * options_.sector_bytes, size = count * options_.sector_bytes;
  if (offset + size > options_.size_bytes) return end(job, NVME_SC_LBA_RANGE);
  if (command.opcode == nvme_cmd_dsm) return medium_->discard(offset, size, ending(job));
  list_parts(*job, size);
  transfer(job, offset, size);
}

// NVM Express Base Specification 2.0, section 4.1.1; lists of one page only.
void SimController::list_parts(Job& job, uint64_t size) const {
  const Command& command = job.command;
  const auto first = std::min<uint64_t>(size, page_bytes - command.first_page % page_bytes);
  job.parts.push_back({command.first_page, static_cast<uint32_t>(first)});
  const uint64_t more = (size - first + page_bytes - 1) / page_bytes;
  SP_ASSERT(more <= 1 || command.more_pages % page_bytes + more * 8 <= page_bytes);
  for (uint64_t at = 0, left = size - first; at < more; ++at, left -= page_bytes) {
    const uint64_t address =
        more == 1 ? command.more_pages : load<uint64_t>({reach(command.more_pages + at * 8, 8), 8});
    SP_ASSERT(address % page_bytes == 0);
    job.parts.push_back({address, static_cast<uint32_t>(std::min<uint64_t>(left, page_bytes))});
  }
}

void SimController::transfer(Jobs::iterator job, uint64_t offset, uint64_t size) {
  std::array<Bytes, io::gather_pieces_max> pieces;
  size_t count = 0;
  bool whole_pages = true;
  for (const Part& part : job->parts) {
    const std::byte* const memory = reach(part.address, part.size);
    whole_pages = whole_pages && part.size == page_bytes;
    if (count > 0 && count <= pieces.size() && std::to_address(pieces[count - 1].end()) == memory)
      pieces[count - 1] = {pieces[count - 1].data(), pieces[count - 1].size() + part.size};
    else if (count++ < pieces.size())
      pieces[count - 1] = {memory, part.size};
  }
  const bool reads = job->command.opcode == nvme_cmd_read;
  const bool durable = !reads && (job->command.words[2] >> 16 & NVME_IO_FUA) != 0;
  forced_ += durable;
  if (count > 1 && (reads || !whole_pages || count > pieces.size())) {
    job->joined = Buffer::allocate(size);
    std::byte* to = job->joined.data();
    for (const Part& part : job->parts) {
      if (!reads) std::memcpy(to, reach(part.address, part.size), part.size);
      to += part.size;
    }
    pieces[0] = job->joined.bytes();
    count = 1;
  }
  if (reads)
    return medium_->read(offset, {const_cast<std::byte*>(pieces[0].data()), size}, ending(job));
  if (whole_pages)
    return medium_->write_gathered(offset, {pieces.data(), count},
                                   durable ? io::Durable::yes : io::Durable::no, ending(job));
  if (!durable) return medium_->write(offset, pieces[0], ending(job));
  medium_->write(offset, pieces[0], [this, job](Status status) {
    if (!status.ok()) return ending(job)(std::move(status));
    medium_->flush(ending(job));
  });
}

io::DiskDone SimController::ending(Jobs::iterator job) {
  return [this, job](const Status& status) {
    constexpr uint16_t media = NVME_SCT_MEDIA << NVME_SCT_SHIFT;
    if (status.ok()) return end(job, 0);
    if (status.error().code() == Code::no_space) return end(job, NVME_SC_CAP_EXCEEDED);
    end(job,
        media | (job->command.opcode == nvme_cmd_read ? NVME_SC_READ_ERROR : NVME_SC_WRITE_FAULT));
  };
}

// A controller that hangs or is being reset has carried the command out, and does not say so.
void SimController::end(Jobs::iterator job, uint16_t status) {
  if (job->joined && job->command.opcode == nvme_cmd_read && status == 0) {
    const std::byte* from = job->joined.data();
    for (const Part& part : job->parts) {
      std::memcpy(reach(part.address, part.size), from, part.size);
      from += part.size;
    }
  }
  job->joined = {};
  spare_jobs_.splice(spare_jobs_.end(), jobs_, job);
  const bool drained = --submissions_.at(job->queue).running == 0;
  if (!works()) return settle();
  post(job->queue, job->command.id, status);
  if (drained) administer();
}

}  // namespace sp::nvme
