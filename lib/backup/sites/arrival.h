// Arrival: one stream of another site into a volume of its own, which notes how far it has come
// (backup/stream/catalogue.h). Only give_names() makes snapshots, of volumes that are whole: so
// nothing half has a name. The head of the stream is a stranger's word, and is checked as such.
//
// Thread rule: one reactor.
#pragma once
#include <optional>

#include "backup/sites/home.h"
#include "backup/stream/fill.h"
#include "backup/stream/stream_reader.h"

namespace sp::sites {

constexpr size_t point_snapshots_max = 256;

struct Landed {
  replicate::Head head;  // without tags that are not the sender's to give
  VolumeId volume = 0;
  uint64_t content_bytes = 0;
};

struct Intake {
  std::string site;
  std::string template_name;  // empty: as the stream says
  // Before anything is made. `is_new`: it needs a volume.
  std::function<Status(const replicate::Head& head, bool is_new)> admit;
  // Before content is written; none: there is room.
  std::function<Task<Status>(const std::string& template_name, uint64_t bytes)> pay;
  std::string
      sender{};  // for api::site_tag::sender; empty: the cluster that the site names in `id`
};

Task<Result<Landed>> receive_stream(Home& home, std::unique_ptr<replicate::ByteSource> source,
                                    Intake intake);

struct Naming {
  Landed landed;
  std::string name;  // empty: "SITE:" and the one that it had
  Pairs tags;        // of this cluster
};
// Takes snapshots of all volumes at one moment, and deletes the volumes.
Task<Status> give_names(Home& home, std::string site, std::vector<Naming> all);

// For the landing volumes that a fetch has created before it found no space. Deletes those that
// have no progress, and those that keep disks nearly full. The next fetch continues with the
// others.
Task<> drop_landings(Home& home, std::string site, std::vector<std::string> identities);

}  // namespace sp::sites
