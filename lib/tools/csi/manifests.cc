#include "tools/csi/manifests.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <sstream>

#include "chart_files.h"
#include "tools/csi/kubernetes_linux.h"
#include "tools/csi/names.h"

namespace sp::csi {

namespace {

// The namespace is privileged because the sidecars mount a folder of the host.
constexpr char namespace_yaml[] = R"(apiVersion: v1
kind: Namespace
metadata:
  name: sp-csi
  labels: {pod-security.kubernetes.io/enforce: privileged}
)";

constexpr char deployment_yaml[] = R"(---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: sidecars
  namespace: sp-csi
spec:
  replicas: 2
  selector:
    matchLabels:
      app: sp-csi
  template:
    metadata:
      labels:
        app: sp-csi
    spec:
      serviceAccountName: sp-csi
      priorityClassName: system-cluster-critical
      tolerations:
      - key: node-role.kubernetes.io/control-plane
        operator: Exists
      - key: CriticalAddonsOnly
        operator: Exists
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - key: "{label}"
                operator: Exists
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app: sp-csi
      volumes:
      - name: socket
        hostPath:
          path: {folder}
          type: Directory
      containers:
)";

// The socket belongs to the user sp-csi, whose number differs between hosts.
constexpr char sidecar_yaml[] = R"(      - name: {name}
        image: "{registry}/{name}:{version}"
        args: [--csi-address=/csi/{socket}, --leader-election, --timeout=150s, {arguments}]
        volumeMounts:
        - name: socket
          mountPath: /csi
          readOnly: true
        resources:
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          runAsUser: 0
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          seLinuxOptions:
            type: spc_t
          capabilities:
            drop: [ALL]
            add: [DAC_OVERRIDE]
)";

constexpr char evictor_account_yaml[] = R"(---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: sp-csi-evictor
  namespace: sp-csi
automountServiceAccountToken: false
---
apiVersion: v1
kind: Secret
type: kubernetes.io/service-account-token
metadata:
  name: sp-csi-evictor
  namespace: sp-csi
  annotations:
    kubernetes.io/service-account.name: sp-csi-evictor
    {annotation}: "{server}"
)";

// A file of the chart, with the names of an installation from packages.
std::string chart_objects(std::string yaml) {
  const auto fill = [&yaml](std::string_view mark, const char* name) {
    for (size_t at = yaml.find(mark); at != std::string::npos; at = yaml.find(mark, at))
      yaml.replace(at, mark.size(), name);
  };
  fill("@NAMESPACE@", "sp-csi");
  fill("@EVICTOR@", "sp-csi-evictor");
  return "---\n" + yaml;
}

std::string sidecar_containers(const Manifests& wish) {
  using fmt::arg;
  std::string yaml;
  std::istringstream lines(chart::sidecars_txt);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string name, version;
    words >> name >> version;
    if (name == "#" || (name == "csi-snapshotter" && wish.no_snapshots)) continue;
    std::vector<std::string> arguments;
    for (std::string word; words >> word;) arguments.push_back(word);
    if (name == "csi-snapshotter" && wish.has_group_snapshots)
      arguments.emplace_back("--feature-gates=CSIVolumeGroupSnapshot=true");
    const std::string listed = fmt::format("{}", fmt::join(arguments, ", "));
    yaml += fmt::format(sidecar_yaml, arg("name", name), arg("registry", wish.registry),
                        arg("version", version), arg("socket", controller_socket_name),
                        arg("arguments", listed));
  }
  return yaml;
}

}  // namespace

Status Manifests::check() const {
  std::vector<std::string> faults;
  const auto check_word = [&](const char* option, const std::string& word, std::string_view more) {
    const auto fits = [more](char c) {
      return std::isalnum(static_cast<unsigned char>(c)) != 0 || more.find(c) < more.size();
    };
    if (word.empty() || !std::ranges::all_of(word, fits))
      faults.push_back(fmt::format("{}: give a word of letters, digits and {}", option, more));
  };
  if (!template_name.empty()) check_word("--template", template_name, "_-.:");
  if (!policy.empty()) check_word("--policy", policy, "_-.:");
  check_word("--registry", registry, "_-.:/");
  check_word("--node-label", node_label, "_-./");
  if (!api_server.empty() && !parse_api_server(api_server))
    faults.emplace_back("--evictor: give the URL of the API server, as https://HOST:PORT");
  if (no_snapshots && has_group_snapshots)
    faults.emplace_back("--group-snapshots: leave out --no-snapshots");
  if (faults.empty()) return {};
  return Error(Code::invalid, fmt::format("{}", fmt::join(faults, "\n")));
}

std::string Manifests::text() const {
  using fmt::arg;
  std::string yaml = namespace_yaml + chart_objects(chart::accounts_yaml);
  yaml += fmt::format(deployment_yaml, arg("label", node_label), arg("folder", controller_folder));
  yaml += sidecar_containers(*this) + chart_objects(chart::driver_yaml);
  yaml += chart_objects(chart::storage_class_yaml);  // it ends with its parameters
  if (!template_name.empty()) yaml += fmt::format("  template: \"{}\"\n", template_name);
  if (!policy.empty()) yaml += fmt::format("  vc-policy: \"{}\"\n", policy);
  if (!no_snapshots) yaml += chart_objects(chart::snapshot_class_yaml);
  if (has_group_snapshots) yaml += chart_objects(chart::group_snapshot_class_yaml);
  if (api_server.empty()) return yaml;
  // The admission policy comes before the account that it confines.
  return yaml + chart_objects(chart::evictor_yaml) +
         fmt::format(evictor_account_yaml, arg("annotation", api_server_annotation),
                     arg("server", api_server));
}

}  // namespace sp::csi
