// The commands of SBC-4 that name blocks. Each gives all its changes to the Access at once, so that
// none of them lands behind what the host sends later by another path.
#include "access/scsi/server.h"

namespace sp::scsi {

using target::Need;
using target::Outcome;
using target::sector_bytes;

namespace {

struct Range {
  uint64_t first = 0, count = 0;  // blocks
  uint16_t count_at = 0;          // in the CDB
};

Range range_of(Octets cdb) {
  switch (cdb_size(cdb[0])) {
    case 6: return {field(cdb, 1, 3) & 0x1fffff, cdb[4] == 0 ? 256u : cdb[4], 4};
    case 10: return {field(cdb, 2, 4), field(cdb, 7, 2), 7};
    case 12: return {field(cdb, 2, 4), field(cdb, 6, 4), 6};
    default: return {field(cdb, 2, 8), field(cdb, 10, 4), 10};
  }
}

bool is_inside(const Server& server, const Range& range) {
  return range.first <= server.blocks() && range.count <= server.blocks() - range.first;
}

// Into Job::offset and size. False: the job is answered.
bool take_range(Server& server, Job& job, const Range& range, uint64_t count_max) {
  if (!is_inside(server, range)) {
    server.fail(job, sense::out_of_range);
    return false;
  }
  if (range.count > count_max) {
    server.fail(job, sense::invalid_field(range.count_at));
    return false;
  }
  job.offset = range.first * sector_bytes;
  job.size = range.count * sector_bytes;
  return true;
}

// Of less data than the CDB calls for, whole blocks count; the transport tells the residual.
// False: the job needs nothing more.
bool take_blocks(Server& server, Job& job, Need need) {
  if (!take_range(server, job, range_of(job.cdb()), transfer_blocks_max)) return false;
  job.size = job.data.size();
  if (job.size % sector_bytes != 0)
    server.fail(job, sense::invalid_information_unit);
  else if (job.size == 0)
    server.check(job, need);
  else
    return true;
  return false;
}

void read_range(Server& server, Job& job, Server::Step* next) {
  job.tickets.push_back(
      server.access().read(job.offset, static_cast<uint32_t>(job.size), server.then(job, next)));
}

void give_blocks(Server& server, Job& job, Outcome& outcome) {
  ++server.counts.reads;
  server.counts.bytes_read += job.size;
  job.reply.data = std::move(outcome.data);
  job.reply.wanted_bytes = static_cast<uint32_t>(job.size);
  server.answer(job);
}

void count_write(Server& server, const Job& job) {
  ++server.counts.writes;
  server.counts.bytes_written += job.size;
}

void blocks_written(Server& server, Job& job, Outcome&) {
  count_write(server, job);
  server.answer(job);
}

enum ByteCheck : uint8_t { check_medium = 0, check_all = 1, check_each_block = 3 };
uint8_t byte_check(Octets cdb) { return cdb[1] >> 1 & 3; }

// With the data-out, over and over if that is one block.
void compare_blocks(Server& server, Job& job, Outcome& outcome) {
  if (byte_check(job.cdb()) == check_medium) return server.answer(job);
  const Octets expected = octets_of(job.data), found = octets_of(outcome.data);
  for (size_t at = 0; at < found.size(); at += expected.size()) {
    if (std::memcmp(expected.data(), found.data() + at, expected.size()) == 0) continue;
    const uint8_t* const differs =
        std::mismatch(expected.data(), expected.data() + expected.size(), found.data() + at).first;
    return server.fail(job, sense::miscompare(static_cast<uint32_t>(differs - expected.data())));
  }
  server.answer(job);
}

void read_back(Server& server, Job& job, Outcome&) {
  count_write(server, job);
  read_range(server, job, compare_blocks);
}

bool has_no_data(Octets cdb) { return cdb_size(cdb[0]) == 16 && (cdb[1] & 1) != 0; }  // NDOB

Buffer repeated(const Buffer& block, size_t size) {
  Buffer buffer = Buffer::allocate(size);
  for (size_t at = 0; at < size; at += block.size())
    std::ranges::copy(block.bytes(), buffer.data() + at);
  return buffer;
}

constexpr size_t status_header_bytes = 8, status_bytes = 16;
constexpr uint32_t look_ups_max = 64;  // of one GET LBA STATUS: the host asks again for the rest

void add_status(Server& server, Job& job, Outcome& outcome) {
  const uint64_t first = job.offset / sector_bytes, allocated = field(job.cdb(), 10, 4);
  const uint64_t count = std::min<uint64_t>(outcome.number / sector_bytes, UINT32_MAX);
  const uint8_t status = outcome.mapped ? 0 : 1;
  Page& page = job.page;
  const size_t last = page.size() - std::min(page.size(), status_bytes);
  const bool goes_on = job.steps > 0 && page.octets()[last + 12] == status &&
                       field(page.octets(), last + 8, 4) + count <= UINT32_MAX;
  if (goes_on)
    page.set(last + 8, 4, field(page.octets(), last + 8, 4) + count);
  else
    page.grow(status_header_bytes).add(8, first).add(4, count).add(1, status).add(3, 0);
  job.offset += count * sector_bytes;
  if (++job.steps == look_ups_max || first + count >= server.blocks() ||
      page.size() + status_bytes > allocated)
    return server.answer(job, page.count_rest(0, 4), allocated);
  job.tickets.push_back(server.access().look_up(job.offset, server.then(job, add_status)));
}

}  // namespace

uint64_t wants_blocks(Octets cdb) { return range_of(cdb).count * sector_bytes; }
uint64_t wants_compare(Octets cdb) { return uint64_t{2} * cdb[13] * sector_bytes; }
uint64_t wants_same(Octets cdb) { return has_no_data(cdb) ? 0 : sector_bytes; }
uint64_t wants_verify(Octets cdb) {
  if (byte_check(cdb) == check_all) return wants_blocks(cdb);
  return byte_check(cdb) == check_each_block && range_of(cdb).count > 0 ? sector_bytes : 0;
}

void read_blocks(Server& server, Job& job) {
  if (!take_range(server, job, range_of(job.cdb()), transfer_blocks_max)) return;
  if (job.size == 0) return server.check(job, Need::read);
  read_range(server, job, give_blocks);
}

// There is no volatile cache: FUA asks for what every write does.
void write_blocks(Server& server, Job& job) {
  if (!take_blocks(server, job, Need::write)) return;
  job.tickets.push_back(
      server.access().write(job.offset, std::move(job.data), server.then(job, blocks_written)));
}

void or_write(Server& server, Job& job) {
  if (!take_blocks(server, job, Need::write)) return;
  job.tickets.push_back(
      server.access().or_write(job.offset, std::move(job.data), server.then(job, blocks_written)));
}

void write_and_verify(Server& server, Job& job) {
  if (byte_check(job.cdb()) > check_all) return server.fail(job, sense::invalid_field(1));
  if (!take_blocks(server, job, Need::write)) return;
  job.tickets.push_back(server.access().write(job.offset, job.data, server.then(job, read_back)));
}

void verify(Server& server, Job& job) {
  if (byte_check(job.cdb()) == 2) return server.fail(job, sense::invalid_field(1));
  if (!take_range(server, job, range_of(job.cdb()), transfer_blocks_max)) return;
  if (job.data.size() != job.reply.wanted_bytes)
    return server.fail(job, sense::invalid_information_unit);
  if (job.size == 0) return server.check(job, Need::read);
  read_range(server, job, compare_blocks);
}

// With more or less data than that it is not clear where its second half begins.
void compare_and_write(Server& server, Job& job) {
  const Range range{field(job.cdb(), 2, 8), job.cdb()[13], 13};
  if (job.command.offered_bytes != job.reply.wanted_bytes ||
      job.data.size() != wants_compare(job.cdb()))
    return server.fail(job, sense::invalid_field(range.count_at));
  if (!take_range(server, job, range, compare_blocks_max)) return;
  if (job.size == 0) return server.check(job, Need::write);
  const Bytes both = job.data.bytes();
  job.tickets.push_back(server.access().compare_and_write(
      job.offset, Buffer::copy_of(both.first(job.size)), Buffer::copy_of(both.last(job.size)),
      server.then(job, blocks_written)));
}

void synchronize_cache(Server& server, Job& job) {
  if (take_range(server, job, range_of(job.cdb()), UINT64_MAX)) server.answer(job);
}

// GOOD says that the blocks are not all in a cache.
void prefetch(Server& server, Job& job) { synchronize_cache(server, job); }

// Zeros take no room, with UNMAP or without. With UNMAP the blocks go whatever the data-out is, as
// libiscsi's suite demands; by SBC-4 other data than zeros would be written.
void write_same(Server& server, Job& job) {
  const Octets cdb = job.cdb();
  constexpr uint8_t unmaps = 0x08, anchor_or_addresses = 0x16;
  if ((cdb[1] & anchor_or_addresses) != 0) return server.fail(job, sense::invalid_field(1));
  Range range = range_of(cdb);
  if (range.count == 0)  // up to the end, from a block that exists
    range.count = range.first < server.blocks() ? server.blocks() - range.first : 1;
  if (!take_range(server, job, range, same_blocks_max)) return;
  if (job.command.offered_bytes != job.reply.wanted_bytes || job.data.size() != wants_same(cdb))
    return server.fail(job, sense::invalid_information_unit);
  target::Access& access = server.access();
  if ((cdb[1] & unmaps) != 0 || only_zeros(octets_of(job.data)))
    return job.tickets.push_back(access.zero(job.offset, job.size, server.then(job)));
  // Cut at multiples of their size, parts share no physical block and need not wait for each other.
  Buffer part;
  for (uint64_t at = job.offset, end = at + job.size; at < end; at += part.size()) {
    const size_t size = std::min(end - at, transfer_bytes_max - at % transfer_bytes_max);
    if (part.size() != size) part = repeated(job.data, size);
    job.tickets.push_back(access.write(at, part, server.then(job, blocks_written)));
  }
}

// Nothing is unmapped unless the whole list is right.
void unmap(Server& server, Job& job) {
  constexpr size_t header_bytes = 8, range_bytes = 16;
  if ((job.cdb()[1] & 1) != 0) return server.fail(job, sense::invalid_field(1));  // ANCHOR
  if (job.reply.wanted_bytes == 0) return server.check(job, Need::write);
  const Octets list = octets_of(job.data);
  if (list.size() < header_bytes || list.size() != job.reply.wanted_bytes)
    return server.fail(job, sense::list_length);
  const size_t count = std::min(field(list, 2, 2), list.size() - header_bytes) / range_bytes;
  if (count > unmap_ranges_max) return server.fail(job, sense::invalid_parameter);
  const auto range_at = [list](size_t index) {
    const size_t at = header_bytes + index * range_bytes;
    return Range{field(list, at, 8), field(list, at + 8, 4)};
  };
  uint64_t blocks = 0;
  for (size_t i = 0; i < count; ++i) {
    if (!is_inside(server, range_at(i))) return server.fail(job, sense::out_of_range);
    blocks += range_at(i).count;
  }
  if (blocks > unmap_blocks_max) return server.fail(job, sense::invalid_parameter);
  if (blocks == 0) return server.check(job, Need::write);
  for (size_t i = 0; i < count; ++i)
    if (const Range range = range_at(i); range.count > 0)
      job.tickets.push_back(server.access().zero(range.first * sector_bytes,
                                                 range.count * sector_bytes, server.then(job)));
}

// The first descriptor begins at the block that was asked for, also inside a physical block: QEMU
// takes any other for an I/O error.
void get_lba_status(Server& server, Job& job) {
  if (!take_range(server, job, {field(job.cdb(), 2, 8), 1}, 1)) return;
  job.tickets.push_back(server.access().look_up(job.offset, server.then(job, add_status)));
}

}  // namespace sp::scsi
