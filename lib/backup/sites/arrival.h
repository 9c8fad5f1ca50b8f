// Arrival: one stream of another site into a volume of its own, which notes how far it has come
// (backup/stream/catalogue.h). Only give_names() makes snapshots, of volumes that are whole: so
// nothing half has a name. The head of the stream is a stranger's word, and is checked as such.
//
// Thread rule: one reactor; `done` runs once, in a later turn, and may destroy the Arrival.
#pragma once
#include <optional>

#include "backup/sites/home.h"
#include "backup/stream/fill.h"
#include "backup/stream/stream_reader.h"
#include "platform/base/lifetime.h"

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
  // Before content is written; none: there is room. `done` may run inside the call.
  std::function<void(const std::string& template_name, uint64_t bytes, Done done)> pay;
  std::string
      sender{};  // for api::site_tag::sender; empty: the cluster that the site names in `id`
};

class Arrival {
 public:
  Arrival(Home& home, std::unique_ptr<replicate::ByteSource> source, Intake intake,
          Gives<Landed> done);

 private:
  Status take_head();
  void land();
  void end_resized();
  void make_volume();
  void fit_volume();
  void step();
  void take();
  void write();
  uint64_t complete_to() const;
  void mark(Done done);
  void keep_marking();
  void end(const Status& outcome);
  // A step that goes on with `next` when what it waits for went well.
  Done then(void (Arrival::*next)());

  Home& home_;
  Intake intake_;
  Gives<Landed> done_;
  std::optional<replicate::StreamReader> reader_;
  replicate::StreamReader::Record record_;
  Landed landed_;
  std::string template_name_;
  uint64_t marked_ = 0, given_ = 0;  // how far it is known to be complete; was handed to the Fill
  std::unique_ptr<Attached> attached_;
  std::optional<replicate::Fill> fill_;
  io::Timer marking_;
  Lifetime life_;
};

struct Naming {
  Landed landed;
  std::string name;  // empty: "SITE:" and the one that it had
  Pairs tags;        // of this cluster
};
// Takes snapshots of all volumes at one moment, and deletes the volumes.
void give_names(Home& home, const std::string& site, std::vector<Naming> all, Done done);

}  // namespace sp::sites
