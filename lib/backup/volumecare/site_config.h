// Other sites as this cluster knows them (sp-replicate(8)): one section `[site:NAME]` each, under
// its name in a bucket, and the tags by which snapshots are tied to a site. The control API and
// module sites act on these same things. Pure; plain values.
#pragma once
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backup/volumecare/sections.h"
#include "cluster/map/map.h"
#include "cluster/map/snapshot_tags.h"

namespace sp::api {

constexpr char sites_bucket[] = "sites";
// What the API wants of a site: "SITE/fetch/ID" and "SITE/expire/ID", with a JSON object.
constexpr char wishes_bucket[] = "site-wishes";
// By site: what SnapshotsRemoteList shows of it, as the last run has heard.
constexpr char copies_bucket[] = "site-copies";
constexpr char accept_all[] = "*", accept_backups[] = "backups";

// One node of another site, as RemoteBridgeAdd makes it.
struct Bridge {
  std::string address, key, host_key;  // without a host key it is never called
};

struct Site {
  std::string name, id, cluster;
  std::vector<std::string> addresses, host_keys, keys;  // with those of the bridges
  std::map<std::string, Bridge> bridges;                // by their key in the section
  std::string via;
  std::vector<std::string> accept;
  std::string template_name;
  uint64_t bytes_per_second = 0, room_bytes = 0;  // 0: no bound
  uint64_t snapshots_max = 50'000;
  uint32_t at_once = 8;
  int64_t min_delete_delay_s = 0;  // 0: the site may wish for no deletion
  care::Section section;
  std::vector<std::string> members{};  // ids of other clusters that send as this site

  bool has_id(std::string_view cluster_id) const;
  bool can_be_called() const { return !via.empty() || !addresses.empty(); }
};
using Sites = std::map<std::string, Site>;

// Code::invalid with all faults. The text has the section of that site, and nothing else.
Result<Site> parse_site(const std::string& name, std::string_view text, std::string_view file);
Result<Sites> parse_sites(const std::map<std::string, std::string>& bucket);
// Whether it may stand beside the others of a cluster: no id or key is there twice.
Status check_among(const Site& site, const Sites& others, std::string_view own_id);
// `policy` is empty for what is no recovery point.
bool accepts(const std::vector<std::string>& accept, std::string_view policy);

struct SshAddress {
  std::string user = "sp-repl", host, port = "22";
};
Result<SshAddress> parse_ssh_address(std::string_view text);  // [USER@]HOST[:PORT]

namespace site_tag {
inline constexpr auto& origin = map::origin_tag;
constexpr char from[] = "sp-from", fetched[] = "sp-fetched";
constexpr char sender[] = "sp-sender";  // of a partial transfer: the id of the member that sends it
// Of a snapshot here, with the name of a site behind them.
constexpr char to[] = "sp-to.";            // a backup that has yet to go there
constexpr char sent[] = "sp-sent.";        // it was offered there
constexpr char base[] = "sp-base.";        // it is on its way, or the next difference needs it
constexpr char exported[] = "sp-export.";  // the site may fetch it
constexpr char there[] = "there";          // as the value of `base`: the site has all of its point
}  // namespace site_tag

std::string_view tag_of(const map::Volume& row, const std::string& key);  // empty: none
// As backup/stream/catalogue.h has it: "GLOBALID.SECONDS".
std::string identity_of(const map::Map& map, const map::Volume& snapshot);
bool is_identity(std::string_view text);
std::string global_id_of(std::string_view identity);
// Whether the site may know of it, read it, and build on it.
bool is_shared_with(const map::Volume& snapshot, const std::string& site);
// The snapshots that were received or fetched of the one with this global id.
std::vector<const map::Volume*> copies_of(const map::Map& map, std::string_view global_id);

}  // namespace sp::api
