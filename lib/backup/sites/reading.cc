#include "backup/sites/reading.h"

#include <fmt/format.h>

#include "api/fields.h"
#include "platform/base/checksum.h"
#include "platform/base/planted.h"

namespace sp::sites {

bool can_compare(const map::Volume& a, const map::Volume& b) {
  return a.root == b.root && a.group == b.group;
}

std::string plain_name(const map::Map& map, const map::Volume& snapshot) {
  const std::string prefix = fmt::format("{}:", api::tag_of(snapshot, api::site_tag::from));
  std::string name = snapshot.name;
  if (prefix.size() > 1 && name.starts_with(prefix)) name.erase(0, prefix.size());
  const bool good = api::check_name(api::NameKind::snapshot, name).empty();
  return good ? name : api::global_id_of(api::identity_of(map, snapshot));
}

Departure::Departure(Home& home, const Parcel& parcel, std::unique_ptr<replicate::ByteSink> sink,
                     Done done)
    : home_(home), parcel_(parcel), sink_(std::move(sink)), done_(std::move(done)) {
  home.attach(parcel.snapshot, map::Rights::read_only,
              life_.guard([this](Result<std::unique_ptr<Attached>> attached) {
                if (const Status begun = begin(std::move(attached)); !begun.ok()) end(begun);
              }));
}

Status Departure::begin(Result<std::unique_ptr<Attached>> attached) {
  SP_TRY(attached_, std::move(attached));
  const map::Volume *const snapshot = home_.row(parcel_.snapshot), *const base =
                                                                       home_.row(parcel_.base);
  if (snapshot == nullptr || (base == nullptr && parcel_.base != 0))
    return Error(Code::stale, "the snapshot, or its base, was deleted meanwhile");
  replicate::Head head{.snapshot = api::identity_of(home_.map(), *snapshot),
                       .name = plain_name(home_.map(), *snapshot),
                       .base = base == nullptr ? "" : api::identity_of(home_.map(), *base),
                       .template_name = snapshot->template_name,
                       .size_bytes = snapshot->size_bytes,
                       .start = parcel_.start,
                       .created_ms = std::max<int64_t>(snapshot->created_ms, 0)};
  size_t bytes = 0;
  if (!snapshot->tenant.empty() && !SP_PLANTED_BUG(point_forgets_owner))
    head.tags[map::owner_tag] = map::owner_to_tag(map::owner_named(home_.map(), snapshot->tenant));
  for (const auto& [name, value] : snapshot->tags) {
    if (name.starts_with("sp-")) continue;
    head.tags.emplace(name, value);
    bytes += name.size() + value.size() + 8;
  }
  if (bytes > replicate::head_bytes_max / 2)
    return Error(Code::refused, fmt::format("'{}' has too many tags to be sent", head.name));
  if (head.start > head.size_bytes || head.start % limits::block_bytes != 0)
    return Error(Code::invalid, "a stream cannot go on at that place");
  client::BlockDevice& device = attached_->device();
  sending_.emplace(home_.host(), device, *device.inventory(), std::move(sink_), head, parcel_.base,
                   [this](const Status& sent) { end(sent); });
  return {};
}

void Departure::end(const Status& outcome) {
  // Not inside what is destroyed here.
  home_.host().reactor.post(life_.guard([this, outcome = outcome] {
    sink_.reset();
    sending_.reset();
    attached_.reset();
    std::exchange(done_, nullptr)(outcome);
  }));
}

Digesting::Digesting(Home& home, VolumeId snapshot, std::function<void()> moves,
                     Gives<std::string> done)
    : moves_(std::move(moves)), done_(std::move(done)) {
  home.attach(snapshot, map::Rights::read_only,
              life_.guard([this, &home](Result<std::unique_ptr<Attached>> attached) {
                if (!attached.ok()) return end(attached.error());
                attached_ = std::move(attached).value();
                client::BlockDevice& device = attached_->device();
                add(device.size_bytes());
                scan_.emplace(home.host(), device, *device.inventory(),
                              replicate::ScanOptions{.with_zeros = false});
                step();
              }));
}

void Digesting::add(uint64_t number) { digest_ = crc64(struct_bytes(number), digest_); }

void Digesting::step() {
  scan_->next([this](const Result<std::optional<replicate::Range>>& range) {
    if (!range.ok()) return end(range.error());
    if (!*range) return end(fmt::format("{:016x}", digest_));
    const Bytes content = (*range)->content();
    for (size_t at = 0; at < content.size(); at += limits::block_bytes) {
      if (!SP_PLANTED_BUG(sites_digest_forgets_places)) add((*range)->offset + at);
      add(crc64(content.subspan(at, limits::block_bytes)));
    }
    moves_();
    step();
  });
}

void Digesting::end(Result<std::string> digest) {
  scan_.reset();
  attached_.reset();
  std::exchange(done_, nullptr)(std::move(digest));
}

}  // namespace sp::sites
