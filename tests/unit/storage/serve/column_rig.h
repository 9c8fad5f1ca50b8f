// ColumnRig: one server with all disks of one band and some to spare, real stores, Columns, reader
// and Keeper. The test is the map, the coder and the k primaries.
#pragma once
#include <doctest/doctest.h>

#include <deque>

#include "cluster/map/field_codec.h"
#include "cluster/map/rows.h"
#include "cluster/stripe/note.h"
#include "cluster/stripe/rows.h"
#include "crash/store/store_rig.h"
#include "storage/serve/column_reader.h"
#include "storage/serve/columns.h"
#include "storage/serve/records.h"
#include "storage/upkeep/keeper.h"
#include "storage/upkeep/scrubber.h"

namespace sp::serve {

using wire::ColumnStatus;

// All that the columns are to have of a stripe.
struct Coded {
  struct Content {
    std::vector<uint16_t> blocks;
    Buffer data;
  };
  stripe::Stripe stripe;
  stripe::Head head;
  std::vector<Content> columns;  // by position, then the head
};

struct ColumnRig final : member::Member {
  static constexpr GroupId group = 1;
  static constexpr VolumeId layer = 5;
  static constexpr SetId band_id{group, 0};

  explicit ColumnRig(uint32_t k_, uint32_t spare = 0, uint32_t slots = 200) : k(k_) {
    rows.index = 1;
    rows.cluster.volume_last = layer + 1;
    rows.services[self.service] = {self.service, true, self.start_id};
    rows.groups[group] = {group, "ssd", k};
    for (const VolumeId id : {layer, layer + 1})
      rows.volumes[id] = {id, "v", 1u << 30, "", group, layer};
    shift = static_cast<uint16_t>(mix64(layer) % k);
    rows.codings[group] = {group, static_cast<uint8_t>(k), 0, 1, 7};
    band() = {band_id, 10};
    for (DiskId id = 1; id <= k + 2 + spare; ++id) {
      rows.disks[id] = {id, self.service, true, "", id};
      media.push_back(test::StoreRig::formatted(test::small_layout(128, slots)));
      open(id);
      if (id <= k + 2) band().columns.push_back(id);
    }
    band().wanted = band().columns;
    for (uint16_t set = 0; set < k; ++set) rows.sets[{group, set}].acting = {1};
    context.tuning.stripe_rows = 3;
    context.tuning.listed_objects = 1;
    context.exchange.serve<wire::ListStripes>(
        [this](const wire::ListStripes& request, const Buffer&,
               const Exchange::Answer<wire::ListStripes>& answer) {
          ++lists;
          held.emplace_back([answer, reply = list(request)] { answer(reply, {}); });
          if (!holds_lists) let_lists_go();
        });
    context.exchange.serve<wire::Lend>([this](const wire::Lend& request, const Buffer&,
                                              const Exchange::Answer<wire::Lend>& answer) {
      if (request.mode == wire::LendMode::thaw) thawed.insert(request.object);
      answer({wire::LendStatus::ok}, {});
    });
    context.exchange.listen<wire::Propose>([this](const wire::Propose& told) {
      proposed.insert(proposed.end(), told.units.begin(), told.units.end());
    });
  }
  ~ColumnRig() override {
    machine.reactor.drop_all();
    for (auto& [id, disk] : context.disks)
      disk->scrubber.reset(), disk->keeper.reset(), disk->store.reset();
  }

  const map::Map& map() const override { return rows; }
  bool connected() const override { return true; }
  io::Instant lease_until() const override { return io::Instant{INT64_MAX}; }
  void confirm(uint64_t, io::Duration, Callback<void(Status)>) override {}
  void reports(Callback<void(Result<std::vector<member::ServiceReport>>)>) override {}
  void update_disks(std::vector<map::Disk>) override {}
  void command(const map::Command& command, Callback<void(Result<uint64_t>)>) override {
    const auto& filled = command.get<map::ColumnFilled>();
    REQUIRE_EQ(filled.revision, band().revision);
    band().columns[filled.position] = filled.disk;
    revise();
  }

  map::Band& band() { return rows.bands[band_id]; }
  void revise() {
    ++band().revision;
    keeper.map_changed({map::to_change(band())});
  }
  void lose(uint32_t position, DiskId instead) {
    band().columns[position] = 0;
    band().wanted[position] = instead;
    revise();
  }
  void set_up(DiskId id, bool up) {
    rows.disks[id].up = up;
    keeper.map_changed({});
  }
  LocalDisk& disk_of(uint32_t position) { return *context.disks.at(band().columns[position]); }
  Seat seat(uint32_t position) {
    return *seat_of(context, band().columns[position], {band_id, static_cast<uint8_t>(position)});
  }

