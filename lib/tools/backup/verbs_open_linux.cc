// The verb `open`: serves the volumes of a stored point over NBD, until it is stopped.
#include <fmt/format.h>

#include <cctype>
#include <cstdlib>
#include <filesystem>

#include "access/attach/nbd_server.h"
#include "backup/stores/part_packer.h"
#include "backup/stores/stored_device.h"
#include "tools/backup/choice.h"
#include "tools/backup/file_cache.h"

namespace sp::backup {

namespace {

constexpr uint64_t usual_cache_bytes = uint64_t{1} << 30;
constexpr auto repeated_report_pause = std::chrono::minutes(1);
constexpr size_t reports_max = 1000;

std::string uri_text(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    const bool is_plain = std::isalnum(static_cast<unsigned char>(c)) != 0 ||
                          std::string_view("/-._~@").find(c) != std::string_view::npos;
    escaped += is_plain ? std::string(1, c) : fmt::format("%{:02X}", static_cast<unsigned char>(c));
  }
  return escaped;
}

// An overlay remembers its address, so an address must never mean another content. The identity of
// a snapshot is the same in each store, and no other snapshot gets it.
std::string export_name_of(const stores::StoredSnapshot& snapshot) {
  const std::string ending = "@" + snapshot.identity;
  return volume_of(snapshot).substr(0, limits::name_bytes_max - ending.size()) + ending;
}

Result<std::unique_ptr<stores::PartCache>> cache_for(const std::vector<stores::Chain>& chains,
                                                     const Values& values) {
  uint64_t stored_bytes = 0;
  for (const stores::Chain& chain : chains)
    for (const stores::StoredSnapshot& snapshot : chain)
      for (const stores::PartName& part : snapshot.parts) stored_bytes += part.size_bytes;
  // Parts without an index are packed again, which can make them a little larger.
  const uint64_t enough_bytes = 2 * stored_bytes + stores::frame_bytes_usual;
  const char* const temporary = std::getenv("TMPDIR");
  const std::string usual = temporary != nullptr && *temporary != '\0' ? temporary : "/var/tmp";
  return open_file_cache(values.cache_directory.empty() ? usual : values.cache_directory,
                         std::min(values.cache_bytes.value_or(usual_cache_bytes), enough_bytes));
}

// Many reads meet the same trouble.
stores::StoredDevice::Report reporter(io::Clock& clock) {
  return [&clock, told = std::map<std::string, io::Instant>()](const std::string& text) mutable {
    if (told.contains(text) && clock.now() - told[text] < repeated_report_pause) return;
    if (told.size() == reports_max) told.clear();
    told[text] = clock.now();
    fmt::print(stderr, "sp-backup: {}\n", text);
  };
}

Status serve(Session& session, const stores::StoredPoint& point, const Values& values,
             const cli::OutputOptions& output) {
  io::Host& host = session.host();
  SP_TRY(auto chains, session.wait(get_chains(*point.index, point.name.id)));
  std::erase_if(chains, is_of_definition);
  SP_TRY(const auto cache, cache_for(chains, values));
  stores::PartSource source(host.reactor, *point.index, *cache);
  attach::NbdServer server(host);
  std::deque<stores::StoredDevice> devices;  // they go first, and drop their completions
  std::error_code ignored;
  const std::string socket = std::filesystem::absolute(values.socket, ignored).lexically_normal();
  cli::Table table({{"entity", "ENTITY"},
                    {"point", "POINT"},
                    {"volume", "VOLUME"},
                    {"size", "SIZE"},
                    {"uri", "URI"}});
  for (stores::Chain& chain : chains) {
    const std::string name = export_name_of(chain.back());
    table.add({point.entity(), point.slot(), volume_of(chain.back()),
               cli::Bytes64{chain.back().size_bytes},
               fmt::format("nbd+unix:///{}?socket={}", uri_text(name), uri_text(socket))});
    devices.emplace_back(host.reactor, source, std::move(chain), reporter(host.clock));
    SP_CHECK(server.add_export({.name = name,
                                .description = fmt::format("{} {}", point.entity(), point.slot()),
                                .read_only = true,
                                .device = &devices.back(),
                                .needs_name = true}));
  }
  return session.run_until_signal([&]() -> Status {
    SP_CHECK(server.listen({socket}));
    table.print(output);
    std::fflush(stdout);
    return {};
  });
}

}  // namespace

Status check_open_words(const Values& values) {
  if (values.socket.empty()) return Error(Code::invalid, "name a path for the socket");
  if (values.cache_bytes.value_or(usual_cache_bytes) < 2 * stores::cache_bytes_min)
    return Error(Code::invalid, "--cache-size: give at least 256M");
  return {};
}

Status open(cli::Remote& remote, const Values& values) {
  Session session(remote, values);
  const auto work = [&](const care::StoreConfig&, stores::ObjectStore& objects) -> Status {
    stores::Catalogue catalogue(objects);
    SP_TRY(const stores::StoredPoint* const point, point_meant(session, catalogue, values, ""));
    return while_in_use(session, *point,
                        [&] { return serve(session, *point, values, remote.output); });
  };
  return session.for_each_store(Session::Needs::store_only, work);
}

}  // namespace sp::backup
