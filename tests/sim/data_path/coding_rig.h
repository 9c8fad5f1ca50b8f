// CodingRig: one band of 2+2 with the real coder, which is paused unless a test lets it go. On six
// servers each has one part: four have the columns, and two the other copies of both sets. The
// server of column 0 is the coder. Tests use the first blocks of the two members of one unit.
#pragma once
#include <deque>
#include <map>

#include "cluster/stripe/note.h"
#include "layer_rig.h"
#include "platform/base/probe.h"

namespace sp::sim {

struct CodingRig : LayerRig {
  static constexpr uint32_t window = 16;                           // blocks of each member
  static constexpr uint32_t p = 2, q = 3, copy_a = 4, copy_b = 5;  // parts, behind those of data
  using Image = std::map<uint64_t, Who>;

  static ClusterOptions coded(uint32_t servers = 6) {
    ClusterOptions options = quiet(servers);
    options.sets = 2;
    options.placed = true;
    options.control.slow_change = 0;
    options.serve.codes_what_saves_nothing = true;
    options.serve.walk_rest_least = options.serve.keeper_period = milliseconds(200);
    options.serve.loan_max = seconds(3);
    options.serve.coder_rest_max = milliseconds(400);
    options.serve.thaw_within = {};
    options.serve.stripe_rests = 0;
    return options;
  }
  explicit CodingRig(ClusterOptions options = coded()) : LayerRig(std::move(options)) {
    rate(0);
    parts = band().columns;
    for (DiskId disk = 1; disk <= servers.size(); ++disk)
      if (std::ranges::count(parts, disk) == 0) parts.push_back(disk);
    for (uint16_t set = 0; set < 2 && parts.size() == 6; ++set)
      control.retarget({group, set}, {parts[set], parts[copy_a], parts[copy_b]});
    until([&] { return settled(); });
    shift = map::striping_of(control.map(), control.map().volumes.at(source)).first.index;
  }

  void until(const std::function<bool()>& holds, int line = __builtin_LINE()) {
    CAPTURE(line);
    REQUIRE(world.run_until(holds, seconds(30)));
  }
  // Ends with the event that passes the probe.
  void until_probe(std::string_view name, int line = __builtin_LINE()) {
    const auto& hits = probe_hits[probe_index(name)];
    until([&hits, before = hits.load()] { return hits.load() > before; }, line);
  }
  const map::Band& band() const { return control.map().bands.at({group, 0}); }
  ServerProcess& server(uint32_t part) { return servers[parts[part] - 1u]; }
  store::Store& store_of(uint32_t part) { return *server(part).server->store(parts[part]); }
  void kill(uint32_t part) { end_server(server(part), Death::power); }
  // Also when the map has not heard yet that they had ended.
  void heal() {
    for (ServerProcess& process : servers) start_server(process);
    const auto serves = [this](const ServerProcess& process) {
      return control.map().services.at(process.id).start_id == process.start_id &&
             control.map().disk_serves(process.disks[0]) && !process.server->disks().empty();
    };
    until([&] { return std::ranges::all_of(servers, serves) && settled(); });
  }
  void clog(uint32_t from, uint32_t to, int ms) {
    world.net().clog(server(from).ip, server(to).ip, milliseconds(ms));
  }
  void stall(uint32_t part, int ms) {
    world.disks().stall(server(part).paths[0], milliseconds(ms));
  }
  // Its server stays down.
  void replace(uint32_t part) {
    kill(part);
    until([&] { return !control.map().disks.at(parts[part]).up; });
    REQUIRE(control.replace_disk(parts[part]).ok());
    world.disks().wipe(server(part).paths[0]);
    format_disk(server(part), 0);
  }
  void rate(uint64_t bytes_per_second, uint8_t k = 2) {
    agree(map::SetCoding{group, k, 0, bytes_per_second});
  }
  void go() { rate(map::coding_bytes_per_second); }

