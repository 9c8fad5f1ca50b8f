// One bad sector in each page of a disk's metadata in turn: what a scrub, an opening and a rewrite
// make of it.
#include <doctest/doctest.h>

#include <map>

#include "crash/store/store_rig.h"
#include "storage/store/damage.h"
#include "storage/store/scrubbing.h"
#include "storage/store/slot_table.h"

namespace sp::test::bad_sector {
namespace {

constexpr SetId the_set{1, 0};
constexpr ObjectId the_object{9, 4};
constexpr uint16_t block_count = 140;
constexpr uint64_t write_count = 24;

disk::Layout the_layout() { return with_caps(small_layout(128, 160, chunks_with_bits)); }

// The first write has all blocks. Later ones replace a few again and again, and so reuse slots.
uint16_t block_of_write(uint64_t number) { return static_cast<uint16_t>(number % 5 * 30); }

void write_history(StoreRig& rig) {
  REQUIRE(rig.open().ok());
  REQUIRE(rig.put_set({the_set, 1}).ok());
  for (const uint16_t first : {uint16_t{0}, uint16_t{block_count / 2}})
    REQUIRE(rig.write(the_object, first, block_count / 2, Version(1, 1 + first), 0).ok());
  for (uint64_t n = 1; n <= write_count; ++n) {
    REQUIRE(rig.write(the_object, block_of_write(n), 3, Version(2, n), n).ok());
    rig.store->decide(the_set, Version(2, n));
    if (n % 2 == 0) rig.settle();
    if (n == 2 || n == 6) REQUIRE(rig.checkpoint().ok());
  }
}

FakeMedium used_disk(bool saves_index, bool is_encrypted = false) {
  FakeMedium medium = StoreRig::formatted(the_layout(), 3, is_encrypted);
  StoreRig rig(medium);
  write_history(rig);
  if (saves_index) REQUIRE(rig.save_index().ok());
  rig.settle();
  medium.settle();
  return medium;
}

// Those that lack the content of their newest write.
size_t wrong_blocks(StoreRig& rig) {
  std::map<uint16_t, std::pair<uint64_t, size_t>> newest;
  for (uint16_t block = 0; block < block_count; block += 7)
    newest[block] = {0, block % (block_count / 2)};
  for (uint64_t n = 1; n <= write_count; ++n)
    for (uint16_t i = 0; i < 3; ++i) newest[block_of_write(n) + i] = {n, i};
  rig.store->decide(the_set, Version(2, write_count));
  return static_cast<size_t>(std::ranges::count_if(newest, [&](const auto& row) {
    const StoreRig::Read read = rig.read(the_object, row.first);
    return !read.status.ok() || !read.holds(row.second.first, row.second.second);
  }));
}

// All that were ever written, outside the data.
std::vector<uint64_t> metadata_pages(const FakeMedium& medium) {
  const disk::Layout layout = the_layout();
  std::vector<uint64_t> pages;
  for (uint64_t at = 0; at < layout.device_bytes; at += 4096)
    if (at - layout.data_offset >= layout.data_bytes &&
        load<uint64_t>(Bytes(medium.bytes).subspan(at)) != 0)
      pages.push_back(at);
  return pages;
}

bool is_in_log(uint64_t page) { return page - the_layout().log_offset < the_layout().log_bytes; }

void spoil(FakeMedium& medium, uint64_t offset) {
  std::fill_n(medium.bytes.begin() + static_cast<ptrdiff_t>(offset), 512, std::byte{'x'});
}

void scrub(StoreRig& rig) {
  for (store::ScrubPlace place; place.part != store::ScrubPlace::Part::end; rig.settle())
    store::scrub_metadata(*rig.store, place, 8, [&](store::ScrubPlace next) { place = next; });
}

Status rewrite(StoreRig& rig) {
  const store::Rewrite how{
      {the_set},
      [](SetId set, ObjectId) { return set; },
      [](store::SetRecord found) {
        return store::SetRecord{found.set, 2, true, store::complete_to_nothing};
      },
      [](SetId) { return true; }};
  return rig.blocking([&](auto done) { store::rewrite(*rig.store, how, done); });
}

// From the table and the whole log, without the saved index.
size_t wrong_blocks_after_crash(FakeMedium medium) {
  medium.unflushed.clear();
  StoreRig rig(medium);
  rig.options.ignore_saved_index = true;
  REQUIRE(rig.open().ok());
  const store::Stats stats = rig.store->stats();
  CHECK_EQ(stats.blocks_used + stats.blocks_free, stats.blocks_total);
  return wrong_blocks(rig);
}

TEST_CASE("a scrub repairs a bad sector in any page of metadata, and counts it once") {
  const FakeMedium good = used_disk(true);
  std::map<std::string, uint32_t> errors;  // by the magic of the page
  for (const uint64_t page : metadata_pages(good)) {
    CAPTURE(page);
    FakeMedium medium = StoreRig::formatted(the_layout());
    StoreRig rig(medium);
    write_history(rig);
    REQUIRE(rig.save_index().ok());
    medium.settle();
    const std::string magic(as_text(Bytes(medium.bytes).subspan(page, 6)));
    spoil(medium, page);
    scrub(rig);
    if (store::take_metadata_errors(*rig.store) > 0) ++errors[magic];
    scrub(rig);
    CHECK_EQ(store::take_metadata_errors(*rig.store), 0);
    CHECK_EQ(wrong_blocks_after_crash(medium), 0);
  }
  CHECK(errors["/SPLOG"] >= 9);
  CHECK_EQ(errors["/SPTAB"], 2);
  CHECK_EQ(errors["/SPOWN"], 1);
  CHECK_EQ(errors["/SPIDX"], 1);
}

TEST_CASE("after a clean stop, a bad sector in the log costs nothing, and is gone soon") {
  const FakeMedium good = used_disk(true);
  for (const uint64_t page : metadata_pages(good)) {
    if (!is_in_log(page)) continue;
    CAPTURE(page);
    FakeMedium medium = good;
    if (page / 4096 % 2 == 0) {
      spoil(medium, page);
    } else {
      medium.unreadable_from = page + 512;
      medium.unreadable_to = page + 1024;
    }
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    CHECK_EQ(wrong_blocks(rig), 0);
    rig.settle();
    if (page == newest_page(good).offset) medium.unreadable_to = 0;  // it was written again
    CHECK_EQ(wrong_blocks_after_crash(medium), 0);
  }
}

TEST_CASE("a clean stop does not depend on the log because the index is too large") {
  const disk::Layout layout = small_layout(128, 2400, chunks_with_bits);
  FakeMedium medium = StoreRig::formatted(layout);
  {
    StoreRig rig(medium);
    REQUIRE(rig.open().ok());
    for (uint32_t n = 1; n <= 16; ++n) REQUIRE(rig.write({9, n}, 0, 128, Version(1, n), n).ok());
    rig.store->decide(the_set, Version(1, 16));
    REQUIRE(rig.save_index().ok());
  }
  medium.settle();
  spoil(medium, layout.log_offset + uint64_t{5} * 4096);
  StoreRig rig(medium);
  REQUIRE(rig.open().ok());
  for (uint32_t n = 1; n <= 16; ++n) CHECK(rig.read({9, n}, 0).holds(n));
}

TEST_CASE("a gap in the log does not hide a lost table page") {
  FakeMedium medium = used_disk(true);
  spoil(medium, newest_page(medium).offset - uint64_t{3} * 4096);
  for (const uint64_t home : {0, 1}) spoil(medium, store::table_home_offset(the_layout(), 0, home));
  StoreRig rig(medium);
  const Status opened = rig.open();
  REQUIRE_FALSE(opened.ok());
  CHECK(opened.error().code() == Code::damaged);
}

TEST_CASE("after a crash, a bad sector in any page of metadata costs only what that page had") {
  for (const bool is_encrypted : {false, true}) {
    const FakeMedium good = used_disk(false, is_encrypted);
    size_t rewritten = 0;
    for (const uint64_t page : metadata_pages(good)) {
      CAPTURE(page);
      FakeMedium medium = good;
      spoil(medium, page + (is_encrypted ? 512 : 0));
      StoreRig rig(medium);
      rig.options.tolerates = store::Tolerance::all;
      rig.options.ignore_saved_index = true;
      REQUIRE(rig.open().ok());
      const size_t wrong = wrong_blocks(rig);
      if (rig.store->damage() == nullptr || page >= the_layout().index_offset) CHECK_EQ(wrong, 0);
      if (rig.store->damage() == nullptr) continue;
      if (is_in_log(page)) CHECK(wrong <= 6);
      REQUIRE(rewrite(rig).ok());
      CHECK_EQ(wrong_blocks_after_crash(medium), wrong);
      ++rewritten;
    }
    CHECK(rewritten >= 12);
  }
}

TEST_CASE("a crash in a rewrite leaves a disk that is damaged, or whose copies are outdated") {
  const FakeMedium good = used_disk(false);
  for (const uint64_t page :
       {newest_page(good).offset - uint64_t{5} * 4096, store::table_home_offset(the_layout(), 0, 2),
        store::bit_home_offset(the_layout(), 0, 2)}) {
    bool has_ended = false;
    for (uint64_t stop = 0; !has_ended; ++stop) {
      CAPTURE(page);
      CAPTURE(stop);
      FakeMedium medium = good;
      spoil(medium, page);
      size_t wrong = 0;
      {
        StoreRig rig(medium);
        rig.options.tolerates = store::Tolerance::all;
        rig.options.ignore_saved_index = true;
        REQUIRE(rig.open().ok());
        wrong = wrong_blocks(rig);
        medium.stop_at = medium.operations + stop;
        has_ended = rewrite(rig).ok();
      }
      medium.settle();
      medium.stop_at = UINT64_MAX;
      StoreRig rig(medium);
      rig.options.tolerates = store::Tolerance::all;
      rig.options.ignore_saved_index = true;
      REQUIRE(rig.open().ok());
      // Only the round that ends the rewrite may end the damage.
      if (rig.store->damage() == nullptr)
        CHECK(newest_page(medium).header.tail_lsn > newest_page(good).header.lsn);
      else
        REQUIRE(rewrite(rig).ok());
      CHECK(store::is_outdated(rig.store->set_record(the_set).value()));
      CHECK_EQ(wrong_blocks_after_crash(medium), wrong);
    }
  }
}

}  // namespace
}  // namespace sp::test::bad_sector
