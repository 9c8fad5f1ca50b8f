// Fuzz target of what a site that is called reads. An input is the bytes of a session; or, behind a
// '+', pieces with a line ";" between them, which get their frames here: a question in JSON, or the
// lines of a stream's head, which gets a block and its checksums. Whatever comes, the session ends,
// what the cluster had stays as it was, and nothing is attached that is not the caller's. The
// replay fails when there is a verb to which no input got a good answer.
#include <fmt/format.h>

#include "access/client/memory_device.h"
#include "backup/sites/server.h"
#include "fuzz/parsers.h"
#include "platform/base/checksum.h"
#include "platform/base/versions.h"
#include "unit/mgmt/fake_member.h"

namespace {

using namespace sp;
using namespace sp::sites;
using test::require;

constexpr std::string_view verbs[] = {"hello",  "have", "receive", "name", "abandon",
                                      "expire", "list", "kin",     "give", "digest"};
std::set<std::string, std::less<>> answered_well;

class FakeHome final : public api::AsyncClient, public Home {
 public:
  explicit FakeHome(mgmt::test::Bench& bench) : Home(bench.host.host(), *this), bench_(bench) {
    bench.member.changed = [this] {
      bench_.api->map_changed();
      changed();
    };
  }
  ~FakeHome() override {
    bench_.member.changed = [] {};
  }

  const map::Map& map() const override { return bench_.member.row; }
  int64_t now_s() const override { return bench_.member.time().now_ms / 1000; }
  bool holds(VolumeId) const override { return false; }
  bool holds_any() const override { return false; }
  Task<Result<api::Value>> send(api::EncodedCall request) override {
    auto response = Task<api::Response>::from_callback([&](auto resolve) {
      bench_.api->handle({request.is_post ? "POST" : "GET", "/ctrl/1.0/" + request.path,
                          request.json, "secret-token"},
                         resolve);
    });
    co_await response;
    SP_AWAIT_DONE(io::next_turn(host().reactor));
    co_return value_of(response.value());
  }
  Task<Result<std::unique_ptr<Attached>>> attach(VolumeId volume, map::Rights) override {
    const map::Volume* const found = row(volume);
    require(found == nullptr || api::is_shared_with(*found, "berlin"));
    const uint64_t size = found == nullptr ? 0 : found->size_bytes;
    SP_AWAIT_DONE(io::next_turn(host().reactor));
    if (size == 0 || size > 1u << 30) co_return Error(Code::no_space, "not here");
    co_return std::make_unique<InMemory>(host(), size);
  }