  VolumeId top() const { return map::layer_of(control.map(), source); }
  ObjectId object(uint32_t member, VolumeId layer = 0) const {
    return {layer == 0 ? top() : layer, 2 + member - shift};
  }
  uint64_t at(uint32_t member, uint32_t block) const {
    return uint64_t{object(member, source).index} * limits::blocks_per_object + block;
  }
  // Without waiting. `image` has it from now on.
  void begin_put(uint32_t member, uint32_t first, uint32_t count) {
    Buffer& data = buffers.emplace_back(Buffer::allocate(size_t{count} * limits::block_bytes));
    for (uint32_t i = 0; i < count; ++i) {
      const uint64_t block = at(member, first + i);
      encode_stamp(data.mutable_bytes().subspan(i * limits::block_bytes, limits::block_bytes),
                   {source, block}, ++last_stamp);
      image[block] = {source, last_stamp};
    }
    ++puts_open;
    clients[0].volume->write(at(member, first) * limits::block_bytes, data.bytes(),
                             [this](const Status& status) { puts_open -= status.ok() ? 1 : 0; });
  }
  void put(uint32_t member, uint32_t first, uint32_t count) {
    begin_put(member, first, count);
    until([&] { return puts_open == 0; });
  }
  void fill() { put(0, 0, 8), put(1, 0, 8); }
  void drop(uint32_t member, uint32_t first, uint32_t count) {
    discard(0, at(member, first), count);
    for (uint32_t i = 0; i < count; ++i) image.erase(at(member, first + i));
  }
  // The first block that is not as it should be; empty: none. One read of each member.
  std::string wrong(size_t client, const Image& wanted) {
    for (const uint32_t member : {0, 1}) {
      const Buffer data = Buffer::allocate(size_t{window} * limits::block_bytes);
      Status outcome;
      bool done = false;
      clients[client].volume->read(
          at(member, 0) * limits::block_bytes, data.mutable_bytes(),
          [&](Status status) { outcome = std::move(status), done = true; });
      if (const Status status = end_of(outcome, done); !status.ok())
        return status.error().message();
      for (uint32_t i = 0; i < window; ++i) {
        const auto found = wanted.find(at(member, i));
        const Who who = found == wanted.end() ? Who{source, 0} : found->second;
        const Bytes block = data.bytes().subspan(i * limits::block_bytes, limits::block_bytes);
        if (decode_stamp(block, {who.first, at(member, i)}) != who.second)
          return "block " + std::to_string(i) + " of member " + std::to_string(member);
      }
    }
    return "";
  }
  std::string wrong() { return wrong(0, image); }
  // By parity alone; afterwards all run again.
  std::string wrong_without_data() {
    kill(0), kill(1);
    const std::string found = wrong();
    heal();
    return found;
  }

  static size_t blocks_in(store::Store& store, ObjectId object) {
    store::BlockSet present;
    store.add_present(object, 0, limits::blocks_per_object, present);
    return present.count();
  }
  store::Store& leader(uint32_t member) {
    const DiskId disk = control.map().sets.at({group, uint16_t(member)}).acting.front();
    return *servers[disk - 1u].server->store(disk);
  }
  size_t plain(uint32_t member, VolumeId layer = 0) {
    return blocks_in(leader(member), object(member, layer));
  }
  bool noted(uint32_t member) {
    return blocks_in(leader(member), stripe::note_of(object(member), 2).object) > 0;
  }
  // What the disk has in columns: blocks of data or parity, without heads.
  size_t column(uint32_t part) {
    store::Store* const store = server(part).up ? server(part).server->store(parts[part]) : nullptr;
    size_t blocks = 0;
    if (store == nullptr) return 0;
    for (const store::SetRecord& record : store->sets())
      for (const ObjectId id : store->changed_objects(record.set, {}, {}, SIZE_MAX))
        if (map::is_column(record.set) && stripe::kind_of(id) != stripe::Kind::head)
          blocks += blocks_in(*store, id);
    return blocks;
  }
  using Four = std::array<size_t, 4>;
  void until_columns(Four blocks, int line = __builtin_LINE()) {
    until([&] { return Four{column(0), column(1), column(p), column(q)} == blocks; }, line);
  }
  bool lends(uint32_t part) {
    return server(part).up && server(part).server->open_work().find("loans") != std::string::npos;
  }
  void until_no_loans() {
    until([&] { return !lends(0) && !lends(1); });
  }
  // Until nothing of the layer is plain.
  void code(VolumeId layer = 0) {
    go();
    until([&] { return plain(0, layer) + plain(1, layer) == 0; });
    rate(0);
    until_no_loans();
  }
  // Both have lent what fill() wrote, and the coder has fetched it; its parity takes so long. No
  // further stripe is begun.
  void hold_lent(int ms = 700) {
    go();
    until([&] { return lends(0); });
    clog(0, p, ms), clog(0, q, ms);
    rate(0);
    until_columns({8, 8, 0, 0});
    world.run_for(milliseconds(30));
  }
  void rot(uint32_t part, ObjectId stored, uint16_t block) {
    const auto place = store::locate(store_of(part), stored, block);
    REQUIRE(place.has_value());
    world.disks().corrupt(server(part).paths[0], place->device_offset, 512);
  }
  // So that the primaries have nothing in memory.
  void restart_leaders() {
    for (const uint32_t member : {0, 1}) kill(member), heal();
  }

  std::vector<DiskId> parts;
  uint16_t shift = 0;
  Image image;  // of the volume
  std::deque<Buffer> buffers;
  uint32_t puts_open = 0;
};

}  // namespace sp::sim
