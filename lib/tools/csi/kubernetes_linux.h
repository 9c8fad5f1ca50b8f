// Kubernetes: the API server, with the account of the evictor or of this pod. It accepts only a
// server that the authority of that account has certified. Thread rule: one thread, which it
// blocks.
#pragma once
#include <optional>
#include <string>

#include "api/value.h"

namespace sp::csi {

struct ApiServer {
  std::string host;
  int port = 0;
};
std::optional<ApiServer> parse_api_server(std::string_view url);  // "https://HOST:PORT"

class Kubernetes {
 public:
  // The file has the Secret of 'sp-csi manifests --evictor' as JSON. Code::not_found without it.
  static Result<Kubernetes> from_secret(const std::string& path);
  // Kubelet replaces the token of a pod, so do not keep the object for long.
  static Result<Kubernetes> of_pod();

  // The path of a kind such as "events" in the namespace of this pod.
  std::string own(const std::string& kind) const {
    return "/api/v1/namespaces/" + namespace_ + '/' + kind;
  }
  const std::string& own_namespace() const { return namespace_; }

  // Each gives Code::not_found for a missing object, and Code::stale for a conflict.
  Result<api::Value> get(const std::string& path) const;
  Status patch(const std::string& path, const std::string& json) const;  // RFC 7386
  Status create(const std::string& path, const std::string& json) const;
  Status remove(const std::string& path, const std::string& resource_version) const;

 private:
  Result<std::string> send(const char* method, const std::string& path,
                           const std::string& json) const;

  ApiServer server_;
  std::string token_, authority_, namespace_;
};

}  // namespace sp::csi
