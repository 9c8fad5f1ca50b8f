#include "storage/upkeep/encrypter.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/map/encryption_rules.h"
#include "storage/disk/journal_disk.h"
#include "storage/disk/rewrite_superblocks.h"

namespace sp::upkeep {

namespace {

constexpr io::Duration encryption_retry_pause = std::chrono::seconds(30);
// While others use the disk, the conversion pauses so many times as long as a zone took.
constexpr int zone_pause_factor = 3;
constexpr io::Duration zone_pause_max = std::chrono::seconds(1);

}  // namespace

Encrypter::Encrypter(serve::Context& context, serve::LocalDisk& disk, disk::CipherDisk& device,
                     const disk::Superblock& superblock, const disk::Keyring& keys)
    : context_(context),
      disk_(disk),
      device_(device),
      superblock_(superblock),
      keys_(keys),
      pause_(context.host.reactor) {
  for (const crypto::KeyPair& secret : keys.secrets)
    if (disk::secret_id(secret) == superblock.keys.secret_id) secret_ = secret;
}

void Encrypter::tick() {
  const map::Map& map = context_.map();
  const map::DiskEncryption known = map::encryption_of(map, disk_.id);
  if (!is_usable() || (!known.wanted && !superblock_.keys.in_use())) return;
  const std::string problem = obstacle();
  if (problem.empty()) secret_ = keys_.secrets.front();
  report(known, problem.empty() ? failure_ : problem);
  const bool is_complete = superblock_.keys.in_use() && superblock_.keys.converting == 0;
  has_turn_ = !is_complete && problem.empty() && may_convert();
  if (superblock_.keys.in_use()) {
    follow_keys();
    if (!pause_.armed()) convert();
  } else if (has_turn_ && !is_busy_) {
    begin();
  }
}

bool Encrypter::is_usable() const {
  return !disk_.failed && !disk_.store->failure() && context_.holds(disk_.id);
}

// After a failure the disk has lost its place in the order, and tries when nobody else works.
bool Encrypter::may_convert() const {
  if (context_.map().cluster.encryption_paused || context_.now() < retry_at_) return false;
  const NodeId node = map::converting_node(context_.map());
  return node == context_.self.service.node || (node == 0 && !failure_.empty());
}

std::string Encrypter::obstacle() const {
  if (!superblock_.keys.in_use()) {
    if (superblock_.layout.log_offset < disk::conversion_records_end)
      return "it cannot be converted. Drain it, and format it with 'sp-disk-init --encrypt'";
    if (keys_.problem.empty() && !keys_.secrets.empty()) return "";
    return fmt::format("its node has no disk secret ({}). Run 'sp-encrypt new-secret' there",
                       keys_.problem);
  }
  const bool has_secret = std::ranges::any_of(keys_.secrets, [this](const auto& secret) {
    return disk::secret_id(secret) == superblock_.keys.secret_id;
  });
  if (has_secret && keys_.problem.empty()) return "";
  return fmt::format("{} ({}). Restore the disk secret {}", map::locking_disk_prefix,
                     keys_.problem.empty() ? "its node has another secret" : keys_.problem,
                     to_hex(superblock_.keys.secret_id));
}

// A state that was restored from an older day must not bring an old recovery key back.
std::optional<disk::KeyHolders> Encrypter::holders() const {
  if (!secret_) return std::nullopt;
  const map::Cluster& cluster = context_.map().cluster;
  const disk::KeySlots& slots = superblock_.keys;
  const auto agreed = crypto::PublicKey::parse(cluster.recovery_key);
  if (agreed && cluster.recovery_serial >= slots.recovery_serial)
    return disk::KeyHolders{*secret_, *agreed, cluster.recovery_serial};
  if (!slots.in_use()) return std::nullopt;
  return disk::KeyHolders{*secret_, slots.recovery_key, slots.recovery_serial};
}

void Encrypter::follow_keys() {
  const auto wanted = holders();
  const disk::KeySlots& slots = superblock_.keys;
  if (is_busy_ || !wanted) return;
  if (disk::secret_id(wanted->secret) == slots.secret_id &&
      wanted->recovery_key == slots.recovery_key &&
      wanted->recovery_serial == slots.recovery_serial)
    return;
  disk::Superblock next = superblock_;
  const Status sealed = disk::seal_disk_key(next, device_.key(), *wanted, context_.host.random);
  const auto done = then_adopt(next, "disk has new keys");
  if (!sealed.ok()) return done(sealed);
  disk::rewrite_superblocks(disk_.store->device(), next, done);
}

void Encrypter::begin() {
  const auto wanted = holders();
  disk::Superblock next = superblock_;
  next.minor = disk_.store->format_minor();
  // The store is about to raise this format, and then writes the superblocks itself.
  if (!wanted || next.minor == disk::index_minor_least) return;
  if (!device_.has_key()) {
    device_.use_key(disk::draw_key(context_.host.random), disk::first_boundary);
    keyed_at_ = context_.now();
  }
  next.keys.converting = 1;
  const Status sealed = disk::seal_disk_key(next, device_.key(), *wanted, context_.host.random);
  const auto done = then_adopt(next, "disk is being encrypted");
  if (!sealed.ok()) return done(sealed);
  disk::begin_conversion(disk_.store->device(), next, done);
}

void Encrypter::convert() {
  if (is_busy_ || !has_turn_ || superblock_.keys.converting == 0 || !is_usable()) return;
  if (keyed_at_ && disk_.counts->in_flight > 0 && disk_.counts->oldest <= *keyed_at_) return;
  if (keyed_at_ && disk_.journal != nullptr &&
      disk_.journal->oldest_write().value_or(io::Instant::never()) <= *keyed_at_)
    return;
  if (device_.boundary() == disk::last_boundary(superblock_.layout)) {
    disk::Superblock next = superblock_;
    ++next.keys.generation;
    next.keys.converting = 0;
    return disk::rewrite_superblocks(disk_.store->device(), next,
                                     then_adopt(next, "disk is encrypted"));
  }
  is_busy_ = true;
  disk::convert_zone(device_, superblock_, disk::zone_bytes_max,
                     lifetime_.guard([this, begun = context_.now()](const Status& status) {
                       zone_ended(status, context_.now() - begun);
                     }));
}

void Encrypter::zone_ended(const Status& status, io::Duration took) {
  is_busy_ = false;
  if (!status.ok()) {
    note_failure(status.error());
    if (device_.has_failed()) disk_.store->fail(status.error());
    return;
  }
  failure_.clear();
  const bool is_idle = operations_seen_ == device_.operation_count();
  operations_seen_ = device_.operation_count();
  pause_.arm(is_idle ? io::Duration{} : std::min(took * zone_pause_factor, zone_pause_max), [this] {
    if (is_usable()) follow_keys();
    convert();
  });
}

// The completion of a step that writes `next` into both superblocks.
disk::ConversionDone Encrypter::then_adopt(const disk::Superblock& next, const char* event) {
  is_busy_ = true;
  return lifetime_.guard([this, next, event](const Status& status) {
    is_busy_ = false;
    if (!status.ok()) return note_failure(status.error());
    failure_.clear();
    superblock_ = next;
    context_.host.log.info(event, {{"disk", disk_.id},
                                   {"secret_id", to_hex(next.keys.secret_id)},
                                   {"recovery_key", next.keys.recovery_key.fingerprint()}});
  });
}

void Encrypter::note_failure(const Error& error) {
  if (failure_.empty())
    context_.host.log.warning("encryption of a disk has stopped",
                              {{"disk", disk_.id}, {"why", error.message()}});
  failure_ = error.message() + ". If this lasts, drain the disk and replace its drive";
  retry_at_ = context_.now() + encryption_retry_pause;
  has_turn_ = false;
}

void Encrypter::report(const map::DiskEncryption& known, const std::string& problem) {
  if (is_reporting_ || context_.map().index == 0) return;
  map::DiskEncryption row;
  row.disk = disk_.id;
  row.wanted = known.wanted;
  row.problem = problem;
  if (const disk::KeySlots& slots = superblock_.keys; slots.in_use()) {
    const uint64_t part = device_.boundary() * 100 / superblock_.layout.device_bytes;
    row.percent = static_cast<uint8_t>(slots.converting != 0 ? part : 100);
    row.secret_id = to_hex(slots.secret_id);
    row.recovery_key = slots.recovery_key.text();
    row.recovery_serial = slots.recovery_serial;
  }
  if (row == known) return;
  is_reporting_ = true;
  context_.member.command(
      map::ReportDiskEncryption{row, disk_.uuid, context_.self.start_id},
      lifetime_.guard([this](const Result<uint64_t>&) { is_reporting_ = false; }));
}

}  // namespace sp::upkeep
