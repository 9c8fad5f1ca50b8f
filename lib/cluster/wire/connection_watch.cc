// How a connection notices that its path carries nothing.
#include <algorithm>

#include "cluster/wire/connection_impl.h"

namespace sp::wire {

namespace {

using namespace std::chrono_literals;

constexpr io::Duration ask_after = 8ms;
constexpr io::Duration ask_pause_max = 128ms;
constexpr auto redial_after = 50ms;  // without any answer
constexpr size_t unsaid_max = 16;    // of a path that hangs
// Fifteen small packets. With more, random loss would hit most probes, and look like outages.
constexpr size_t small_probe_padding_bytes = 8000;

}  // namespace

void ConnectionImpl::watch() {
  if (!is_waiting()) {
    watch_timer_.cancel();
    inquiry_.reset();
    judge_.acquit();
    return;
  }
  if (watch_timer_.armed() || !(steering_ ? steering_->has_choice() : paths_.size() > 1)) return;
  has_progressed_ = false;
  watch_timer_.arm(ask_after, [this] { inquire(); });
}

// Something has gone to the peer and back without the help of a question.
void ConnectionImpl::note_progress() {
  has_progressed_ = true;
  judge_.acquit();
  if (inquiry_) {
    inquiry_.reset();
    watch_timer_.cancel();  // its pause may have become long
  }
  watch();
}

void ConnectionImpl::inquire() {
  if (has_progressed_ || !is_waiting()) return watch();
  const io::Instant now = host_.clock.now();
  if (!inquiry_) inquiry_ = {now, now, ask_after, false};
  ask_spare_paths(now);
  if (now - inquiry_->heard >= redial_after && !std::exchange(inquiry_->has_redialled, true)) {
    if (steering_)
      steering_->nobody_answers(inquiry_->since);
    else
      ask(in_use_->place().number, now, false);  // perhaps only the spare paths are dead
  }
  watch_timer_.arm(inquiry_->pause, [this] { inquire(); });
  inquiry_->pause = std::min(2 * inquiry_->pause, ask_pause_max);
}

void ConnectionImpl::ask_spare_paths(io::Instant now) {
  for (const auto& path : paths_) {
    if (path.get() != in_use_ && path->is_ready()) ask(path->place().number, now, false);
  }
}

void ConnectionImpl::ask(uint32_t number, io::Instant now, bool is_probe) {
  if (steering_) steering_->note_question(number, now);
  const bool is_small = steering_ && steering_->is_small(number);
  const size_t padding_bytes = is_small ? small_probe_padding_bytes : probe_padding_bytes;
  say_progress(path_of(number), MessageType::path_ask, now.ns, is_probe ? padding_bytes : 0);
}

void ConnectionImpl::say_progress(Path& path, MessageType type, int64_t asked_ns,
                                  size_t padding_bytes) {
  if (path.unsaid() >= unsaid_max) return;
  const bool counts = is_accepting_ && type == MessageType::path_answer;
  const io::SegmentCounts segments = counts ? path.socket().segments() : io::SegmentCounts();
  ledger_.note_counts_told();
  path.say(type, encode(PathProgress{.asked_ns = asked_ns,
                                     .moves = moves_,
                                     .sent = ledger_.sent(),
                                     .taken = ledger_.taken(),
                                     .bytes_in = in_use_->bytes_in(),
                                     .segments = segments.sent,
                                     .resent = segments.resent,
                                     .damages = damages_,
                                     .damaged_path = damaged_path_,
                                     .padding = std::vector<std::byte>(padding_bytes)}));
}

void ConnectionImpl::take_progress(Path& path, const PathProgress& progress, bool is_answer) {
  const io::Instant now = host_.clock.now();
  const io::Instant asked{progress.asked_ns};
  if (!ledger_.compare(progress.sent, progress.taken))
    return refuse("the peer confirms messages that were never sent");
  if (is_answer && (asked > now || asked < long_ago))
    return refuse("the peer answers a question that was never asked");
  if (!is_answer)
    say_progress(path, MessageType::path_answer, progress.asked_ns, progress.padding.size());
  if (is_answer && inquiry_) inquiry_->heard = now;
  watch();
  if (!steering_) return;

  if (progress.damages > damages_) {
    damages_ = progress.damages;
    steering_->path_damaged(progress.damaged_path);
  }
  if (is_answer) {
    const io::SegmentCounts own = path.socket().segments();
    const uint32_t resent = steering_->take_answer(
        path.place().number, {asked,
                              !progress.padding.empty(),
                              {own.sent + progress.segments, own.resent + progress.resent}});
    if (traffic_ != nullptr) traffic_->segments_resent += resent;
  }
  if (&path == in_use_ || !is_waiting()) return;
  // The peer asks only after it has waited, so this end need not wait as long again.
  if (!is_answer && !inquiry_) inquiry_ = {now, now, ask_after, false};
  if (inquiry_) judge(progress, is_answer ? std::optional(asked) : std::nullopt);
}

void ConnectionImpl::judge(const PathProgress& progress, std::optional<io::Instant> asked) {
  const io::Instant now = host_.clock.now();
  const bool has_followed = progress.moves == moves_;
  StallJudge::Sighting sighting;
  sighting.out = {!has_followed || progress.taken < ledger_.sent(),
                  has_followed ? progress.bytes_in : 0};
  sighting.in = {has_followed && (moves_confirmed_ < moves_ || progress.sent > ledger_.taken()),
                 in_use_->bytes_in()};
  if (judge_.has_stalled(sighting, asked, now))
    return steering_->leave_stalled_path(inquiry_->since);
  inquiry_->pause = ask_after;
  if (const auto at = judge_.confirm_at(); at && *at > now) {
    has_progressed_ = false;
    watch_timer_.arm(*at - now, [this] { inquire(); });
  }
}

void ConnectionImpl::distrust() {
  if (ready()) note_damage(delivering_path_);
}

void ConnectionImpl::note_damage(uint32_t number) {
  if (steering_) return steering_->path_damaged(number);
  ++damages_;
  damaged_path_ = number;
  ask_spare_paths(host_.clock.now());  // the question carries the news
}

}  // namespace sp::wire
