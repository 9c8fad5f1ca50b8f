// sp-mgmt: the management service: the control API over HTTP. Runs on several nodes; one of them is
// active.
//   sp-mgmt [--node N] [--config PATH] [--is-active | --unlock PATH]
// Exit codes: 0 ended by a signal, or it is active; 4 it is not; others: sp(7).
#include <fmt/format.h>
#include <malloc.h>

#include "audit/file_store_linux.h"
#include "mgmt/calls/live_series.h"
#include "mgmt/calls/usage_history.h"
#include "mgmt/http/member_links.h"
#include "mgmt/http/other_addresses.h"
#include "mgmt/http/server.h"
#include "mgmt/requests/core.h"
#include "mgmt/requests/gate.h"
#include "mgmt/service/mgmt_service.h"
#include "mgmt/service/unlocking.h"
#include "platform/base/buffer_source.h"
#include "platform/io/beat.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/active_mgmt.h"
#include "tools/cli/api_access.h"
#include "tools/cli/daemon.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/identity.h"
#include "tools/cli/text_file.h"
#include "tools/https/certificate_keeper_linux.h"
#include "tools/stats/live_load_linux.h"
#include "tools/usage/tenant_reports_linux.h"

using namespace sp;

namespace {

// Follows the files of the tokens, and has the gate write its lines.
class GateKeeper {
 public:
  GateKeeper(io::Host& host, cli::Config config)
      : host_(host), config_(std::move(config)), timer_(host.reactor) {}

  // A faulty second token does not keep the service from starting.
  Status start() {
    SP_TRY(const std::string first, first_token());
    const auto second = cli::load_second_token(config_);
    gate_->set_tokens(first, second.ok() ? *second : "");
    look();
    return {};
  }
  const std::shared_ptr<mgmt::Gate>& gate() const { return gate_; }

 private:
  static constexpr auto interval = io::beat_interval;
  static constexpr int looks_until_taken = 7;

  // Without the file, the tokens of the map and the local socket remain. A file that vanishes while
  // the service runs is taken for an accident.
  Result<std::string> first_token() const {
    auto token = cli::load_token(config_);
    const bool is_missing = !token.ok() && token.error().code() == Code::not_found;
    return is_missing && !gate_->holds_first() ? std::string() : token;
  }

  // What the files say counts once it has lasted: they are exchanged in several steps.
  Status read_tokens() {
    const int looks = std::exchange(looks_, 0);
    SP_TRY(const std::string first, first_token());
    SP_TRY(const std::string second, cli::load_second_token(config_));
    const std::string read = first + " " + second;
    looks_ = std::exchange(read_, read) == read ? std::min(looks + 1, looks_until_taken) : 0;
    if (looks_ == looks_until_taken && gate_->set_tokens(first, second))
      host_.log.info("tokens have changed", {{"valid", second.empty() ? 1 : 2}});
    return {};
  }

  void look() {
    const Status read = read_tokens();
    const std::string trouble = read.ok() ? "" : read.error().message();
    if (std::exchange(trouble_, trouble) != trouble && !read.ok())
      host_.log.warning("the tokens stay as they were", {{"why", trouble}});
    gate_->report(host_.log, host_.clock.now());
    timer_.arm(io::until_beat(host_.clock, interval), [this] { look(); });
  }

  io::Host& host_;
  const cli::Config config_;
  io::Timer timer_;
  std::shared_ptr<mgmt::Gate> gate_ = std::make_shared<mgmt::Gate>();
  std::string read_, trouble_;
  int looks_ = 0;  // that have found `read_` again
};

// Gives the memory that moves have copied through back to the system. Otherwise the service keeps
// as many buffers of each size as any move ever had at once, with the gaps between them.
class MemoryKeeper {
 public:
  MemoryKeeper(io::Host& host, const member::Member& member)
      : member_(member), timer_(host.reactor) {
    // glibc would raise it when the first buffer is freed. Then the next ones spread the heap, and
    // each small thing that stays between them keeps a page.
    mallopt(M_MMAP_THRESHOLD, mapped_bytes_least);
    look();
  }

 private:
  static constexpr auto interval = std::chrono::seconds(2);
  static constexpr int mapped_bytes_least = 128 << 10;  // what glibc begins with

