#include "storage/disk/conversion.h"

#include <fmt/format.h>

#include <algorithm>

#include "platform/base/buffer.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"
#include "storage/disk/lenient_read.h"
#include "storage/disk/rewrite_superblocks.h"

namespace sp::disk {

namespace {

constexpr uint64_t record_magic = 0x3130564e4f435053;  // "SPCONV01"
constexpr uint64_t boundary_homes[] = {conversion_records_begin,
                                       conversion_records_end - CipherDisk::page_bytes};
constexpr uint64_t sums_home = conversion_records_begin + CipherDisk::page_bytes;
constexpr uint64_t sums_home_bytes = boundary_homes[1] - sums_home;
constexpr uint32_t zone_sectors_max = zone_bytes_max / CipherDisk::sector_bytes;
static_assert(zone_sectors_max * sizeof(uint64_t) + CipherDisk::page_bytes <= sums_home_bytes);

struct ConversionRecord {
  uint64_t boundary = 0;
  std::vector<uint64_t> sums;  // of the sectors of the zone, once they are encrypted
  bool is_begun = false;       // the zone may be partly encrypted, so its sums must exist
};

Buffer encode_record(const Superblock& superblock, const ConversionRecord& record) {
  Writer out;
  out.number(record_magic).number(superblock.uuid).number(record.boundary);
  out.number(uint32_t{record.is_begun});
  out.number(static_cast<uint32_t>(record.sums.size()));
  for (const uint64_t sum : record.sums) out.number(sum);
  out.number(crc64(out.view()));
  const size_t page_count = (out.size() + CipherDisk::page_bytes - 1) / CipherDisk::page_bytes;
  Buffer pages = Buffer::zeroed(page_count * CipherDisk::page_bytes);
  std::ranges::copy(out.view(), pages.data());
  return pages;
}

std::optional<ConversionRecord> decode_record(const Superblock& superblock, Bytes bytes) {
  Reader in(bytes);
  if (in.number<uint64_t>() != record_magic || in.number<uint64_t>() != superblock.uuid)
    return std::nullopt;
  ConversionRecord record;
  record.boundary = in.number<uint64_t>();
  record.is_begun = in.number<uint32_t>() != 0;
  record.sums.resize(in.count(zone_sectors_max));
  for (uint64_t& sum : record.sums) sum = in.number<uint64_t>();
  const uint64_t crc = crc64(bytes.first(bytes.size() - in.rest().size()));
  if (in.number<uint64_t>() != crc || in.failed()) return std::nullopt;
  const uint64_t zone_bytes = record.sums.size() * CipherDisk::sector_bytes;
  const uint64_t end = last_boundary(superblock.layout);
  const bool is_inside = record.boundary >= first_boundary && record.boundary <= end &&
                         zone_bytes <= end - record.boundary;
  if (!is_inside || (record.boundary | zone_bytes) % CipherDisk::page_bytes != 0)
    return std::nullopt;
  return record;
}

void write_durably(io::Disk& device, uint64_t offset, const Buffer& pages, ConversionDone done) {
  const Bytes bytes = pages.bytes();
  device.write_gathered(
      offset, {&bytes, 1}, io::Durable::yes,
      [pages = pages, done = std::move(done)](Status status) { done(std::move(status)); });
}

std::vector<uint64_t> sector_sums(Bytes zone) {
  std::vector<uint64_t> sums;
  for (size_t at = 0; at < zone.size(); at += CipherDisk::sector_bytes)
    sums.push_back(crc64(zone.subspan(at, CipherDisk::sector_bytes)));
  return sums;
}

class Resumption : public std::enable_shared_from_this<Resumption> {
 public:
  Resumption(CipherDisk& disk, const Superblock& superblock, const crypto::Key& key,
             ConversionDone done)
      : disk_(disk), superblock_(superblock), key_(key), done_(std::move(done)) {}

