#include "access/client/guest.h"

#include <atomic>

#include "cluster/map/tenant_rules.h"
#include "cluster/wire/key_store.h"

namespace sp::client {

namespace {

// The list admits the first beacon. Each connection follows the owner's map from then on.
class GuestKeyStore final : public wire::KeyStore {
 public:
  GuestKeyStore(std::shared_ptr<const wire::KeyStore> home, wire::TrustList list)
      : home_(std::move(home)), list_(std::make_shared<const wire::TrustList>(std::move(list))) {}
  Result<std::vector<crypto::Key>> load_seeds() const override { return home_->load_seeds(); }
  Result<wire::TrustList> load_trust() const override { return *list_.load(); }
  void renew(wire::TrustList list) {
    list_ = std::make_shared<const wire::TrustList>(std::move(list));
  }
  Status save_seeds(const std::vector<crypto::Key>& /*seeds*/) override { return refusal(); }
  Status save_trust(const wire::TrustList& /*list*/) override { return refusal(); }

 private:
  static Error refusal() { return {Code::refused, "a guest stores no keys"}; }

  const std::shared_ptr<const wire::KeyStore> home_;
  std::atomic<std::shared_ptr<const wire::TrustList>> list_;  // the threads of sp-block read it
};

}  // namespace

Result<member::Options> guest_options(io::Host& host, const member::Options& home,
                                      const map::Visit& visit) {
  if (!home.key.node_keys)
    return Error(Code::refused, "this service has no node key; see sp-node-keys(7)");
  SP_TRY(wire::TrustList list, wire::TrustList::parse(visit.trust));
  member::Options options{.self = home.self, .registration = home.registration};
  for (const std::string& word : map::listed_words(visit.beacons)) {
    SP_TRY(io::Address address, io::Address::parse(word));
    if (!address.host.starts_with('/')) options.beacons.push_back(std::move(address));
  }
  if (options.beacons.empty() || list.cluster != visit.owner)
    return Error(Code::invalid, "the other member has named no beacon");
  options.key.is_missing = true;
  options.key.node_keys = std::make_shared<GuestKeyStore>(home.key.node_keys, std::move(list));
  options.self.cluster = visit.owner;
  options.self.service = map::service_of_host(visit.number);
  options.self.start_id = host.random.number() | 1;
  options.part = wire::MapPart{};
  options.is_guest = true;
  return options;
}

void renew_guest_trust(const wire::ClusterKey& key, const map::Visit& visit) {
  if (auto list = wire::TrustList::parse(visit.trust); list.ok() && list->cluster == visit.owner)
    static_cast<GuestKeyStore&>(*key.node_keys).renew(std::move(list).value());
}

bool shows_process(const map::Map& map, const wire::Identity& self) {
  const auto row = map.services.find(self.service);
  return row != map.services.end() && row->second.start_id == self.start_id;
}

}  // namespace sp::client
