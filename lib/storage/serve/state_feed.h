// StateFeed: what the keepers of a server's disks (serve/state_keeper.h) write: the changes of the
// map, and whole images of it. Each is encoded once for all disks.
//
// A *position* counts the times that the map has changed in this process. The changes behind a
// position are kept while a keeper needs them, within a bound. They are not known across a map that
// came whole. An image for a journal is encoded in slices, so no turn is long.
//
// Thread rule: the server's reactor. It outlives the keepers.
#pragma once
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "cluster/map/journal.h"
#include "platform/io/host.h"
#include "storage/disk/state_writer.h"

namespace sp::serve {

class StateFeed {
 public:
  enum class Form : uint8_t {
    plain,    // as map::encode makes it, in one turn: what older programs read
    journal,  // map/journal.h
  };
  struct Image {
    disk::StateImage bytes;
    disk::StateStamp stamp;  // of the map that it is
    uint64_t position = 0;
  };

  StateFeed(io::Host& host, std::function<const map::Map&()> map);

  std::function<void()> on_image;  // one that was asked for is at hand

  // After each change of the map; no changes: it came whole.
  void map_changed(const std::vector<map::Change>& changes);
  // To be called often. `needed`: no keeper has to know what has changed up to this position.
  void tick(uint64_t needed);

  const map::Map& map() const { return map_(); }
  disk::StateStamp stamp() const;  // of the map as it is
  uint64_t position() const { return first_ + steps_.size(); }
  // Of the changes behind a position; none: they are not known.
  std::optional<uint64_t> bytes_since(uint64_t position) const;
  std::vector<std::byte> changes_since(uint64_t position) const;
  // Whether a volume or snapshot may have changed behind a position: its row, its layer, its
  // attachments, its reservation, or the move of which it is the copy.
  bool has_changed(VolumeId volume, uint64_t position) const {
    if (position >= volume_changed_last_) return false;
    if (position < came_whole_last_) return true;
    const auto found = volumes_changed_.find(volume);
    return found != volumes_changed_.end() && found->second > position;
  }
  // Whether the holders or the children of a layer may have changed behind a position.
  bool has_layer_changed(VolumeId layer, uint64_t position) const;
  // Whether a group or its coding may have ended behind a position, or a loss have been accepted.
  bool has_given_up_sets(uint64_t position) const { return position < sets_given_up_last_; }

  // An image that is at hand until the next tick; null: there is none.
  const Image* image(Form form) const;
  // Has one made. Unless it is `urgent`, images take turns with pauses that grow with their size.
  void make_image(Form form, bool urgent);

 private:
  struct Step {
    std::vector<std::byte> changes;
    uint64_t bytes_before = 0;  // of all steps before it
  };
  struct Making {
    map::RowSlicer slicer;
    disk::StateImage bytes;
    uint64_t from = 0;  // the position at which it began
    bool has_rows = false;
  };
  struct Made {
    std::optional<Image> image;
    io::Instant next{INT64_MIN / 2};
  };

  void begin_anew();
  void drop_steps_to(uint64_t position);
  bool add_slice();
  void go_on_slicing();
  void finish(Form form, disk::StateImage bytes);

  io::Host& host_;
  std::function<const map::Map&()> map_;
  map::ChangeEncoder encoder_;
  map::Mark mark_;          // of the map as it was seen last
  std::deque<Step> steps_;  // steps_[0] leads from position first_ to the next one
  uint64_t first_ = 1;
  uint64_t bytes_ = 0;                            // of all steps that ever were
  std::map<VolumeId, uint64_t> volumes_changed_;  // the position behind their last change
  uint64_t volume_changed_last_ = 0;
  std::map<VolumeId, uint64_t> layers_changed_;  // as volumes_changed_
  uint64_t came_whole_last_ = 0, sets_given_up_last_ = 0;
  std::optional<Making> making_;
  io::Timer slice_timer_;
  Made made_[2];  // by Form
};

}  // namespace sp::serve
