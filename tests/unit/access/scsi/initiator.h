// A host with one session. CDBs and lists are written in hex, as the standards' tables have them.
#pragma once
#include <doctest/doctest.h>
#include <fmt/format.h>

#include <deque>
#include <optional>

#include "unit/access/scsi/shelf.h"

namespace sp::scsi::test {

inline std::string tight(std::string hex) {
  std::erase(hex, ' ');
  return hex;
}

inline Buffer of_hex(const std::string& hex) {
  const std::string digits = tight(hex);
  Buffer data = Buffer::allocate(digits.size() / 2);
  REQUIRE(from_hex(digits, data.mutable_bytes()));
  return data;
}

inline Buffer blocks_of(size_t count, int value) {
  Buffer data = Buffer::allocate(count * 512);
  std::memset(data.data(), value, data.size());
  return data;
}

// Each block differs from all others.
inline Buffer numbered(uint64_t first, size_t count) {
  Buffer data = blocks_of(count, 0x5a);
  for (uint64_t i = 0, number = first; i < count; ++i, ++number)
    std::memcpy(data.data() + i * 512, &number, sizeof number);
  return data;
}

inline bool same(const Buffer& one, const Buffer& other) {
  return as_text(one.bytes()) == as_text(other.bytes());
}

// Of 16 bytes.
inline std::string block_cdb(std::string_view start, uint64_t first, uint32_t count) {
  return fmt::format("{} {:016x} {:08x}", start, first, count);
}

struct Told {
  Unit::Task task = 0;
  std::optional<Reply> reply;
  // "good", "KK/AA/QQ" of fixed sense, and so on.
  std::string how() const {
    if (!reply) return "open";
    if (reply->end != End::answered) return reply->end == End::away ? "away" : "aborted";
    if (reply->status == check_condition)
      return fmt::format("{:02x}/{:02x}/{:02x}", reply->sense[2], reply->sense[12],
                         reply->sense[13]);
    if (reply->status == reservation_conflict) return "conflict";
    return reply->status == good ? "good" : "full";
  }
  std::string data() const { return how() == "good" ? to_hex(reply->data.bytes()) : how(); }
  std::string sense() const {
    return to_hex(std::as_bytes(std::span(reply->sense).first(reply->sense_size)));
  }
};

struct Ended {
  std::optional<bool> away;
  Unit::Over over() {
    return [this](bool is_away) { away = is_away; };
  }
};

struct Initiator {
  explicit Initiator(Shelf& at, const std::string& name = "iqn.a", VolumeId volume = 1)
      : shelf(at),
        unit(std::make_unique<Unit>(at.host, at.view, Shelf::nexus(name, volume),
                                    [this] { ++cleared; })) {
    CHECK_EQ(how("00"), "06/29/00");
  }
  Told& start(const std::string& cdb, const Buffer& offered = {}) {
    Command command{.lun = lun, .offered_bytes = static_cast<uint32_t>(offered.size())};
    const Buffer bytes = of_hex(cdb);
    std::memcpy(command.cdb.data(), bytes.data(), bytes.size());
    const uint32_t size = unit->data_out_bytes(command);
    Told& told = all.emplace_back();
    told.task =
        unit->execute(command, size == 0 ? Buffer() : Buffer::copy_of(offered.bytes().first(size)),
                      [&told](Reply reply) {
                        CHECK_FALSE(told.reply.has_value());
                        told.reply = std::move(reply);
                      });
    CHECK_FALSE(told.reply.has_value());
    return told;
  }
  Told& run(const std::string& cdb, const Buffer& offered = {}) {
    Told& told = start(cdb, offered);
    shelf.settle();
    return told;
  }
  std::string how(const std::string& cdb, const Buffer& offered = {}) {
    return run(cdb, offered).how();
  }
  std::string data(const std::string& cdb) { return run(cdb).data(); }
  std::string write(uint64_t first, const Buffer& blocks) {
    return how(block_cdb("8a00", first, static_cast<uint32_t>(blocks.size() / 512)), blocks);
  }
  bool has(uint64_t first, const Buffer& blocks) {
    const Told& told = run(block_cdb("8800", first, static_cast<uint32_t>(blocks.size() / 512)));
    return told.how() == "good" && same(told.reply->data, blocks);
  }
  wire::TargetSession counts() const {
    wire::TargetSession session;
    unit->count_into(session);
    return session;
  }
  // PERSISTENT RESERVE OUT
  std::string reserve(int action, int type, uint64_t key, uint64_t other_key = 0) {
    return how(fmt::format("5f {:02x} {:02x} 0000 00000018", action, type),
               of_hex(fmt::format("{:016x} {:016x} 00000000 01000000", key, other_key)));
  }

  Shelf& shelf;
  uint64_t lun = 0;
  int cleared = 0;
  std::deque<Told> all;
  std::unique_ptr<Unit> unit;
};

}  // namespace sp::scsi::test
