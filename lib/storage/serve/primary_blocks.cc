// Which objects a volume has, and which blocks of them, and which differ from a snapshot: answered
// from memory, by the layers (map/lineage.h) that one of the two stands on and the other does not.
#include <algorithm>
#include <optional>

#include "cluster/wire/block_messages.h"
#include "platform/base/planted.h"
#include "storage/serve/primary.h"

namespace sp::serve {

namespace {

constexpr size_t listed_layers_max = 128;

// How many layers each stands on before the first that both have. What they have in common is at
// the lower end of both.
std::pair<size_t, size_t> apart(const Stand& a, const Stand& b) {
  const auto layer = [](const Stand& stand, size_t depth) {
    return depth == 0 ? stand.layer : stand.below[depth - 1];
  };
  size_t of_a = a.below.size() + 1, of_b = b.below.size() + 1;
  while (of_a > 0 && of_b > 0 && layer(a, of_a - 1) == layer(b, of_b - 1)) --of_a, --of_b;
  return {of_a, of_b};
}

void add_highest(std::vector<VolumeId>& layers, const Stand& stand, size_t count) {
  if (count == 0) return;
  layers.push_back(stand.layer);
  layers.insert(layers.end(), stand.below.begin(),
                stand.below.begin() + static_cast<std::ptrdiff_t>(count - 1));
}

// A loss has erased what the two differed in, so each block of the set counts as changed. Not so
// for a rebase: its copy stands on `since`, and has lost the same blocks.
bool has_lost_difference(const map::Map& map, SetId set, const Stand& stand, const Stand& other,
                         VolumeId since) {
  const auto loss = map.losses.find(set);
  if (loss == map.losses.end()) return false;
  const auto is_rebased = [&](const auto& entry) {
    const map::Move& move = entry.second;
    return move.parent == since && move.next != 0 && map::layer_of(map, move.next) == stand.layer;
  };
  const auto [of_stand, of_other] = apart(stand, other);
  if (of_stand + of_other == 0 || std::ranges::any_of(map.moves, is_rebased)) return false;
  std::vector<VolumeId> older{since};
  add_highest(older, stand, of_stand);
  add_highest(older, other, of_other);
  return std::ranges::min(older) <= loss->second.last;
}

// The blocks of an object from this one of the volume on.
BlockSet from_block(uint64_t block, uint32_t index) {
  const uint64_t begin = uint64_t{index} * limits::blocks_per_object;
  const uint64_t first = std::clamp(block, begin, begin + limits::blocks_per_object) - begin;
  return ~BlockSet() << first;
}

// Why the two cannot be compared, or not by this map; nothing: they can.
std::optional<std::pair<wire::DataStatus, const char*>> incomparable(const map::Map& map,
                                                                     VolumeId id, VolumeId since) {
  using wire::DataStatus;
  if (since > map.cluster.volume_last)
    return {{DataStatus::not_ready, "the snapshot is newer than this server's map"}};
  const auto row = map.volumes.find(since);
  if (row == map.volumes.end())
    return {{DataStatus::invalid, "the snapshot that it is compared with was deleted"}};
  if (map::in_open_cut(map, since))
    return {{DataStatus::not_ready, "the snapshot is still being taken"}};
  if (!map::is_snapshot(map, since))
    return {{DataStatus::invalid, "what it is compared with is no snapshot"}};
  const map::Volume& volume = map.volumes.at(id);
  if (row->second.root != volume.root || row->second.group != volume.group)
    return {{DataStatus::invalid, "the two have nothing in common"}};
  return std::nullopt;
}

// Of these layers, from an object on. From `known_to` on there may be anything.
wire::AskObjectsReply list_objects(Content& content, const std::vector<VolumeId>& layers,
                                   uint32_t from, uint64_t known_to) {
  wire::AskObjectsReply body;
  body.any_behind = known_to < UINT32_MAX;
  known_to = std::max<uint64_t>(known_to, from);
  const size_t count = limits::listed_objects_max / (2 * std::max<size_t>(layers.size(), 1));
  std::vector<VolumeId> parts;
  for (const VolumeId layer : layers) {
    parts.push_back(layer);
    if (!SP_PLANTED_BUG(serve_list_misses_discards)) parts.push_back(layer | map::hole_bit);
  }
  for (const VolumeId part : parts) {
    if (known_to <= from) break;
    const ObjectId before = from > 0 ? ObjectId{part, from - 1} : ObjectId{part - 1, UINT32_MAX};
    const auto objects = content.changed_objects({}, before, count);
    for (const ObjectId object : objects)
      if (object.volume == part) body.objects.push_back(object.index);
    const bool has_more = objects.size() == count && objects.back().volume == part;
    if (!has_more || objects.back().index >= known_to) continue;
    known_to = objects.back().index + 1u;
    body.any_behind = false;  // it is to be asked for
  }
  auto& found = body.objects;
  std::sort(found.begin(), found.end());
  found.erase(std::unique(found.begin(), found.end()), found.end());
  found.erase(std::lower_bound(found.begin(), found.end(), known_to), found.end());
  body.next = static_cast<uint32_t>(known_to);
  return body;
}

}  // namespace

void Primary::admit_blocks(ClientRequest request) {
  const map::Map& map = context_.map();
  const VolumeId volume = request.read.object.volume, since = request.compared_with;
  if (since != 0) {
    const auto why = incomparable(map, volume, since);
    if (why) return reply(request, why->first, why->second);
  }
  const uint32_t index = request.read.object.index;
  wire::AskBlocksReply body;
  // What the volume is, and what the `highest` ones of its layers decide. Nothing: it was parked
  // or answered.
  const auto look = [&](VolumeId which, size_t highest) -> std::optional<Layers::Held> {
    const VolumeFacts& facts = context_.volume(which);
    const Stand& stand = facts.stand;
    wire::ReadRequest whole = request.read;
    whole.object.volume = which;
    whole.block_count = limits::blocks_per_object;
    const auto wait = wait_to_read(whole, facts);
    if (wait || !layers_to_read().ready(stand, index)) {
      park(std::move(request), wait.value_or(Wait::metadata));
      return std::nullopt;
    }
    auto held = layers_to_read().held(stand, index, highest);
    if (held.ok()) return std::move(held).value();
    if (held.error().code() == Code::damaged)
      reply(request, wire::DataStatus::damaged, held.error().message());
    else
      park(std::move(request), Wait::metadata);
    return std::nullopt;
  };
  std::pair<size_t, size_t> depth;
  if (since != 0) {
    const Stand &stand = context_.volume(volume).stand, &other = context_.volume(since).stand;
    depth = apart(stand, other);
    if (has_lost_difference(map, set(), stand, other, since)) depth.first = stand.below.size() + 1;
  }
  const auto held = look(volume, depth.first);
  if (!held) return;
  body.content = held->content;
  body.changed = since == 0 ? held->content : held->decided;
  if (depth.second > 0) {
    const auto other = look(since, depth.second);
    if (!other) return;
    body.changed |= other->decided;
  }
  // Behind the end of the snapshot there was nothing, whatever its layers hold.
  if (since != 0)
    body.changed |= from_block(map.volumes.at(since).end() / limits::block_bytes, index);
  if (const auto wait = wait_to_answer()) return park(std::move(request), *wait);
  answer_question(request, encode(body));
}

void Primary::admit_objects(ClientRequest request) {
  const map::Map& map = context_.map();
  const VolumeId volume = request.read.object.volume, since = request.compared_with;
  if (since != 0) {
    const auto why = incomparable(map, volume, since);
    if (why) return reply(request, why->first, why->second);
  }
  const VolumeFacts& facts = context_.volume(volume);
  const Stand& stand = facts.stand;
  if (const auto wait = wait_to_answer()) return park(std::move(request), *wait);
  if (const auto wait = wait_to_read(request.read, facts)) return park(std::move(request), *wait);
  std::vector<VolumeId> layers;
  uint64_t known_to = UINT32_MAX;
  if (since == 0) {
    add_highest(layers, stand, stand.below.size() + 1);
  } else {
    const Stand& other = context_.volume(since).stand;
    const auto [of_volume, of_other] = apart(stand, other);
    add_highest(layers, stand, of_volume);
    add_highest(layers, other, of_other);
    // Behind the end of the snapshot there was nothing, whatever its layers hold.
    known_to = std::min(known_to, map.volumes.at(since).end() / limits::object_bytes);
    if (has_lost_difference(map, set(), stand, other, since)) known_to = 0;
  }
  // What other primaries have ordered may be decided, and not be in the store yet.
  const bool unsure = fenced_records_ || !may_decide() || inherits();
  // What was lost for good is in no store, and not zeros all the same.
  const bool lost = since == 0 && !stand.below.empty() &&
                    stand.below.back() == map::layer_of_lost && map.losses.contains(set());
  if (unsure || lost || layers.size() > listed_layers_max) known_to = 0;
  wire::AskObjectsReply body =
      list_objects(layers_->content(), layers, request.read.object.index, known_to);
  body.stride = map::modulus_of(map, set());
  answer_question(request, encode(body));
}

void Primary::answer_question(const ClientRequest& request, std::vector<std::byte> body) {
  wire::Message message;
  message.type = reply_type(request);
  message.request = request.request;
  message.body = std::move(body);
  context_.links.send(request.link, std::move(message));
}

}  // namespace sp::serve
