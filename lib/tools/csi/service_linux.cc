#include "tools/csi/service_linux.h"

#include <filesystem>
#include <thread>

#include "tools/cli/api_access.h"
#include "tools/cli/text_file.h"
#include "tools/cli/token_file.h"
#include "tools/csi/admission_linux.h"
#include "tools/csi/controller.h"
#include "tools/csi/evictor_linux.h"
#include "tools/csi/names.h"
#include "tools/csi/node_linux.h"
#include "tools/csi/server_linux.h"
#include "tools/csi/shares_linux.h"

namespace sp::csi {

namespace {

constexpr char worker_socket[] = "/var/lib/kubelet/plugins_registry/sp-csi.sock";

Log service_log(const ServiceOptions& options) {
  return Log::to_stderr("sp-csi", options.verbose ? LogLevel::debug : LogLevel::info);
}

// Some versions of kubelet try again only when the socket is created again.
Result<pb::Empty> note_registration(Log& log, const pb::Registered& request) {
  if (request.ok()) {
    log.info("registered with kubelet");
  } else {
    log.error("kubelet has refused the registration", {{"error", request.error()}});
    fail_service();
  }
  return pb::Empty();
}

// Kubelet finds the socket in its folder of plugins, and asks it what it is.
void add_registration_methods(Methods& methods, const std::string& socket, Log& log) {
  pb::Registration registration;
  registration.set_type("CSIPlugin");
  registration.set_name(driver_name);
  registration.set_endpoint(socket);
  registration.add_versions("1.0.0");
  methods.add_constant<method::GetInfo>(registration);
  methods.add<method::NotifyRegistrationStatus>(log, note_registration);
}

std::string file_beside(const cli::Config& config, const char* name) {
  return std::filesystem::path(config.path).lexically_normal().replace_filename(name);
}

// The token of a tenant may not use shares.
Result<api::ClientOptions> access_for_shares(const cli::Config& config, NodeId node) {
  SP_TRY(api::ClientOptions access, cli::api_options(config, node));
  access.token_file = file_beside(config, "token.sp-csi-shares");
  access.transport->stored_token = [path = access.token_file]() -> Result<std::string> {
    SP_TRY(const std::string text, cli::read_text(path, cli::Secrecy::secret));
    return cli::parse_token_file(text);
  };
  Result<std::string> token = access.transport->stored_token();
  if (!token.ok())
    return std::move(token).error().with("shares need their own token in " + access.token_file +
                                         " (sp-kubernetes(7))");
  access.token = *token;
  return access;
}

Result<cli::Config> config_of_controller(const ServiceOptions& options) {
  SP_TRY(cli::Config config, options.cluster.load());
  // Kubernetes must get neither the node's token nor the local socket, which have all rights.
  config.token_file = file_beside(config, "token.sp-csi");
  if (auto token = cli::load_token(config); !token.ok())
    return std::move(token).error().with("the controller needs its own token (sp-kubernetes(7))");
  return config;
}

}  // namespace

Status run_worker_removal(const ServiceOptions& options) {
  SP_TRY(const cli::Config config, config_of_controller(options));
  SP_TRY(api::ClientOptions access, cli::api_options(config));
  Log log = service_log(options);
  return remove_all_workers(std::move(access), log);
}

Error run_controller(const ServiceOptions& options) {
  SP_TRY(const cli::Config config, config_of_controller(options));
  const auto node = static_cast<NodeId>(options.cluster.node.value_or(0));
  SP_TRY(const api::ClientOptions access, cli::api_options(config, node));
  Log log = service_log(options);
  Cluster cluster(access, log);
  std::optional<Shares> shares;
  if (options.shares.is_given()) {
    SP_TRY(api::ClientOptions for_shares, access_for_shares(config, node));
    cluster.shares = &shares.emplace(options.shares, std::move(for_shares), log);
  }
  const auto account = [&] {
    return options.evicts ? Kubernetes::of_pod()
                          : Kubernetes::from_secret(file_beside(config, "evictor.sp-csi"));
  };
  const auto evict = [&] {
    if (options.is_in_pod) std::thread([&] { run_admission(access, log); }).detach();
    run_evictor(access, account, log);
  };
  Methods methods;
  add_identity_methods(methods);
  add_controller_methods(methods, cluster);
  const std::string usual = std::string(controller_folder) + '/' + controller_socket_name;
  return serve_and_exit(options.socket.empty() ? usual : options.socket, methods, log, evict);
}

Error run_worker(const ServiceOptions& options) {
  SP_TRY(const cli::Config config, options.cluster.load());
  SP_TRY(const cli::NodeConfig own, options.cluster.own(config));
  if (!own.block_devices)
    return {Code::invalid,
            "a worker needs block devices: remove block_devices from " + config.path};
  const std::string socket = options.socket.empty() ? worker_socket : options.socket;
  Log log = service_log(options);
  Worker worker{own.id, own.block_dir, log};
  Methods methods;
  add_identity_methods(methods);
  add_node_methods(methods, worker);
  add_registration_methods(methods, socket, log);
  // In an upgrade, the old pod keeps the socket until this pod is ready.
  if (options.is_in_pod) await_free_socket(socket);
  return serve_and_exit(socket, methods, log);
}

}  // namespace sp::csi
