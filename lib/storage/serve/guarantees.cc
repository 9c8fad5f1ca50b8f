#include "storage/serve/guarantees.h"

#include <algorithm>

namespace sp::serve {

namespace {
constexpr auto burst = std::chrono::milliseconds(10);  // a hundredth of a second's share at once
constexpr size_t volumes_kept_min = 4096;  // before those that had nothing lately are looked for
}  // namespace

void Guarantees::pay(const Key& key, Volume& volume, io::Instant now) {
  const bool waits = volume.waiting > 0;
  if (waits) due_.erase({volume.paid, key});
  const uint64_t step = std::max<uint64_t>(1'000'000'000 / volume.per_second, 1);
  volume.paid = std::max(volume.paid, now) + io::Duration(static_cast<int64_t>(step));
  if (waits) due_.insert({volume.paid, key});
}

void Guarantees::one_less(const Key& key, Volume& volume) {
  if (--volume.waiting == 0) due_.erase({volume.paid, key});
}

bool Guarantees::arrive(const Key& key, uint32_t per_second, io::Instant now) {
  if (volumes_.size() >= look_at_) {
    std::erase_if(volumes_, [now](const auto& entry) {
      return entry.second.waiting == 0 && entry.second.paid < now;
    });
    look_at_ = std::max(volumes_kept_min, 2 * volumes_.size());
  }
  Volume& volume = volumes_[key];
  volume.per_second = per_second;
  if (volume.waiting == 0 && volume.paid - burst <= now) {
    pay(key, volume, now);
    return true;
  }
  if (++volume.waiting == 1) due_.insert({volume.paid, key});
  return false;
}

std::optional<Guarantees::Key> Guarantees::due(io::Instant now) {
  if (due_.empty() || due_.begin()->first - burst > now) return std::nullopt;
  const Key key = due_.begin()->second;
  Volume& volume = volumes_.at(key);
  one_less(key, volume);
  pay(key, volume, now);
  return key;
}

// However many it had in that way: what it gets now is no debt of later.
void Guarantees::ended(const Key& key, io::Instant now) {
  const auto found = volumes_.find(key);
  if (found == volumes_.end() || found->second.waiting == 0) return;
  one_less(key, found->second);
  if (found->second.paid <= now) pay(key, found->second, now);
}

void Guarantees::link_closed(uint64_t link) {
  const auto first = volumes_.lower_bound({link, 0}), last = volumes_.lower_bound({link + 1, 0});
  for (auto at = first; at != last; ++at) due_.erase({at->second.paid, at->first});
  volumes_.erase(first, last);
}

io::Instant Guarantees::next_due() const {
  return due_.empty() ? io::Instant::never() : due_.begin()->first - burst;
}

}  // namespace sp::serve
