// Home: this cluster, as one end of a link between sites uses it: its map to look at, its control
// API to change it, and many volumes attached by one client.
//
// Thread rule: one reactor. It outlives its tasks and all that it has attached. The AsyncClient
// outlives it.
#pragma once
#include <map>
#include <optional>
#include <string>

#include "access/client/block_device.h"
#include "access/client/inventory.h"
#include "access/client/standalone.h"
#include "api/async_client.h"
#include "backup/volumecare/estate.h"
#include "backup/volumecare/policy.h"
#include "backup/volumecare/site_config.h"
#include "platform/io/waits.h"

namespace sp::sites {

using Pairs = std::map<std::string, std::string>;

// Given back when it is destroyed.
class Attached {
 public:
  virtual ~Attached() = default;
  virtual client::BlockDevice& device() = 0;
};

class Home {
 public:
  Home(io::Host& host, api::AsyncClient& client);
  virtual ~Home() = default;
  // Done when the map is there. What `options` say of a volume is ignored.
  static Task<Result<std::unique_ptr<Home>>> join(io::Host& host, client::StandaloneOptions options,
                                                  api::AsyncClient& client);

  virtual const map::Map& map() const = 0;
  virtual int64_t now_s() const = 0;  // of the cluster
  // Who has it for writing loses it to another writer.
  virtual Task<Result<std::unique_ptr<Attached>>> attach(VolumeId volume, map::Rights rights) = 0;
  // It is attached here, or is being given back.
  virtual bool holds(VolumeId volume) const = 0;
  virtual bool holds_any() const = 0;

  io::Host& host() { return host_; }
  std::string id() const;                      // of the cluster: "2gq.b"
  std::string path_of(VolumeId volume) const;  // by which the API knows it
  api::AsyncClient& client() { return client_; }
  // Done when the map has the change.
  Task<Status> change(api::EncodedCall call);
  template <class Request>
  Task<Status> change(Request request) {
    return change(api::encode_call(std::move(request)));
  }

  Task<Result<Pairs>> read_bucket(std::string bucket);  // none: empty
  Task<Status> write_bucket(std::string bucket, Pairs pairs);
  Task<Result<api::Site>> read_site(std::string name);
  Task<Result<care::Config>> read_policies();
  // An empty value takes a tag away. A snapshot that is gone is no failure.
  Task<Status> tag_snapshot(VolumeId snapshot, const Pairs& tags);
  Task<Status> tag_volume(VolumeId volume, const Pairs& tags);
  Task<Status> remove_volume(VolumeId volume);  // for good

  // Rows of the map, until it changes; null: none. What is deleted or being taken is not there.
  const map::Volume* row(VolumeId id) const;
  // With this identity: one that is shared with `site`, or any when that is empty.
  const map::Volume* snapshot(const std::string& identity, const std::string& site);
  // What stands for this snapshot of another site. A copy by 'sp-snap receive' is part of no point.
  const map::Volume* same_as(const care::Row& theirs);
  // The volume in which that snapshot of this site is arriving.
  const map::Volume* landing(const std::string& identity, const std::string& site);
  // Those from `site` that say they are of the same point as what has these tags.
  std::vector<const map::Volume*> companions(const Pairs& tags, const std::string& site);

  // check_hook_file() for a hook of sp-dr(8) on this computer, by its name; may be null.
  std::function<Status(const std::string&)> check_hook;

 protected:
  // Code::timed_out, which names `what`, when it does not come to hold.
  Task<Status> until(const char* what, std::function<bool()> holds);
  void changed() { waits_.check(); }  // to be called when the map or holds() has

 private:
  std::vector<const map::Volume*> indexed(const std::string& key);

  io::Host& host_;
  api::AsyncClient& client_;
  io::Conditions waits_;
  // By tags that a row has from its beginning; ids grow, so only new rows have to be looked at.
  std::multimap<std::string, VolumeId> index_;
  VolumeId indexed_to_ = 0;
};

// Whether something is being received in it. One that somebody has renamed is that person's volume.
bool is_landing(const map::Volume& volume);
care::Row row_of(const map::Map& map, const map::Volume& volume);
care::Points points_in(const map::Map& map, const std::function<bool(const map::Volume&)>& chosen);
// With the points that were taken in this cluster, up to `horizon`.
care::Estate own_estate(const map::Map& map, care::Config config, VolumeId horizon = UINT32_MAX);
// Whether people mean its entity by this word: the entity itself, or the name of one of its
// volumes.
bool is_called(const care::Point& point, const std::string& word);
// What a receiver keeps under this policy, as a text to compare.
std::string kept_there(const care::Policy& policy);
void put_pairs(api::Json& json, std::string_view key, const Pairs& pairs);
Pairs pairs_of(const api::Value& object);

}  // namespace sp::sites