  void open(DiskId id) {
    context.disks.erase(id);
    const auto disk = std::make_shared<LocalDisk>();
    disk->uuid = disk->id = id;
    store::Store::open(machine.host,
                       std::make_unique<test::FakeDisk>(machine.reactor, media[id - 1]), {},
                       [&](Result<std::unique_ptr<store::Store>> opened) {
                         disk->store = std::move(opened).value();
                       });
    machine.reactor.run_until([&] { return disk->store != nullptr; });
    context.disks[id] = disk;
    keeper.disk_opened();
  }
  // Ticks of the server, until the condition holds.
  bool run(
      int ticks, const std::function<bool()>& until = [] { return false; }) {
    for (; ticks > 0; --ticks) {
      keeper.tick();
      for (auto& [id, disk] : context.disks) {
        context.columns->sweep(*disk);
        if (disk->scrubber) disk->scrubber->tick();
      }
      const auto over = std::make_shared<bool>(false);
      machine.reactor.later(limits::server_tick, [over] { *over = true; });
      machine.reactor.run_until([&] { return *over; });
      if (until()) return true;
    }
    return false;
  }
  void come_to_rest() {
    const auto open = [this] { return keeper.open_work() + context.columns->open_work(); };
    run(200, [&] { return open().empty(); });
    REQUIRE_EQ(open(), "");
    run(2);
  }

  // Member q has `counts[q]` blocks, with gaps.
  Coded code(uint32_t unit, const std::vector<uint16_t>& counts, uint8_t shelf = 0,
             VolumeId of = layer) {
    Coded coded{{{of, unit}, shelf, stripe::number_of({group, 0}, 1, ++numbers)}};
    coded.head = {coded.stripe.number, shift, std::vector<stripe::BlockSet>(k)};
    std::vector<uint64_t> crcs;
    std::vector<Bytes> members;
    for (uint32_t q = 0; q < k; ++q) {
      for (uint32_t i = 0; i < counts[q]; ++i) coded.head.members[q].set(q + i + i / 2);
      const Buffer data = test::block_of(numbers * 16 + q, counts[q]);
      coded.columns.push_back({stripe::numbers_of(coded.head.members[q]), data});
      members.push_back(data.bytes());
      for (const uint64_t crc : test::crcs_of(data)) crcs.push_back(crc);
    }
    const auto counted = [](uint32_t count) {
      return stripe::numbers_of(~(~stripe::BlockSet() << count));
    };
    const uint32_t count = coded.head.rows();
    const Buffer p = test::block_of(0, count), q = test::block_of(0, count);
    stripe::make_parity(k, members, p.mutable_bytes(), q.mutable_bytes());
    coded.columns.push_back({counted(count), p});
    coded.columns.push_back({counted(count), q});
    coded.columns.push_back({counted(coded.head.blocks()), encode(coded.head, crcs)});
    return coded;
  }
  wire::ColumnObject what(const Coded& coded, uint32_t position, bool head) {
    const DiskId id = band().columns[position];
    return {{band_id, static_cast<uint8_t>(position)}, id, id, coded.stripe, head};
  }
  template <class Request>
  std::pair<typename Request::Reply, Buffer> ask(const Request& request, Buffer data = {}) {
    std::optional<std::pair<typename Request::Reply, Buffer>> got;
    context.exchange.ask<Request>(
        self.service, request, std::move(data),
        [&](auto reply, Buffer with) { got.emplace(*reply, std::move(with)); });
    REQUIRE(machine.reactor.run_until([&] { return got.has_value(); }));
    return *got;
  }
  // In two pieces.
  ColumnStatus put(const Coded& coded, uint32_t position, bool head = false) {
    const Coded::Content& content = coded.columns[head ? k + 2 : position];
    ColumnStatus status = ColumnStatus::ok;
    const size_t all = content.blocks.size(), half = std::min<size_t>((all + 1) / 2, 256);
    for (size_t at = 0; at < all && status == ColumnStatus::ok; at += half) {
      const auto blocks = std::span(content.blocks).subspan(at, std::min(half, all - at));
      const Buffer data =
          Buffer::copy_of(content.data.bytes().subspan(at * 4096, blocks.size() * 4096));
      status = ask(wire::PutColumn{what(coded, position, head),
                                   band().revision,
                                   {blocks.begin(), blocks.end()},
                                   test::crcs_of(data)},
                   data)
                   .first.status;
    }
    return status;
  }
  void put_all(const Coded& coded) {
    for (uint32_t position = 0; position < k + 2; ++position) {
      REQUIRE(put(coded, position) == ColumnStatus::ok);
      if (position >= k) REQUIRE(put(coded, position, true) == ColumnStatus::ok);
    }
  }
  void name(const Coded& coded, uint32_t position) {
    const auto had = static_cast<uint16_t>(coded.head.members[position].count());
    if (had == 0) return;
    named[position][coded.stripe] = {coded.stripe,
                                     shift,
                                     had,
                                     static_cast<uint16_t>(coded.head.all()),
                                     static_cast<uint16_t>(coded.head.rows()),
                                     had};
  }
  Coded seal(const Coded& coded) {
    put_all(coded);
    for (uint32_t position = 0; position < k; ++position) name(coded, position);
    return coded;
  }
  Coded seal(uint32_t unit, const std::vector<uint16_t>& counts) {
    return seal(code(unit, counts));
  }

