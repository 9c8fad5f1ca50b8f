#include "storage/serve/state_keeper.h"

#include <algorithm>
#include <utility>

#include "platform/base/planted.h"
#include "platform/base/probe.h"

namespace sp::serve {

namespace {

constexpr io::Duration pause_min = std::chrono::seconds(1);
constexpr io::Duration notes_pause = std::chrono::seconds(60);
constexpr io::Duration outgrown_pause = std::chrono::seconds(60);
// A whole copy of this size takes a few milliseconds.
constexpr uint64_t small_copy_bytes = 512 << 10;

}  // namespace

StateKeeper::StateKeeper(io::Host& host, StateFeed& feed, store::Store& store,
                         const disk::Superblock& superblock,
                         const std::optional<disk::StateCopy>& found)
    : host_(host),
      feed_(feed),
      store_(store),
      superblock_(superblock),
      writer_(store.device(), superblock, found ? found->sequence : 0) {
  if (!found) return;
  copy_ = static_cast<const disk::StateStamp&>(*found);
  copy_.volume_last = 0;  // what has changed since is not known: see tick()
  copy_bytes_ = found->state.size();
  notes_ = found->notes;
}

void StateKeeper::note(const disk::DiskNotes& notes) {
  if (notes == notes_) return;
  notes_ = notes;
  if (!std::exchange(notes_changed_, true)) noted_ = host_.clock.now();
}

void StateKeeper::tick(bool belongs) {
  belongs_ = belongs;
  advance();
  // The feed may forget which volumes have changed. Then the copy vouches for none of them.
  if (needed() == UINT64_MAX) copy_.volume_last = 0;
}

uint64_t StateKeeper::needed() const {
  if (!belongs_ || !can_write() || has_stopped()) return UINT64_MAX;
  return whole_ ? std::min(position_, whole_->position) : position_;
}

bool StateKeeper::holds_back_freeing(VolumeId layer) {
  if (SP_PLANTED_BUG(serve_frees_before_state)) return false;
  return (layer > copy_.volume_last || feed_.has_layer_changed(layer, position_)) && hurry();
}

bool StateKeeper::holds_back_sets() { return feed_.has_given_up_sets(position_) && hurry(); }

StateFeed::Form StateKeeper::form() const {
  return store_.format_minor() >= disk::state_journal_minor_least ? StateFeed::Form::journal
                                                                  : StateFeed::Form::plain;
}

bool StateKeeper::can_write() const {
  if (SP_PLANTED_BUG(serve_keeps_first_state) && copy_.index != 0) return false;
  return writer_.room() != 0 && feed_.map().index != 0 && !store_.failure();
}

bool StateKeeper::can_append() const {
  const auto bytes = feed_.bytes_since(position_);
  return bytes && writer_.can_append(*bytes);
}

bool StateKeeper::is_due() const {
  if (hurried_ || (settled_ && is_behind())) return true;
  const io::Instant now = host_.clock.now();
  const bool has_old_form = form() == StateFeed::Form::journal && copy_.nonce == 0;
  return now >= next_ &&
         (is_behind() || has_old_form || (notes_changed_ && now - noted_ >= notes_pause));
}

// Some room stays for what is appended while the next whole copy is being written.
uint64_t StateKeeper::journal_bytes_max() const {
  const uint64_t whole = writer_.whole_bytes();
  return std::min(std::max(whole, small_copy_bytes), (writer_.room() - whole) / 8 * 7);
}

bool StateKeeper::hurry() {
  const bool has_journal =
      copy_.nonce != 0 && (position_ == 0 || can_append() || copy_bytes_ <= writer_.room() / 8 * 7);
  if (!can_write() || is_stuck() || (!has_journal && copy_bytes_ > small_copy_bytes)) return false;
  if (!is_behind()) return false;
  // Not inside the call: what is given up there lets writes go on.
  if (!std::exchange(hurried_, true))
    host_.reactor.post([this, alive = alive_] {
      if (*alive) advance();
    });
  return true;
}

void StateKeeper::advance() {
  if (!can_write()) return release();
  if (!belongs_ && !hurried_ && !settled_) {
    if (whole_ && whole_->filled) whole_.reset();
    return;
  }
  if (writing_) return;
  if (whole_ && whole_->filled) return seal();
  if (!whole_) begin_whole();
  if (is_due() && can_append()) return append();
  if (is_stuck() || (!is_behind() && !hurried_)) release();
}

void StateKeeper::begin_whole() {
  const io::Instant now = host_.clock.now();
  if (now < retry_) return;
  const StateFeed::Form wanted = form();
  const bool must = is_damaged_ || (is_due() && !can_append());
  const uint64_t journal = writer_.journal_bytes();
  // Journals of a server's disks grow unevenly. They share an image, and so stay in step.
  if (!must && journal <= journal_bytes_max() / 4 * 3) return;
  const auto is_useful = [&](const StateFeed::Image* image) {
    return image != nullptr && image->position >= position_ &&
           (image->position > position_ || image->stamp.index == feed_.map().index);
  };
  if (!is_useful(feed_.image(wanted)) && (must || journal > journal_bytes_max()))
    feed_.make_image(wanted, must && (hurried_ || settled_ || position_ == 0));
  const StateFeed::Image* const image = feed_.image(wanted);
  if (!is_useful(image)) return;
  if (image->bytes.size() > writer_.room()) {
    retry_ = now + outgrown_pause;
    if (!std::exchange(outgrown_, true))
      host_.log.error(
          "the copy of the agreed state on a disk cannot be renewed",
          {{"disk", superblock_.disk},
           {"why", disk::state_does_not_fit(image->bytes.size(), writer_.room()).message()}});
    return;
  }
  outgrown_ = false;
  next_ = now + pause_min;
  whole_ = Whole{image->stamp, image->position, image->bytes.size(), wanted};
  writer_.fill(image->bytes, [this, alive = alive_](const Status& status) {
    if (!*alive) return;
    whole_->filled = status.ok();
    advance();
  });
}

// The journal of the old copy may have gone on meanwhile. The new one must not know less.
void StateKeeper::seal() {
  Whole whole = *std::exchange(whole_, std::nullopt);
  const bool is_older =
      whole.form == StateFeed::Form::journal && position_ != 0 && whole.stamp.index < copy_.index;
  const auto missing = feed_.bytes_since(whole.position);
  if (is_older && (!missing || !writer_.can_seal_with(*missing))) return advance();
  whole.stamp.notes = notes_;
  if (whole.form == StateFeed::Form::journal) whole.stamp.nonce = host_.random.number() | 1;
  copy_bytes_ = whole.bytes;
  is_damaged_ = false;
  ++seals_;
  if (!is_older)
    return writer_.seal(whole.stamp, nullptr, {}, then_keep(whole.stamp, whole.position));
  disk::StateStamp newer = feed_.stamp();
  newer.notes = notes_;
  newer.nonce = whole.stamp.nonce;
  writer_.seal(whole.stamp, &newer, feed_.changes_since(whole.position),
               then_keep(newer, feed_.position()));
}

void StateKeeper::append() {
  disk::StateStamp stamp = feed_.stamp();
  stamp.notes = notes_;
  stamp.nonce = copy_.nonce;
  next_ = host_.clock.now() + pause_min;
  writer_.append(stamp, feed_.changes_since(position_), then_keep(stamp, feed_.position()));
}

// The completion of a write after which the disk has this. One that fails ends the store.
io::DiskDone StateKeeper::then_keep(const disk::StateStamp& stamp, uint64_t position) {
  writing_ = true;
  notes_changed_ = false;
  return [this, alive = alive_, kept = std::make_unique<disk::StateStamp>(stamp),
          position](const Status& status) {
    if (!*alive) return;
    writing_ = false;
    if (status.ok()) {
      SP_PROBE(serve_state_copied);
      copy_ = *kept;
      position_ = position;
      // The feed may have forgotten changes while the write was under way: see tick().
      if (!feed_.bytes_since(position)) copy_.volume_last = 0;
    }
    if (std::exchange(hurried_, false) && on_caught_up) on_caught_up();
    if (*alive) advance();
  };
}

// There is nothing that waiting would bring.
void StateKeeper::release() {
  if (std::exchange(hurried_, false) && on_caught_up) on_caught_up();
  if (!settled_) return;
  host_.reactor.post([done = std::make_unique<Callback<void(Status)>>(std::move(settled_))] {
    done->call_once(Status{});
  });
}

void StateKeeper::settle(Callback<void(Status)> done) {
  if (settled_) {  // whoever asked before is told at the same time
    done = [both = std::make_unique<std::pair<Callback<void(Status)>, Callback<void(Status)>>>(
                std::move(settled_), std::move(done))](const Status& status) {
      both->first.call_once(Status(status));
      both->second.call_once(Status(status));
    };
  }
  settled_ = std::move(done);
  advance();
}

void StateKeeper::verify(std::function<void(bool)> done) {
  const std::function compare = [this, alive = alive_, before = copy_, seals = seals_,
                                 done = std::move(done)](const Result<disk::StateCopy>& found) {
    if (!*alive) return;
    // A record may have only new notes. Its loss would still hide all later records.
    const bool has_newer_notes = writing_ || copy_.notes != before.notes;
    const bool has_all =
        found.ok() &&
        (found->index > before.index ||
         (found->index == before.index && (has_newer_notes || found->notes == before.notes)));
    const bool is_intact = has_all || before.index == 0 || seals != seals_;
    is_damaged_ |= !is_intact;
    done(is_intact);
  };
  disk::read_state_copy(store_.device(), superblock_, compare);
}

void StateKeeper::try_disk(Callback<void(Status)> done) {
  const bool is_idle = !writing_ && !whole_;
  auto then = [this, alive = alive_, is_idle,
               told = std::make_unique<Callback<void(Status)>>(std::move(done))](Status status) {
    if (!*alive) return;
    if (is_idle) writing_ = false;
    told->call_once(std::move(status));
  };
  if (!is_idle) return store_.device().flush(std::move(then));
  writing_ = true;
  writer_.write_spare_page(std::move(then));
}

}  // namespace sp::serve
