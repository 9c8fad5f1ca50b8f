// Sums: servers keep them of what they answer reads from, and such a read needs no table page.
#include "coding_rig.h"
#include "storage/store/store_impl.h"

namespace sp::sim {
namespace {

ClusterOptions without_table_memory(ClusterOptions options) {
  options.store.table_bytes_max = 1;
  options.serve.scrub_period = {};  // it would have pages in memory
  return options;
}

// Servers have chosen their sums, and the entries of the table have left memory.
void let_tables_rest(Rig& rig) {
  rig.world.run_for(seconds(3));
  for (auto& process : rig.servers) {
    if (!process.server) continue;
    auto& store = static_cast<store::StoreImpl&>(*process.server->store(process.disks[0]));
    for (int lap = 0; lap < 3; ++lap) store.state().table().pages().trim();
  }
}

uint64_t reads_by_sums() { return probe_hits[probe_index("store_read_by_sums")]; }

TEST_CASE("sums: only the primary has them, and the next one learns them") {
  Rig rig(without_table_memory(quiet()));
  const auto stats = [&rig](size_t server) {
    return rig.servers[server].server->store(rig.servers[server].disks[0])->stats();
  };
  REQUIRE(rig.write(1, 11).ok());
  for (const size_t primary : {0, 1}) {
    CAPTURE(primary);
    let_tables_rest(rig);
    CHECK_GT(stats(primary).sums_bytes, 0);
    CHECK_EQ(stats(2).sums_bytes, 0);
    const uint64_t before = reads_by_sums();
    CHECK_EQ(rig.content(1), 11);
    CHECK_GT(reads_by_sums(), before);
    CHECK_EQ(stats(primary).reads_without_sums, 0);
    if (primary == 0) rig.end_server(rig.servers[0], Death::power);
    REQUIRE(rig.write(2, 12).ok());
  }
}

TEST_CASE("sums: columns of data have them, and those of parity do not") {
  CodingRig rig(without_table_memory(CodingRig::coded()));
  rig.fill();
  rig.code();
  rig.until_columns({8, 8, 8, 8});
  let_tables_rest(rig);
  const uint64_t before = reads_by_sums();
  const uint64_t elsewhere = probe_hits[probe_index("serve_coded_read_goes_elsewhere")];
  CHECK_EQ(rig.wrong(), "");
  CHECK_GE(reads_by_sums(), before + 2);
  CHECK_EQ(probe_hits[probe_index("serve_coded_read_goes_elsewhere")], elsewhere);
  for (const uint32_t part : {CodingRig::p, CodingRig::q})
    CHECK_EQ(rig.store_of(part).stats().sums_bytes, 0);
}

}  // namespace
}  // namespace sp::sim