  void start(bool repairs) {
    const auto have = [self = shared_from_this(), repairs](const auto& unreadable) {
      const Status taken = self->take_records(unreadable, repairs);
      if (taken.ok() && repairs) return self->repair();
      self->done_(taken);
    };
    std::make_shared<LenientRead>(disk_.device(), conversion_records_begin, records_, have)
        ->start();
  }

 private:
  std::optional<ConversionRecord> record_at(uint64_t home) const {
    return decode_record(superblock_, records_.bytes().subspan(home - conversion_records_begin));
  }

  void repair() {
    for (const uint64_t home : boundary_homes) {
      if (const auto record = record_at(home); record && record->boundary == disk_.boundary())
        continue;
      return write_durably(disk_.device(), home, encode_record(superblock_, {disk_.boundary(), {}}),
                           done_);
    }
    done_({});
  }

  Status take_records(const std::vector<uint64_t>& unreadable, bool writes) {
    const Code code = unreadable.empty() ? Code::damaged : Code::io;
    uint64_t boundary = 0;
    for (const uint64_t home : boundary_homes)
      if (const auto record = record_at(home)) boundary = std::max(boundary, record->boundary);
    auto zone = record_at(sums_home);
    if (boundary == 0 || (zone && zone->boundary > boundary))
      return Error(code, "both records of how far the disk is encrypted are lost");
    const bool has_sums = zone && zone->boundary == boundary;
    const bool misses_sums = std::ranges::any_of(
        unreadable, [](uint64_t at) { return at >= sums_home && at < boundary_homes[1]; });
    const auto first = record_at(boundary_homes[0]);
    const bool may_be_begun = first ? first->is_begun && first->boundary == boundary : misses_sums;
    // A reader goes on, and finds damage in that zone only.
    if (writes && may_be_begun && !has_sums)
      return Error(code, "the checksums of the zone that was being encrypted are lost");
    disk_.use_key(key_, boundary);
    if (has_sums) disk_.set_zone_sums(std::move(zone->sums));
    return {};
  }

  CipherDisk& disk_;
  Superblock superblock_;
  crypto::Key key_;
  ConversionDone done_;
  Buffer records_ = Buffer::allocate(conversion_records_end - conversion_records_begin);
};

class ZoneConversion : public std::enable_shared_from_this<ZoneConversion> {
 public:
  ZoneConversion(CipherDisk& disk, const Superblock& superblock, uint64_t size, ConversionDone done)
      : disk_(disk),
        superblock_(superblock),
        begin_(disk.boundary()),
        zone_(Buffer::allocate(size)),
        done_(std::move(done)) {}

  // After the flush, a power failure leaves in the zone what is read from it.
  void start() {
    disk_.hold(zone_.size(), [self = shared_from_this()] {
      self->disk_.device().flush(self->then(&ZoneConversion::read));
    });
  }

 private:
  ConversionDone then(void (ZoneConversion::*next)()) {
    return [self = shared_from_this(), next](Status status) {
      if (!status.ok()) return self->fail(std::move(status).error());
      ((*self).*next)();
    };
  }

  Error in_zone(Error error) const {
    return std::move(error).with(fmt::format("encrypting the device at offset {}", begin_));
  }

  void fail(Error error) {
    const Error named = in_zone(std::move(error));
    disk_.fail(named);
    done_(named);
  }

  // The crash may have left unreadable sectors. They are lost, and must not keep the disk closed.
  void read_after_crash() {
    const auto have = [self = shared_from_this()](const auto& unreadable) {
      const size_t page_count = self->zone_.size() / CipherDisk::page_bytes;
      if (unreadable.size() > unreadable_pages_max || unreadable.size() == page_count)
        return self->fail(Error(Code::io, "it cannot be read"));
      self->encrypt();
    };
    std::make_shared<LenientRead>(disk_.device(), begin_, zone_, have)->start();
  }

  void read() {
    if (!disk_.zone_sums().empty()) return read_after_crash();
    disk_.device().read(begin_, zone_.mutable_bytes(), [self = shared_from_this()](Status status) {
      if (status.ok()) return self->encrypt();
      self->disk_.release(self->begin_);
      self->done_(self->in_zone(std::move(status).error()));
    });
  }

