#include "tools/csi/methods.h"

#include "tools/csi/names.h"

namespace sp::csi {

void Methods::add_bytes(const char* path, std::string answer) {
  by_path[path] = [answer = std::move(answer)](
                      const std::string&, const Sender<std::string>& send) { return send(answer); };
}

pb::Features features_of(std::initializer_list<int> numbers) {
  pb::Features features;
  for (const int number : numbers) features.add_features()->mutable_service()->set_type(number);
  return features;
}

void add_identity_methods(Methods& methods) {
  pb::PluginInfo info;
  info.set_name(driver_name);
  info.set_vendor_version(SP_VERSION);
  methods.add_constant<method::GetPluginInfo>(info);

  // A worker names them too, because each instance of a plugin must give the same answer.
  constexpr int has_controller = 1, has_group_controller = 3, has_snapshot_metadata = 4;
  constexpr int expands_online = 1;
  pb::Features features =
      features_of({has_controller, has_group_controller, has_snapshot_metadata});
  features.add_features()->mutable_expansion()->set_type(expands_online);
  methods.add_constant<method::GetPluginCapabilities>(features);

  // It does not ask the cluster, because a sidecar exits when a probe fails.
  methods.add_constant<method::Probe>({});
}

}  // namespace sp::csi
