// LayerView: which of the layers below a volume decides each block of one object. That is the
// highest one with content or a hole there. Stored as runs of blocks. Values.
#pragma once
#include <algorithm>
#include <array>
#include <vector>

#include "storage/store/store.h"

namespace sp::serve {

struct LayerView {
  enum Kind : uint16_t { content = 0, unknown = 0x4000, hole = 0x8000 };
  struct Run {
    uint16_t end = 0;
    uint16_t owner = 0;  // 0: none; else a Kind, and the place in `layers` plus 1

    bool has_content() const { return owner != 0 && (owner & hole) == 0; }  // or may have
    bool is_unknown() const { return (owner & unknown) != 0; }
    size_t place() const { return (owner & (unknown - 1U)) - 1; }
  };
  std::vector<VolumeId> layers;
  std::vector<Run> runs;
  bool is_whole = true;  // else the holes or the note of a layer cannot be read

  const Run& at(uint32_t block) const {
    return *std::partition_point(runs.begin(), runs.end(),
                                 [block](const Run& run) { return run.end <= block; });
  }
  size_t heap_bytes() const {
    return layers.capacity() * sizeof(VolumeId) + runs.capacity() * sizeof(Run);
  }
};

// Makes the view of a range of blocks, from the highest layer down.
class LayerViewBuilder {
 public:
  LayerViewBuilder(LayerView& view, uint16_t first, uint16_t count);

  bool is_complete() const { return open_count_ == 0; }
  // Those of the blocks that no higher layer has decided.
  void take(VolumeId layer, const store::BlockSet& blocks, LayerView::Kind kind);
  void finish();

 private:
  LayerView& view_;
  uint32_t first_, end_, open_count_;
  std::array<uint16_t, limits::blocks_per_object> owners_{};
};

}  // namespace sp::serve
