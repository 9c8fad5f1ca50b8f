#include "access/nfs/keeper.h"

#include <algorithm>

#include "access/nfs/ganesha_config.h"
#include "access/target/addresses.h"
#include "cluster/map/share_options.h"
#include "platform/base/limits.h"
#include "platform/base/reason.h"

namespace sp::share {

namespace {

constexpr auto retry_first = std::chrono::milliseconds(100);
constexpr auto retry_last = std::chrono::milliseconds(10'000);

io::Duration pause_after(uint32_t failures) {
  return std::min(retry_first * (1 << 2 * std::min(failures - 1, 4u)), retry_last);
}

io::Duration clock_offset_of(const io::Clock& clock, io::Instant now) {
  return std::chrono::milliseconds(clock.wall_ms()) - io::Duration(now.ns);
}

}  // namespace

Keeper::Keeper(io::Host& host, std::unique_ptr<Steps> steps, map::Share share, uint32_t tries)
    : host_(host),
      share_(std::move(share)),
      tries_(tries),
      clock_offset_(clock_offset_of(host.clock, host.clock.now())),
      leased_last_(host.clock.now()),
      steps_(std::move(steps)) {}

void Keeper::follow(const map::Share& share, uint64_t size_bytes, io::Instant lease_end) {
  if (leaving_) return tick();
  if (share.clients != share_.clients || share.options != share_.options) silence();
  share_ = share;
  size_bytes_ = size_bytes;
  lease_end_ = lease_end;
  tick();
}

void Keeper::tick() {
  if (leaving_) return go_down();
  const Steps::Health health = steps_->health();
  if (health.fenced) return leave(true);
  const io::Instant now = host_.clock.now();
  // Before the lease counts: one that comes after a pause does not make up for it.
  if (now - leased_last_ > cut_off_after && has_address_) {
    host_.log.warning("no lease: the file server is stopped", {{"share", share_.name}});
    silence();
  }
  follow_clock(now);
  if (leased()) watch(health, now - std::exchange(leased_last_, now));
  if (has_address_) steps_->admit_until(lease_end_);
  if (has_address_ && leased() && now >= hold_at_) hold_address();
  if (server_ == Server::running && now - running_since_ > proven_after) failures_ = 0;
  if (busy_ || hopeless_ || !leased()) return;
  if (hands_on_) return hand_on();
  if (now >= retry_at_) go_up();
}

// A step ahead ends the leases of living clients. A step back prolongs those of dead ones.
void Keeper::follow_clock(io::Instant now) {
  const io::Duration before = std::exchange(clock_offset_, clock_offset_of(host_.clock, now));
  if (std::chrono::abs(clock_offset_ - before) <= clock_step_max || !has_address_) return;
  silence();
  host_.log.warning("the clock was set: the file server starts again", {{"share", share_.name}});
}

void Keeper::watch(const Steps::Health& health, io::Duration elapsed) {
  // A mount would fail on full disks, and clients need answers to unmount.
  const bool stays_failed = health.gives_up_writes && server_ == Server::running;
  if (stage_ == Stage::mounted && !health.failure.empty() && !stays_failed &&
      !std::exchange(remounts_, true)) {
    note_cure("its file system failed, and was mounted again; the kernel's log says why");
    failed("use its file system", Error(Code::io, health.failure));
  }
  const bool has_answered = std::exchange(answers_, health.answers) != health.answers;
  if (has_answered || server_ == Server::none || server_ == Server::starting)
    silent_for_ = {};
  else if (!health.is_waiting && elapsed <= cut_off_after)
    silent_for_ += elapsed;
  if (silent_for_ < hung_after) return;
  silent_for_ = {};
  if (server_ == Server::dying) {
    failures_ = std::max(failures_, tries_);  // this node cannot start another one
    return failed("end its file server", Error(Code::timed_out, "it hangs in the kernel"));
  }
  note_cure("its file server did not answer, and was started again");
  failed("run its file server", Error(Code::timed_out, "it does not answer"));
}

void Keeper::note_cure(std::string text) {
  cure_ = std::move(text);
  cure_shown_until_ = host_.clock.now() + cure_shown_for;
}

void Keeper::go_up() {
  const bool erases = share_.options.contains(map::share_option::erase);
  switch (stage_) {
    case Stage::none: return steps_->confirm(then(Stage::confirmed, nullptr));
    case Stage::confirmed:
      busy_ = true;
      return steps_->inspect(share_, [this](Result<Content::Kind> k) { inspected(std::move(k)); });
    case Stage::inspected:
      if (content_ == Content::Kind::marked || (content_ != Content::Kind::blank && !erases))
        return steps_->attach(then(Stage::attached, "make its device"));
      content_ = Content::Kind::marked;  // after a failure it is inspected again
      return steps_->mark(then(Stage::inspected, "write to its volume"));
    case Stage::attached: return steps_->tell_ready(then(Stage::told, nullptr));
    case Stage::told:
      remounts_ = false;
      grown_to_ = 0;
      if (erases) return;  // until the map says that no later owner will
      if (share_.options.contains(map::share_option::only_empty)) return;  // or refuse our mkfs
      if (content_ != Content::Kind::marked)
        return steps_->mount(then(Stage::mounted, "mount its file system"));
      busy_ = true;
      return steps_->format(share_, !std::exchange(was_blank_, false), [this](const Status& made) {
        busy_ = false;
        if (made.ok())
          content_ = Content::Kind::other;
        else
          failed("make its file system", made.error());
        tick();
      });
    case Stage::mounted:
      if (server_ == Server::none && remounts_)
        return steps_->unmount(then(Stage::told, "unmount it"));
      if (server_ == Server::none) return start_server();
      if (server_ == Server::running && grown_to_ != size_bytes_ && host_.clock.now() >= grow_at_)
        grow();
  }
}

// Without `what` the step is the cluster's, and no other node would fare better.
Steps::Done Keeper::then(Stage next, const char* what) {
  busy_ = true;
  return [this, next, what](const Status& status) {
    busy_ = false;
    if (status.ok())
      stage_ = next;
    else if (what != nullptr)
      failed(what, status.error());
    else if (!leaving_)
      retry_at_ = host_.clock.now() + limits::command_retry;
    if (!status.ok() && stage_ == Stage::inspected) stage_ = Stage::confirmed;
    tick();
  };
}

void Keeper::inspected(Result<Content::Kind> kind) {
  busy_ = false;
  const bool erases = share_.options.contains(map::share_option::erase);
  if (erases && !kind.ok() && kind.error().code() == Code::damaged) kind = Content::Kind::other;
  if (!kind.ok()) {
    failed("read its volume", kind.error());
  } else if (const Status usable = check_usable(*kind); !usable.ok() && !erases) {
    hopeless_ = true;
    complain(std::string(map::hopeless_share) + usable.error().message());
  } else if (share_.options.contains(map::share_option::only_empty) &&
             *kind != Content::Kind::blank && *kind != Content::Kind::marked) {
    hopeless_ = true;
    complain(std::string(map::hopeless_share) +
             "its volume holds a file system, and a crafted one can attack the node's kernel; give "
             "--trust-content if you trust all who wrote to it, or --erase to destroy it");
  } else {
    content_ = *kind;
    was_blank_ = content_ == Content::Kind::blank;
    stage_ = Stage::inspected;
  }
  tick();
}

void Keeper::start_server() {
  hold_address();
  if (!has_address_) return;
  steps_->admit_until(lease_end_);
  server_ = Server::starting;
  busy_ = true;
  auto started = [this](const Status& status) {
    busy_ = false;
    if (!status.ok()) return server_ended(status.error());
    if (server_ == Server::starting) {
      server_ = Server::running;
      running_since_ = host_.clock.now();
      hold_at_ = {INT64_MIN};
      trouble_.clear();
      host_.log.info("share served", {{"share", share_.name}, {"address", share_.ip}});
    }
    tick();
  };
  steps_->start_server(share_, started, [this](const Error& why) { server_ended(why); });
}

void Keeper::server_ended(const Error& why) {
  if (std::exchange(server_, Server::none) != Server::dying) failed("run its file server", why);
  tick();
}

void Keeper::hold_address() {
  const Status status = steps_->hold_address(share_, server_ == Server::running);
  hold_at_ = host_.clock.now() + target::Addresses::hold_interval;
  if (status.ok())
    has_address_ = true;
  else if (!has_address_ || status.error().code() != Code::transient)
    failed("take its address", status.error());
}

void Keeper::silence() {
  steps_->admit_until({INT64_MIN});
  if (server_ == Server::starting || server_ == Server::running) {
    steps_->kill_server();
    server_ = Server::dying;
  }
  // Also one that could not be held: it may be on its way.
  if (std::exchange(has_address_, false) || hold_at_.ns != INT64_MIN) steps_->drop_address(share_);
  hold_at_ = {INT64_MIN};
}

// Clients are served meanwhile, and also when it fails.
void Keeper::grow() {
  busy_ = true;
  steps_->grow([this, size = size_bytes_](const Status& status) {
    busy_ = false;
    if (status.ok()) {
      grown_to_ = size;
      if (server_ == Server::running) trouble_.clear();
    } else if (!leaving_) {
      grow_at_ = host_.clock.now() + retry_last;
      complain("cannot grow its file system: " + status.error().message());
    }
    tick();
  });
}

// Where no other node can take it, this one goes on trying.
void Keeper::hand_on() {
  hands_on_ = false;
  busy_ = true;
  steps_->hand_on([this](const Status& status) {
    busy_ = false;
    handed_on_ = handed_on_ || status.ok();
    if (status.ok()) host_.log.warning("share handed on", {{"share", share_.name}});
    tick();
  });
}

void Keeper::failed(const char* what, const Error& why) {
  if (leaving_ && abandoned_ && stage_ < Stage::attached) return;
  silence();
  if (!leaving_ && why.reason() == Reason::hopeless_share) {
    hopeless_ = true;
    return complain(why.message());
  }
  retry_at_ = host_.clock.now() + pause_after(++failures_);
  hands_on_ = failures_ >= tries_;
  complain(std::string("cannot ") + what + ": " + why.message());
}

void Keeper::complain(std::string trouble) {
  if (trouble != trouble_)
    host_.log.warning("a share has trouble", {{"share", share_.name}, {"what", trouble}});
  trouble_ = std::move(trouble);
}

std::string Keeper::trouble() const {
  std::string text = trouble_;
  const auto add = [&text](const std::string& more) {
    text += (text.empty() || more.empty() ? "" : "; ") + more;
  };
  const Steps::Health health = steps_->health();
  if (!health.error.empty() && (text.empty() || serving()))
    add("its file system got an error: " + health.error + "; 'sp-share move' mounts it again");
  if (serving()) add(health.remark);
  if (serving() && host_.clock.now() < cure_shown_until_) add(cure_);
  return text.empty() ? text : map::share_trouble_head(share_.name) + text;
}

void Keeper::leave(bool fenced) {
  const io::Instant now = host_.clock.now();
  if (!std::exchange(leaving_, true)) {
    silence();
    host_.log.info("share given up", {{"share", share_.name}});
    trouble_.clear();
    failures_ = 0;
    hands_on_ = false;
    retry_at_ = {INT64_MIN};
    abandon_at_ = now + unmount_patience;
  }
  if (fenced || stage_ != Stage::mounted) abandon_at_ = now;
  go_down();
}

void Keeper::go_down() {
  const io::Instant now = host_.clock.now();
  if (now >= abandon_at_ && !std::exchange(abandoned_, true)) steps_->abandon();
  if (busy_ || server_ != Server::none || now < retry_at_) return;
  // It may have come back under a new generation, and wait for this one.
  if (hands_on_ && !gone()) return hand_on();
  if (stage_ == Stage::mounted) return steps_->unmount(then(Stage::told, "unmount it"));
  if (stage_ < Stage::attached) return;
  if (!std::exchange(abandoned_, true)) steps_->abandon();
  steps_->detach(then(Stage::none, "take its device down"));
}

bool Keeper::gone() const {
  return leaving_ && !busy_ && server_ == Server::none && stage_ < Stage::attached;
}

}  // namespace sp::share