  // A move may begin and end between two looks, but not without a change of the map.
  void look() {
    timer_.arm(interval, [this] { look(); });
    const map::Map& map = member_.map();
    if (!map.moves.empty() || std::exchange(index_, map.index) == map.index) return;
    set_buffer_source(buffer_source());  // frees those that are kept for reuse
    malloc_trim(0);
  }

  const member::Member& member_;
  io::Timer timer_;
  uint64_t index_ = 0;  // of the map, when memory was last given back
};

struct Running {
  std::unique_ptr<GateKeeper> keeper;
  std::unique_ptr<mgmt::MgmtService> service;
  std::unique_ptr<MemoryKeeper> memory;
  std::unique_ptr<mgmt::HttpServer> http;  // destroyed first: it hands requests to the service
  std::unique_ptr<mgmt::HttpServer> floating;
  std::unique_ptr<mgmt::OtherAddresses> others;
  std::vector<std::unique_ptr<mgmt::HttpServer>> extras;
};

// The local socket and tls_port. The service runs without them if it cannot have them.
std::vector<io::Address> extra_addresses(const cli::Config& config, const cli::NodeConfig& node) {
  std::vector<io::Address> addresses;
  if (config.tls_port != 0) {
    addresses = cli::addresses_of(node, config.tls_port);
    if (!config.floating_address.empty())
      addresses.push_back({config.floating_address, config.tls_port});
  }
  addresses.push_back({cli::local_socket_path(config, node)});
  return addresses;
}

mgmt::SeriesPlaces series_places(const cli::Config& config) {
  return {config.second_series, config.minute_series, [config] {
            const auto authorization = cli::series_authorization(config);
            return authorization.ok() ? *authorization : "";
          }};
}

Result<cli::NodeConfig> management_node(const cli::ClusterOptions& cluster,
                                        const cli::Config& config) {
  SP_TRY(cli::NodeConfig node, cluster.own(config));
  if (node.mgmt) return node;
  return Error(Code::invalid, "node " + std::to_string(node.id) +
                                  " is not configured for management: set mgmt = true in " +
                                  config.path);
}

struct Unlocking {
  std::unique_ptr<member::Member> member;
  io::TaskGroup tasks;
};

Result<std::shared_ptr<void>> unlock(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                     const std::string& path) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, management_node(cluster, config));
  SP_TRY(const std::string text, cli::read_piped_text(path));
  std::vector<std::string> names;
  for (const cli::Line& line : cli::filled_lines(text)) names.push_back(line.text);
  if (const Status active = cli::check_active_mgmt(cluster);
      active.ok() || active.error().code() == Code::transient)
    return Error(Code::refused, "the management service of this node runs: stop it first");
  SP_TRY(member::Options options,
         cli::member_options(daemon.host(), config, node, ServiceKind::mgmt, 1,
                             {node.address, node.api_port}));
  options.with_buckets = true;
  const auto running = std::make_shared<Unlocking>();
  member::Member::Events events;
  events.map_changed = [](const std::vector<map::Change>&) {};
  events.make_report = [self = running.get()] {
    return member::Report{.fenced_index = self->member->map().index};
  };
  running->member = member::Member::start(daemon.host(), options, std::move(events));
  running->tasks.add(mgmt::unlock_snapshots(daemon.host(), *running->member, std::move(names)),
                     [&daemon](const Result<size_t>& count) {
                       if (count.ok()) fmt::print("unlocked snapshots: {}\n", *count);
                       daemon.finish(count.ok() ? Status() : count.error());
                     });
  return std::shared_ptr<void>(running);
}

