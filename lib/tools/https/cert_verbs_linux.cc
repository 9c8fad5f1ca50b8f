#include <fmt/chrono.h>
#include <fmt/format.h>

#include <cerrno>
#include <cstdio>
#include <set>

#include "platform/os/os_linux.h"
#include "tools/cli/node_keys.h"
#include "tools/https/cert_verbs.h"
#include "tools/https/files_linux.h"
#include "tools/https/survey_linux.h"

namespace sp::https {

namespace {

Status print_whole(const std::string& text) {
  if (std::fputs(text.c_str(), stdout) >= 0 && std::fflush(stdout) == 0) return {};
  return os::system_error("write the output", errno);
}

std::string expiry_text(std::time_t expiry) {
  std::tm parts{};
  if (expiry <= 0 || gmtime_r(&expiry, &parts) == nullptr) return "-";
  return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", parts);
}

bool is_enrolled(const wire::TrustList& trust, NodeId node) {
  const auto row = trust.nodes.find(node);
  return row != trust.nodes.end() && !row->second.keys.empty();
}

Result<wire::TrustList> trust_with_keys(const cli::Config& config, NodeId node) {
  SP_TRY(wire::TrustList trust, cli::host_trust(config, node));
  if (!trust.nodes.empty()) return trust;
  return Error(Code::not_found,
               "this host does not have the keys of the nodes. Run the command on a node: "
               "see sp-tls(7)");
}

}  // namespace

Status list_certificates(const cli::Config& config, NodeId node, const cli::OutputOptions& output) {
  cli::Table table({{"node", "NODE"},
                    {"connection", "CONNECTION"},
                    {"certificate", "CERTIFICATE"},
                    {"expires", "EXPIRES"},
                    {"fingerprint", "SHA-256"},
                    {"trouble", "TROUBLE"}});
  bool has_answer = false;
  for (const auto& [id, answer] :
       survey(config, cli::api_transport(config, node), api::Purpose::api, api::tls_path)) {
    const auto parsed = api::parse_json(answer.body);
    const api::Value state = parsed.ok() ? *parsed : api::Value();
    const int64_t expiry = state["expires"].integer_or_zero();
    const std::string fingerprint = state["fingerprint"].text_or_empty();
    const std::string connection = !answer.ok() ? "none" : answer.node != 0 ? "tls" : "clear";
    const std::string kind = fingerprint.empty() ? "-" : expiry != 0 ? "operator" : "node";
    table.add({uint64_t{id}, connection, kind, expiry_text(expiry), fingerprint,
               answer.ok() ? state["trouble"].text_or_empty() : answer.failure()});
    has_answer = has_answer || answer.ok();
  }
  SP_CHECK(print_whole(table.format(output)));
  if (has_answer) return {};
  return Error(Code::unreachable, "no management service could be asked");
}

Status print_trust(const cli::Config& config, NodeId node) {
  SP_TRY(const wire::TrustList own, trust_with_keys(config, node));
  const auto theirs = fetch_trust(config, cli::api_transport(config, node));
  if (!theirs.ok())
    fmt::print(stderr, "sp-cert: this list may be old, because {}\n", theirs.error().message());
  return print_whole((theirs.ok() && cli::is_newer(*theirs, own) ? *theirs : own).text());
}

Status print_authorities(const cli::Config& config, NodeId node, bool of_metrics) {
  SP_TRY(const wire::TrustList trust, trust_with_keys(config, node));
  const auto answers = of_metrics ? survey(config, cli::metrics_transport(config, node),
                                           api::Purpose::metrics, api::tls_path)
                                  : survey(config, cli::api_transport(config, node),
                                           api::Purpose::api, api::tls_path);
  std::string missing;
  for (const auto& [id, answer] : answers) {
    SP_CHECK(print_whole(answer.authority));
    if (answer.authority.empty() && is_enrolled(trust, id))
      missing += fmt::format("\nnode {}: {}", id,
                             answer.ok() ? "it shows no trusted certificate" : answer.failure());
  }
  if (missing.empty()) return {};
  return Error(Code::unreachable, "the output lacks the authorities of these nodes:" + missing);
}

Status write_scraper_files(const cli::Config& config, NodeId node, const std::string& directory) {
  SP_TRY(const cli::NodeConfig own, cli::own_node(config, node));
  SP_TRY(const wire::TrustList trust, cli::host_trust(config, own.id));
  SP_TRY(const auto seeds, cli::key_store(config, own)->load_seeds());
  SP_CHECK(os::make_folder(directory));
  std::set<std::string> valid;
  if (!seeds.empty()) {
    const api::Identity identity = api::node_identity(own.id, seeds, api::Purpose::scraper, {});
    SP_CHECK(update_file(directory + "/client.pem",
                         api::pem_of(*identity.chain.front()) + api::pem_of(*identity.key),
                         cli::Secrecy::secret));
    for (const auto& [id, answer] : survey(config, cli::metrics_transport(config, own.id),
                                           api::Purpose::metrics, api::tls_path)) {
      const std::string name = fmt::format("node-{}.pem", id);
      const bool is_vouched = !answer.authority.empty();
      if (is_vouched)
        SP_CHECK(update_file(directory + "/" + name, answer.authority, cli::Secrecy::open));
      // A node that is down keeps its file, so that it is scraped as soon as it returns.
      if (is_vouched || (!answer.ok() && is_enrolled(trust, id))) valid.insert(name);
    }
  }
  for (const std::string& name : os::list_folder(directory)) {
    const std::string path = fmt::format("{}/{}", directory, name);
    if (name.starts_with("node-") && name.ends_with(".pem") && !valid.contains(name) &&
        std::remove(path.c_str()) != 0)
      return os::system_error("remove " + path, errno);
  }
  return {};
}

}  // namespace sp::https
