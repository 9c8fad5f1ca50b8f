#include "tools/csi/kubernetes_linux.h"

#include <fmt/format.h>
#include <httplib.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>

#include "cluster/wire/secrets.h"
#include "platform/base/units.h"
#include "platform/os/os_linux.h"
#include "tools/cli/text_file.h"
#include "tools/csi/names.h"

namespace sp::csi {

namespace {

constexpr size_t answer_bytes_max = 256 << 20, complaint_bytes_max = 400;
constexpr auto connection_timeout = std::chrono::seconds(3);
constexpr auto answer_timeout = std::chrono::seconds(10);

std::string decoded(const api::Value& text) {
  const auto bytes = wire::from_base64(text.text_or_empty());
  return bytes ? std::string(reinterpret_cast<const char*>(bytes->data()), bytes->size()) : "";
}

}  // namespace

std::optional<ApiServer> parse_api_server(std::string_view url) {
  constexpr std::string_view scheme = "https://";
  if (!url.starts_with(scheme)) return {};
  url.remove_prefix(scheme.size());
  const size_t colon = url.rfind(':');
  if (colon == std::string_view::npos) return {};
  const auto port = parse_number(url.substr(colon + 1), UINT16_MAX);
  std::string_view host = url.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  const auto fits = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '-' || c == ':';
  };
  if (!port.ok() || *port == 0 || host.empty() || !std::ranges::all_of(host, fits)) return {};
  return ApiServer{std::string(host), static_cast<int>(*port)};
}

Result<Kubernetes> Kubernetes::from_secret(const std::string& path) {
  SP_TRY(const std::string text, cli::read_text(path, cli::Secrecy::secret));
  const Error wrong(Code::invalid,
                    path + " is not the Secret sp-csi-evictor as JSON, with its token");
  const auto secret = api::parse_json(text);
  if (!secret.ok()) return wrong;
  const auto server =
      parse_api_server((*secret)["metadata"]["annotations"][api_server_annotation].text_or_empty());
  Kubernetes kubernetes;
  kubernetes.token_ = decoded((*secret)["data"]["token"]);
  kubernetes.authority_ = decoded((*secret)["data"]["ca.crt"]);
  if (!server || kubernetes.token_.empty() || kubernetes.authority_.empty()) return wrong;
  kubernetes.server_ = *server;
  return kubernetes;
}

Result<Kubernetes> Kubernetes::of_pod() {
  const char* const host = std::getenv("KUBERNETES_SERVICE_HOST");
  const char* const port = std::getenv("KUBERNETES_SERVICE_PORT");
  const auto server = host == nullptr || port == nullptr
                          ? std::nullopt
                          : parse_api_server(fmt::format("https://{}:{}", host, port));
  if (!server)
    return Error(Code::invalid, "this is no pod of Kubernetes: see sp-kubernetes(7) for the chart");
  const std::string folder = "/var/run/secrets/kubernetes.io/serviceaccount/";
  Kubernetes kubernetes;
  kubernetes.server_ = *server;
  SP_TRY(kubernetes.token_, cli::read_text(folder + "token", cli::Secrecy::open));
  SP_TRY(kubernetes.authority_, cli::read_text(folder + "ca.crt", cli::Secrecy::open));
  SP_TRY(kubernetes.namespace_, os::read_small_file(folder + "namespace"));
  return kubernetes;
}

Result<std::string> Kubernetes::send(const char* method, const std::string& path,
                                     const std::string& json) const {
  // The library reads authorities only from files.
  const os::Fd file(::memfd_create("authority", MFD_CLOEXEC));
  if (!file || std::cmp_not_equal(::write(file.number(), authority_.data(), authority_.size()),
                                  authority_.size()))
    return os::system_error("create a file in memory", errno);
  httplib::SSLClient client(server_.host, server_.port);
  client.set_ca_cert_path(fmt::format("/proc/self/fd/{}", file.number()).c_str());
  client.enable_server_certificate_verification(true);
  client.set_connection_timeout(connection_timeout);
  client.set_read_timeout(answer_timeout);
  client.set_write_timeout(answer_timeout);

  std::string body;
  httplib::Request request;
  request.method = method;
  request.path = path;
  request.headers = {{"Authorization", "Bearer " + token_}, {"Accept", "application/json"}};
  const bool is_patch = request.method == "PATCH";
  if (!json.empty())
    request.headers.emplace("Content-Type",
                            is_patch ? "application/merge-patch+json" : "application/json");
  request.body = json;
  request.content_receiver = [&body](const char* data, size_t size, uint64_t, uint64_t) {
    return body.append(data, size).size() <= answer_bytes_max;
  };
  const httplib::Result answer = client.send(request);
  const std::string who = fmt::format("the API server {}:{}", server_.host, server_.port);
  if (!answer)
    return Error(Code::unreachable,
                 fmt::format("no answer of {} ({})", who, httplib::to_string(answer.error())));
  if (answer->status / 100 == 2) return body;
  const Code code = answer->status == 404   ? Code::not_found
                    : answer->status == 409 ? Code::stale
                                            : Code::failed;
  return Error(code, fmt::format("{} answers {} {} with {}: {}", who, method, path, answer->status,
                                 body.substr(0, complaint_bytes_max)));
}

Result<api::Value> Kubernetes::get(const std::string& path) const {
  SP_TRY(const std::string body, send("GET", path, ""));
  return api::parse_json(body, answer_bytes_max);
}

Status Kubernetes::patch(const std::string& path, const std::string& json) const {
  SP_CHECK(send("PATCH", path, json));
  return {};
}

Status Kubernetes::create(const std::string& path, const std::string& json) const {
  SP_CHECK(send("POST", path, json));
  return {};
}

Status Kubernetes::remove(const std::string& path, const std::string& resource_version) const {
  api::Json json;
  json.begin_object().key("preconditions").begin_object();
  json.put("resourceVersion", resource_version).end_object().end_object();
  SP_CHECK(send("DELETE", path, json.take()));
  return {};
}

}  // namespace sp::csi