  Result<ColumnReader::Blocks> read(const Coded& coded, uint32_t position) {
    std::optional<Result<ColumnReader::Blocks>> got;
    context.column_reader->read(
        {band_id, static_cast<uint8_t>(position)}, coded.stripe, coded.columns[position].blocks,
        [&](Result<ColumnReader::Blocks> blocks) { got = std::move(blocks); });
    REQUIRE(machine.reactor.run_until([&] { return got.has_value(); }));
    return *got;
  }
  // "ok", "later", "wrong", or the blocks that are lost.
  std::string reads(const Coded& coded, uint32_t position) {
    const auto got = read(coded, position);
    if (!got.ok()) return got.error().code() == Code::transient ? "later" : "another error";
    const Coded::Content& content = coded.columns[position];
    std::string lost;
    for (size_t i = 0; i < content.blocks.size(); ++i) {
      const Bytes right = block_of(content.data.bytes(), i);
      if (got->lost[content.blocks[i]])
        lost += " " + std::to_string(content.blocks[i]);
      else if (std::memcmp(block_of(got->data.bytes(), i).data(), right.data(), 4096) != 0 ||
               got->crcs[i] != crc64(right))
        return "wrong";
    }
    return lost.empty() ? "ok" : "lost" + lost;
  }
  // By the device, so that nothing is mended.
  bool has(const Coded& coded, uint32_t position, bool head = false) {
    const Coded::Content& content = coded.columns[head ? k + 2 : position];
    if (stripe::numbers_of(seat(position).present(coded.stripe, head)) != content.blocks)
      return false;
    for (size_t i = 0; i < content.blocks.size(); ++i)
      if (std::memcmp(bytes_of(coded, position, content.blocks[i], head),
                      content.data.data() + i * 4096, 4096) != 0)
        return false;
    return true;
  }
  bool is_whole(const Coded& coded) {
    for (uint32_t position = 0; position < k + 2; ++position)
      if (band().columns[position] == 0 || !has(coded, position) ||
          (position >= k && !has(coded, position, true)))
        return false;
    return true;
  }
  std::byte* bytes_of(const Coded& coded, uint32_t position, uint16_t block, bool head) {
    const auto place =
        store::locate(*disk_of(position).store, seat(position).object(coded.stripe, head), block);
    return &media[band().columns[position] - 1].bytes[place.value().device_offset];
  }
  void spoil(const Coded& coded, uint32_t position, size_t row, bool head = false) {
    *bytes_of(coded, position, coded.columns[head ? k + 2 : position].blocks[row], head) ^=
        std::byte{1};
  }
  uint64_t sum(uint64_t wire::ColumnNews::*figure) {
    uint64_t all = 0;
    for (const wire::ColumnNews& news : keeper.news()) all += news.*figure;
    return all;
  }

  // Each primary says another number of stripes at a time, and at times none.
  wire::ListStripesReply list(const wire::ListStripes& request) {
    wire::ListStripesReply reply{true, request.to, {}, unknown};
    if (stalls > 0 && stalls-- > 0) return {true, request.from};
    const auto& all = named[request.set.index];
    for (auto at = all.lower_bound({request.from}); at != all.end() && at->first.unit < reply.to;
         ++at) {
      if (reply.stripes.size() > request.set.index + 1u &&
          at->first.unit != reply.stripes.back().stripe.unit)
        reply.to = at->first.unit;
      else
        reply.stripes.push_back(at->second);
    }
    return reply;
  }
  void let_lists_go() {
    holds_lists = false;
    for (const auto& answer : std::exchange(held, {})) answer();
  }
  void look_at(uint32_t position, stripe::Unit unit) {
    context.exchange.tell(
        self.service,
        wire::LookAt{{band_id, static_cast<uint8_t>(position)}, band().columns[position], {unit}});
    run(1);
  }

  uint32_t k;
  uint16_t shift = 0;
  map::Map rows;
  const wire::Identity self{1, 1, {ServiceKind::server, 1, 1}, 5};
  std::deque<test::FakeMedium> media;
  test::FakeMachine machine{3};
  Context context{machine.host, *this, {}, self};
  upkeep::MovePace moves;
  upkeep::Keeper keeper{context, moves};
  uint64_t numbers = 0, lists = 0;
  std::array<std::map<stripe::Stripe, wire::ListedStripe>, map::data_columns_max> named;
  std::vector<stripe::Unit> unknown;
  int stalls = 0;
  bool holds_lists = false;
  std::vector<std::function<void()>> held;
  std::set<ObjectId> thawed;
  std::vector<wire::Proposal> proposed;
};

}  // namespace sp::serve
