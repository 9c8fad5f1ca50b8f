// The files of the audit log: chains, rotation, damage, paging, and a directory that fails.
#include <doctest/doctest.h>

#include <filesystem>
#include <fstream>

#include "audit/chain_writer_linux.h"
#include "audit/file_store_linux.h"
#include "platform/io/linux/real_host.h"

namespace sp::audit {
namespace {

namespace fs = std::filesystem;

struct Directory {
  std::string path = (fs::temp_directory_path() / "sp-audit-XXXXXX").string();
  Directory() { REQUIRE(mkdtemp(path.data()) != nullptr); }
  ~Directory() { fs::remove_all(path); }

  void write(int64_t from_ms, int64_t count, const char* chain = "a", int64_t step_ms = 1) const {
    ChainWriter writer(path, chain, 64 << 10);
    for (int64_t i = 0; i < count; ++i)
      REQUIRE(writer.append({.time_ms = from_ms + i * step_ms, .call = "VolumeCreate"}).ok());
  }
  ChainFiles files() const { return list_chains(path)->at("a"); }
  Verdict verdict() const { return verify_chains(path, {})->at(0); }
  bool has_fault(const char* text) const { return verdict().fault.find(text) != std::string::npos; }
  std::vector<std::string> lines() const {
    std::vector<std::string> all;
    std::ifstream in(files().begin()->second);
    for (std::string line; std::getline(in, line);) all.push_back(line + "\n");
    return all;
  }
  void replace(const std::vector<std::string>& all) const {
    std::ofstream out(files().begin()->second);
    for (const std::string& line : all) out << line;
  }
};

TEST_CASE("a chain continues over restarts and rotations, within its size") {
  const Directory directory;
  for (int64_t start = 0; start < 4; ++start) directory.write(1 + start * 100, 100);
  uint64_t bytes = 0;
  for (const auto& [first, path] : directory.files()) bytes += fs::file_size(path);
  CHECK(bytes <= 64 << 10);
  CHECK(directory.files().size() == files_kept);
  CHECK(directory.verdict().fault == "");
  CHECK(directory.verdict().first_ms > 1);
  CHECK(directory.verdict().last_ms == 400);
  fs::remove(directory.files().begin()->second);
  CHECK(directory.has_fault("records before"));
}

TEST_CASE("verification finds every changed byte, and removed, moved and forged lines") {
  const Directory directory;
  directory.write(1, 4);
  const std::vector<std::string> good = directory.lines();
  for (size_t at = 0; at < good[1].size(); ++at) {
    std::vector<std::string> changed = good;
    changed[1][at] ^= 1;
    directory.replace(changed);
    CHECK(directory.verdict().fault != "");
  }
  directory.replace({good[0], good[3]});
  CHECK(directory.has_fault("records 2 to 3 are missing"));
  directory.replace({good[1], good[2], good[3]});
  CHECK(directory.has_fault("records before 2"));
  directory.replace({good[0], good[1], good[3], good[2]});
  CHECK(directory.has_fault("record 3 follows record 4"));
  Head head{1, parse_line(good[0])->hash};
  directory.replace({good[0], chained_line({.time_ms = 2}, head), good[2], good[3]});
  CHECK(directory.has_fault("record 2 was replaced"));
}

TEST_CASE("verification finds that the newest files, or all files, were emptied") {
  const Directory directory;
  directory.write(1, 100);
  const ChainFiles files = directory.files();
  REQUIRE(files.size() >= 3);
  const uint64_t newest = files.rbegin()->first;
  // A crash or a full file system leaves the same: a new file without its first record.
  fs::resize_file(files.at(newest), 0);
  CHECK(directory.verdict().fault == "");
  for (auto file = std::next(files.rbegin()); file != files.rend(); ++file) {
    fs::resize_file(file->second, 0);
    CHECK(directory.verdict().fault == files.at(newest) + ": records " +
                                           std::to_string(file->first) + " to " +
                                           std::to_string(newest - 1) + " are missing");
  }
  for (const auto& [first, path] : files)
    if (first != newest) fs::remove(path);
  CHECK(directory.has_fault("records 1 to"));
}

TEST_CASE("a line that a crash has cut off at any byte does not break the chain") {
  const Directory directory;
  directory.write(1, 2);
  const std::vector<std::string> good = directory.lines();
  for (size_t size = 0; size < good[1].size(); ++size) {
    directory.replace({good[0], good[1].substr(0, size)});
    directory.write(3, 1);
    CHECK(directory.verdict().fault == "");
    CHECK(directory.verdict().records == (size + 1 == good[1].size() ? 3 : 2));
  }
}

// Writes `flushed` records, then ten more that are not flushed. Record N has the index N.
void write_until_power_fails(const Directory& directory, uint64_t flushed) {
  ChainWriter writer(directory.path, "a", 64 << 10);
  for (uint64_t index = 1; index <= flushed + 10; ++index) {
    REQUIRE(writer.append({.time_ms = 1, .index = index}).ok());
    if (index == flushed) REQUIRE(writer.flush().ok());
  }
}

TEST_CASE("a hole after a power failure is cut off, but zeros in flushed records are reported") {
  for (const uint64_t flushed : {0, 5})
    for (const size_t damaged : {0, 4, 5, 8}) {
      CAPTURE(flushed);
      CAPTURE(damaged);
      const Directory directory;
      write_until_power_fails(directory, flushed);
      std::vector<std::string> lines = directory.lines();
      std::fill(lines[damaged].begin() + (damaged % 2 ? 0 : 30), lines[damaged].end(), '\0');
      directory.replace(lines);
      ChainWriter writer(directory.path, "a", 64 << 10);
      REQUIRE(writer.append({.time_ms = 2}).ok());
      const bool is_hole = damaged >= flushed;
      CHECK(directory.verdict().fault.empty() == is_hole);
      CHECK(writer.last_index() ==
            (is_hole ? damaged : flushed + 10));  // a beacon replays the rest
    }
}

TEST_CASE("a hole in a file that was begun just before the power failure is cut off") {
  const Directory directory;
  write_until_power_fails(directory, 32);
  const auto [first, path] = *directory.files().rbegin();
  REQUIRE(first > 33);
  std::fstream(path) << std::string(100, '\0');
  directory.write(2, 1);
  CHECK(directory.verdict().fault == "");
  CHECK(directory.verdict().records == first);
}

TEST_CASE("a restart hides no damage that a power failure cannot cause") {
  const Directory directory;
  write_until_power_fails(directory, 5);
  std::vector<std::string> lines = directory.lines();
  SUBCASE("a changed record") { lines[8][10] = '7'; }
  SUBCASE("a removed record") { lines.erase(lines.begin() + 8); }
  SUBCASE("zeros without a mark") {
    fs::remove(directory.path + "/a.lock");
    lines[8][10] = '\0';
  }
  SUBCASE("zeros in what an earlier release wrote after a clean stop") {
    directory.replace({lines[0]});
    REQUIRE(ChainWriter(directory.path, "a", 64 << 10).load().ok());
    lines[8][10] = '\0';
  }
  directory.replace(lines);
  directory.write(2, 1);
  CHECK(directory.verdict().fault != "");
}

TEST_CASE("a copy with a byte order mark, CRLF and no last line end is intact") {
  const Directory directory;
  directory.write(1, 2);
  const std::vector<std::string> good = directory.lines();
  directory.replace(
      {"\xef\xbb\xbf", std::string(bare_line(good[0])), "\r\n", std::string(bare_line(good[1]))});
  CHECK(directory.verdict().fault == "");
  CHECK(read_page(directory.path, {})->records.size() == 2);
}

TEST_CASE("pages give each record of all chains once, while more are written") {
  const Directory directory;
  directory.write(1, 100, "a", 2);
  directory.write(2, 100, "b", 2);
  Query query{.since_ms = 11, .until_ms = 191, .limit = 7};
  int64_t expected_ms = 190;
  do {
    const Page page = *read_page(directory.path, query);
    CHECK(page.records.size() <= 7);
    for (const Record& record : page.records) CHECK(record.time_ms == expected_ms--);
    query.cursor = page.next;
    directory.write(50, 1);
  } while (!query.cursor.empty());
  CHECK(expected_ms == 10);
  CHECK(read_page(directory.path, {.cursor = "a x"}).error().code() == Code::invalid);
}

TEST_CASE("the hash for the journal is that of a flushed record") {
  const Directory directory;
  const auto host = io::RealHost::create();
  REQUIRE(host.ok());
  const auto store = open_store(**host, {directory.path, {ServiceKind::mgmt, 1, 1}, 1 << 20});
  const auto head = [&] { return store->health().flushed_heads.at(0).second; };
  const auto has_head = [&] { return head().sequence != 0; };
  while (!has_head()) (*host)->run_until(has_head, std::chrono::milliseconds(10));
  std::string name;
  uint64_t flushed_bytes = 0;
  std::ifstream(directory.path + "/mgmt-changes.lock") >> name >> flushed_bytes;
  CHECK(flushed_bytes == fs::file_size(directory.path + "/" + name));
  CHECK(head().hash == directory.verdict().hash);
}

TEST_CASE("a second writer of a chain is refused") {
  const Directory directory;
  ChainWriter first(directory.path, "a", 1 << 20), second(directory.path, "a", 1 << 20);
  CHECK(first.append({}).ok());
  CHECK_FALSE(second.append({}).ok());
}

TEST_CASE("records wait while they cannot be written, and the lost ones are counted") {
  const Directory directory;
  fs::remove(directory.path);
  std::ofstream(directory.path) << "no directory";
  const auto host = io::RealHost::create();
  REQUIRE(host.ok());
  auto store = open_store(**host, {directory.path, {ServiceKind::mgmt, 1, 1}, 1 << 20, 10});
  const auto has_tried = [&] { return store->health().has_tried; };
  for (int turn = 0; turn < 10'000 && !has_tried(); ++turn)
    (*host)->run_until(has_tried, std::chrono::milliseconds(1));
  CHECK(store->health().why != "");
  for (int i = 0; i < 30; ++i) store->append(Chain::changes, {.time_ms = 1});
  const uint64_t lost = store->health().lost;
  CHECK(lost >= 20);
  fs::remove(directory.path);
  store.reset();
  CHECK(directory.verdict().fault == "");
  CHECK(directory.verdict().lost == lost);
  CHECK(read_page(directory.path, {.until_ms = 2})->records.size() == 30 - lost);
  CHECK(read_page(directory.path, {.volume = "web"})->lost == lost);
  CHECK(read_page(directory.path, {.until_ms = 2, .volume = "web"})->lost == 0);
}

TEST_CASE("large records that cannot be written do not fill the memory") {
  const Directory directory;
  fs::remove(directory.path);
  std::ofstream(directory.path) << "no directory";
  const auto host = io::RealHost::create();
  REQUIRE(host.ok());
  auto store = open_store(**host, {directory.path, {ServiceKind::mgmt, 1, 1}, 1 << 30});
  Record large{.time_ms = 1};
  large.volumes.assign(named_volumes_max, {std::string(300, 'n'), std::string(300, 'i')});
  for (int i = 0; i < 200; ++i) store->append(Chain::changes, large);
  const uint64_t lost = store->health().lost;
  CHECK(lost >= 90);  // each has 600 KiB
  CHECK(lost < 150);

  fs::remove(directory.path);
  const auto is_written = [&] {
    const Health health = store->health();
    return health.waiting == 0 && health.why.empty();
  };
  while (!is_written()) (*host)->run_until(is_written, std::chrono::milliseconds(10));
  store->append(Chain::changes, large);
  CHECK(store->health().lost == lost);
  store.reset();
  CHECK(directory.verdict().lost == lost);
}

}  // namespace
}  // namespace sp::audit
