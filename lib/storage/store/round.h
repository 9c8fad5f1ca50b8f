// Round: the unit of durability. Data blocks and records of all calls that came together are
// written side by side, and take effect as a whole or not at all. A round is *sealed*: its pages go
// to the ring of the log. Or it is *capped*: its one page stays open for the next round, and an
// image of it goes elsewhere (lanes.h). A RoundBuilder collects the records and the data pieces; it
// is reused, and does no I/O itself.
#pragma once
#include <cstdint>
#include <initializer_list>
#include <span>
#include <vector>

#include "platform/base/buffer.h"
#include "storage/store/log_page.h"
#include "storage/store/records.h"

namespace sp::store {

// Blocks at adjacent slots, lying together in memory.
struct DataPiece {
  uint32_t slot = 0;
  uint32_t count = 0;
  const std::byte* from = nullptr;
};

class RoundBuilder {
 public:
  RoundBuilder(uint32_t pages_max, uint64_t data_offset);

  // With the open page as its first, if that has records.
  void begin(uint64_t first_lsn);
  void reopen(Bytes records);  // the open page is this, as an opening found it
  void keep_open();            // the round was capped, and is durable
  void close();                // it was sealed, and is durable
  bool has_open_records() const { return settled_ > 0; }
  // The end of the durable records, as a position of LogMarks. `lsn`: of the open page.
  uint64_t position(uint64_t lsn) const { return lsn * page_bytes + settled_; }
  bool is_to_be_written() const { return to_be_written_; }
  uint64_t first_lsn() const { return first_lsn_; }
  uint32_t pages() const { return static_cast<uint32_t>(used_.size()); }
  uint32_t pages_max() const { return pages_max_; }
  // Pages after appending `count` records of `bytes` each at the worst.
  uint32_t pages_with(size_t count, size_t bytes) const;

  // Appends one record, made of `parts` in a row; the lsn of its page. The caller has seen to it
  // that pages_max suffices.
  uint64_t append(RecordKind kind, uint8_t flags, std::initializer_list<Bytes> parts);
  void write_anyway();  // also without new records
  void spill();         // further records go into a new page
  // `index` counts the blocks of one call. Blocks of two calls never form one piece, so the
  // commands do not depend on where the allocator has put their buffers.
  void add_data(uint32_t slot, const std::byte* from, size_t index);

  // The data of the round, for keeping; what is given takes their place.
  void swap_pieces(std::vector<DataPiece>& pieces) { pieces_.swap(pieces); }

  bool fits_cap() const;  // by the kinds and the size of its records
  // The image of the open page. `header`: as for seal.
  Bytes cap(const disk::Superblock& superblock, LogPageHeader header, uint64_t nonce);
  // Writes headers and checksums into all pages. `header`: session, tail and stable lsn; the rest
  // is filled in.
  void seal(const disk::Superblock& superblock, LogPageHeader header);
  Bytes page_bytes_at(uint32_t index, uint32_t count) const;

  void add_pages(uint64_t offset, Bytes pages);  // the cap, or pages of the ring

  // Data and pages as device writes, neighbours joined. Data that are not aligned in memory go
  // through `staging`, which must live as long as the writes.
  struct DeviceWrite {
    uint64_t offset;
    uint32_t first_piece, piece_count;
  };
  const std::vector<DeviceWrite>& join_writes(std::vector<Buffer>& staging);
  std::span<const Bytes> pieces_of(const DeviceWrite& write) const {
    return std::span(gathered_).subspan(write.first_piece, write.piece_count);
  }

 private:
  void add_page();
  void gather(uint64_t offset, Bytes bytes);

  uint32_t pages_max_;
  uint64_t data_offset_;
  uint64_t first_lsn_ = 0;
  Buffer memory_;
  std::vector<uint32_t> used_;  // payload bytes per page
  uint32_t settled_ = 0;        // of the first page: what earlier rounds have made durable
  bool to_be_written_ = false, may_be_capped_ = true;
  std::vector<DataPiece> pieces_;
  std::vector<std::pair<uint64_t, Bytes>> log_pieces_;  // device offset, pages
  std::vector<DeviceWrite> writes_;
  std::vector<Bytes> gathered_;
  uint64_t gathered_end_ = 0;  // device offset behind the last write
};

}  // namespace sp::store