  void encrypt() {
    const bool has_changed = disk_.encrypt_zone(zone_.mutable_bytes());
    if (!has_changed && disk_.zone_sums().empty()) return write_first_boundary();
    const ConversionRecord record{begin_, sector_sums(zone_.bytes())};
    if (!disk_.zone_sums().empty()) {
      // Elsewhere the store finds such damage. In the log it could pass for the end of the log.
      if (record.sums != disk_.zone_sums() && begin_ < superblock_.layout.table_offset)
        return fail(Error(Code::damaged, "the drive has damaged sectors of the log in a crash"));
      return mark_begun();
    }
    disk_.set_zone_sums(record.sums);
    if (SP_PLANTED_BUG(disk_converts_without_sums)) return write_zone();
    write_durably(disk_.device(), sums_home, encode_record(superblock_, record),
                  then(&ZoneConversion::mark_begun));
  }

  void mark_begun() {
    write_durably(disk_.device(), boundary_homes[0], encode_record(superblock_, {begin_, {}, true}),
                  then(&ZoneConversion::write_zone));
  }

  void write_zone() {
    write_durably(disk_.device(), begin_, zone_, then(&ZoneConversion::write_first_boundary));
  }

  uint64_t next_boundary() const {
    const uint64_t end = begin_ + zone_.size();
    return end == conversion_records_begin ? conversion_records_end : end;
  }

  void write_boundary(uint64_t home, void (ZoneConversion::*next)()) {
    write_durably(disk_.device(), home, encode_record(superblock_, {next_boundary(), {}}),
                  then(next));
  }
  void write_first_boundary() {
    write_boundary(boundary_homes[0], &ZoneConversion::write_second_boundary);
  }
  void write_second_boundary() { write_boundary(boundary_homes[1], &ZoneConversion::finish); }

  void finish() {
    disk_.release(next_boundary());
    done_({});
  }

  CipherDisk& disk_;
  Superblock superblock_;
  uint64_t begin_;
  Buffer zone_;
  ConversionDone done_;
};

}  // namespace

void begin_conversion(io::Disk& device, const Superblock& superblock, ConversionDone done) {
  SP_ASSERT(superblock.keys.in_use() && superblock.keys.converting != 0);
  SP_ASSERT_OP(superblock.layout.log_offset, >=, conversion_records_end);
  const Buffer records = Buffer::zeroed(conversion_records_end - conversion_records_begin);
  const Buffer first = encode_record(superblock, {first_boundary, {}});
  for (const uint64_t home : boundary_homes)
    std::ranges::copy(first.bytes(), records.data() + (home - conversion_records_begin));
  write_durably(device, conversion_records_begin, records,
                [&device, superblock, done = std::move(done)](Status status) {
                  if (!status.ok()) return done(std::move(status));
                  rewrite_superblocks(device, superblock, done);
                });
}

void resume_conversion(CipherDisk& disk, const Superblock& superblock, const crypto::Key& key,
                       bool repairs, ConversionDone done) {
  std::make_shared<Resumption>(disk, superblock, key, std::move(done))->start(repairs);
}

void convert_zone(CipherDisk& disk, const Superblock& superblock, uint64_t zone_bytes,
                  ConversionDone done) {
  const uint64_t begin = disk.boundary();
  const uint64_t end = begin < conversion_records_begin ? conversion_records_begin
                                                        : last_boundary(superblock.layout);
  SP_ASSERT(begin < end && zone_bytes <= zone_bytes_max);
  const uint64_t size = disk.zone_sums().empty()
                            ? std::min(zone_bytes - begin % zone_bytes, end - begin)
                            : disk.zone_sums().size() * CipherDisk::sector_bytes;
  std::make_shared<ZoneConversion>(disk, superblock, size, std::move(done))->start();
}

}  // namespace sp::disk
