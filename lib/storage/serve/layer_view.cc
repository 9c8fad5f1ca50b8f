#include "storage/serve/layer_view.h"

namespace sp::serve {

LayerViewBuilder::LayerViewBuilder(LayerView& view, uint16_t first, uint16_t count)
    : view_(view), first_(first), end_(first + count), open_count_(count) {
  view.layers.clear();
  view.runs.clear();
  view.is_whole = true;
}

void LayerViewBuilder::take(VolumeId layer, const store::BlockSet& blocks, LayerView::Kind kind) {
  // The search of libstdc++ skips whole words.
  for (size_t i = blocks[first_] ? first_ : blocks._Find_next(first_); i < end_;
       i = blocks._Find_next(i)) {
    if (owners_[i] != 0) continue;
    if (view_.layers.empty() || view_.layers.back() != layer) view_.layers.push_back(layer);
    owners_[i] = static_cast<uint16_t>(view_.layers.size() | kind);
    view_.is_whole &= kind != LayerView::unknown;
    --open_count_;
  }
}

void LayerViewBuilder::finish() {
  for (uint32_t i = first_; i < end_; ++i)
    if (i + 1 == end_ || owners_[i] != owners_[i + 1])
      view_.runs.push_back({static_cast<uint16_t>(i + 1), owners_[i]});
}

}  // namespace sp::serve