Result<std::shared_ptr<void>> start(cli::Daemon& daemon, const cli::ClusterOptions& cluster) {
  SP_TRY(const cli::Config config, cluster.load());
  SP_TRY(const cli::NodeConfig node, management_node(cluster, config));
  auto running = std::make_shared<Running>();
  running->keeper = std::make_unique<GateKeeper>(daemon.host(), config);
  SP_CHECK(running->keeper->start());
  const io::Address address{node.address, node.api_port};
  SP_TRY(member::Options options,
         cli::member_options(daemon.host(), config, node, ServiceKind::mgmt, 1, address));
  const auto keyring = cli::node_keyring(config, node, api::Purpose::api);
  const auto certificates = std::make_shared<https::CertificateKeeper>(config, node.id, keyring);
  mgmt::Access access{running->keeper->gate(), config.careful_by_default};
  access.certificate_warnings = [certificates] { return certificates->warnings(); };
  auto post = [&real = daemon.real()](Callback<void()> work) {
    real.post_from_other_thread(std::move(work));
  };
  access.links = mgmt::make_member_links(keyring, post);
  access.node_keys = options.key.node_keys;
  access.audit = audit::open_store(daemon.real(), {audit::directory_in(node.state_dir),
                                                   options.self.service, config.audit_bytes});
  running->service = std::make_unique<mgmt::MgmtService>(
      daemon.host(), options, "", config.keep_deleted, series_places(config), access,
      [config, node = node.id] { return cli::claim_client_instance(config, node); });
  running->service->api().core().shared<mgmt::LiveSeries>().curve =
      std::bind_front(&stats::LiveLoad::curve, std::make_shared<stats::LiveLoad>(config, node.id));
  running->service->api().core().shared<mgmt::UsageHistory>().report =
      std::bind_front(&usage::TenantReports::report,
                      std::make_shared<usage::TenantReports>(config, daemon.host().clock, post));
  running->memory = std::make_unique<MemoryKeeper>(daemon.host(), running->service->member());
  auto handle = [service = running->service.get()](api::Request request,
                                                   Callback<void(api::Response)> done) {
    service->handle(std::move(request), std::move(done));
  };
  // A service that nobody can ask must not stay the active one.
  mgmt::HttpOptions http{.ended = [&daemon](Error error) { daemon.finish(std::move(error)); },
                         .gate = running->keeper->gate()};
  http.tls.keyring = keyring;
  http.audit = access.audit;
  http.tls_state = [certificates] { return certificates->state_json(); };
  if (config.web) http.page = mgmt::installed_page();
  http.floating = !node.other_addresses.empty();  // the first network may be down
  SP_TRY(running->http, mgmt::HttpServer::start(address, post, handle, http));
  http.floating = true;
  running->others = std::make_unique<mgmt::OtherAddresses>(
      daemon.host(), running->service->member(), node.id, cli::addresses_of(node, node.api_port),
      [post, handle, http](const io::Address& other) {
        return mgmt::HttpServer::start(other, post, handle, http);
      });
  if (!config.floating_address.empty()) {
    SP_TRY(running->floating,
           mgmt::HttpServer::start({config.floating_address, config.api_port}, post, handle, http));
  }
  for (const io::Address& extra : extra_addresses(config, node)) {
    http.tls.refuses_clear = extra.port != 0;
    if (auto server = mgmt::HttpServer::start(extra, post, handle, http); server.ok())
      running->extras.push_back(std::move(*server));
    else
      daemon.host().log.warning("the API is not served at this address",
                                {{"address", extra.text()}, {"why", server.error().message()}});
  }
  daemon.show(config.cluster_id, options.self.service, running->service.get());
  daemon.ready("answers on " + address.text());
  return std::shared_ptr<void>(std::move(running));
}

}  // namespace

int main(int argc, char** argv) {
  cli::Options options("sp-mgmt",
                       "Run the management service, which serves the control API over HTTP.");
  cli::ClusterOptions cluster;
  cli::DaemonOptions service;
  cluster.add(options);
  service.add(options);
  bool is_active = false;
  options.flag("--is-active", is_active,
               "Do not start the service. Exit with 0 if the management service of this node is "
               "the active one.");
  std::string unlocked;
  options.text("--unlock", "PATH", unlocked,
               "Do not start the service. End the locks of the snapshots that this file names, one "
               "on each line; - means standard input.");
  options.run([&] {
    if (!unlocked.empty()) {
      service.once = true;
      return cli::run_daemon("sp-mgmt", service, [&](cli::Daemon& daemon) {
        return unlock(daemon, cluster, unlocked);
      });
    }
    if (is_active) {
      const Status active = cli::check_active_mgmt(cluster);
      return active.ok() ? int{cli::exit_done} : cli::fail("sp-mgmt", active.error());
    }
    return cli::run_daemon("sp-mgmt", service.on_node(cluster),
                           [&](cli::Daemon& daemon) { return start(daemon, cluster); });
  });
  return options.execute(argc, argv);
}