 private:
  struct InMemory final : Attached {
    InMemory(io::Host& host, uint64_t size) : memory(host, size) {}
    client::BlockDevice& device() override { return memory; }
    client::MemoryDevice memory;
  };
  static Result<api::Value> value_of(const api::Response& response) {
    api::Value body = api::parse_json(response.body).value();
    if (response.status == 200) return body.take("data");
    return Error(response.status == 404 ? Code::not_found : Code::refused, response.body);
  }
  mgmt::test::Bench& bench_;
};

// A pause behind each piece lets its answer come.
struct Pieces final : replicate::ByteSource {
  Pieces(io::Host& host, std::deque<std::string> all) : timer(host.reactor), left(std::move(all)) {}
  void read(MutableBytes into, Callback<void(Result<size_t>)> done) override {
    wants = std::move(done);
    const bool pauses = !left.empty() && left.front().empty();
    if (pauses) left.pop_front();
    timer.arm(std::chrono::milliseconds(pauses ? 50 : 0), [this, into] {
      if (left.empty()) return wants.call_once(size_t{0});
      const size_t size = std::min(into.size(), left.front().size());
      std::copy_n(as_bytes(left.front()).begin(), size, into.begin());
      left.front().erase(0, size);
      wants.call_once(size);
    });
  }
  io::Timer timer;
  std::deque<std::string> left;
  Callback<void(Result<size_t>)> wants;
};

struct Heard final : replicate::ByteSink {
  Heard(io::Host& host, std::string& into) : timer(host.reactor), all(into) {}
  void write(Bytes head, Bytes, Callback<void(Status)> done) override {
    all.append(as_text(head));
    written = std::move(done);
    timer.arm({}, [this] { written.call_once(Status()); });
  }
  void write_zeros(uint64_t, Callback<void(Status)>) override { std::abort(); }
  void finish(Callback<void(Status)>) override { std::abort(); }
  io::Timer timer;
  std::string& all;
  Callback<void(Status)> written;
};

std::string framed(std::string_view kind, uint32_t number, std::string_view body) {
  return frame_head(kind, number, body.size()).append(body);
}

std::string stream_of(std::string_view head) {
  using replicate::RecordType;
  std::string stream("SPSTREAM\1\0\0\0\0\0\0\0", 16);
  uint64_t digest = 0;
  const auto add = [&](RecordType type, uint64_t offset, uint64_t size, std::string_view payload) {
    replicate::RecordHeader made{0x52535053, type, static_cast<uint32_t>(payload.size()), 0, offset,
                                 size,       0};
    made.checksum = crc64(as_bytes(payload), crc64(struct_bytes(made).first(32)));
    stream.append(as_text(struct_bytes(made))).append(payload);
    digest = crc64(struct_bytes(made.checksum), digest);
  };
  add(RecordType::head, 0, 0, std::string(head) + "\n");
  add(RecordType::data, 4096, 4096, std::string(4096, 'x'));
  add(RecordType::end, 2, 4096, std::string(as_text(struct_bytes(digest))));
  return stream;
}

// `asked`: the verbs, by their numbers.
std::deque<std::string> session_of(std::string_view input, std::vector<std::string>& asked) {
  if (!input.starts_with('+')) return {std::string(input)};
  std::deque<std::string> pieces;
  for (input.remove_prefix(1); !input.empty() && pieces.size() < 24;) {
    const std::string_view piece = input.substr(0, input.find("\n;\n"));
    input.remove_prefix(std::min(piece.size() + 3, input.size()));
    const auto number = static_cast<uint32_t>(pieces.size() + 1);
    const auto json = api::parse_json(piece);
    asked.push_back(json.ok() ? (*json)["verb"].text_or_empty() : "receive");
    pieces.push_back(json.ok() ? framed("call", number, piece)
                               : framed("call", number, R"({"verb":"receive"})") +
                                     framed("data", number, stream_of(piece)) +
                                     framed("over", number, ""));
  }
  return pieces;
}

void furnish(mgmt::test::Bench& bench) {
  map::Map& map = bench.member.row;
  map.cluster.id = 1;
  map.cluster.feature_level = feature_level_least;
  map.buckets[api::sites_bucket].pairs["berlin"] =
      "[site:berlin]\nid = 2.b\naccept = gold backups\nroom = 1M\nmin-delete-delay = 7d\n";
  bench.start("POST", "VolumeSnapshot/alpha", R"({"name":"secret"})");
  bench.settle();
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  mgmt::test::Bench bench;
  furnish(bench);
  const auto before = bench.member.row.volumes;
  std::vector<std::string> asked;
  std::string heard;
  FakeHome home(bench);
  const std::string_view input(reinterpret_cast<const char*>(data), std::min<size_t>(size, 65536));
  Server server(home, "berlin",
                {std::make_unique<Pieces>(home.host(), session_of(input, asked)),
                 std::make_unique<Heard>(home.host(), heard)});
  require(
      bench.world.run_until([&] { return server.session().is_done(); }, std::chrono::minutes(10)));
  for (size_t i = 0; i < asked.size(); ++i)
    if (heard.find(fmt::format("good {:08x} ", i + 1)) != std::string::npos)
      answered_well.insert(asked[i]);
  const map::Map& map = bench.member.row;
  for (const auto& [id, row] : before) {
    require(map.volumes.contains(id) && map.volumes.at(id).name == row.name);
    require(map.volumes.at(id).tags == row.tags && row_of(map, row).delete_at_s == 0);
  }
  for (const auto& [id, row] : map.volumes) {
    if (before.contains(id)) continue;
    require(row.name.starts_with("berlin:") && api::tag_of(row, care::tag::from) == "berlin");
    const int64_t date_s = row_of(map, row).delete_at_s;
    require(date_s == 0 || date_s > home.now_s() + 6 * int64_t{86400});
  }
  return 0;
}
// Of replay.cc.
extern int (*fuzz_unreached)();
int (*fuzz_unreached)() = [] {
  for (size_t i = 0; i < std::size(verbs); ++i)
    if (!answered_well.contains(verbs[i])) return static_cast<int>(i);
  return -1;
};
