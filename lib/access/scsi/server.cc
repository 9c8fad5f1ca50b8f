// The life of tasks: dispatch, parts, answers, aborts, unit attentions.
#include "access/scsi/server.h"

#include <fmt/format.h>

namespace sp::scsi {

using target::Outcome;
using target::Verdict;

namespace {

constexpr uint32_t slot_of(Unit::Task task) { return static_cast<uint32_t>(task) - 1; }

std::shared_ptr<target::ExportedDevice> device_of(const target::Exported* exported) {
  SP_ASSERT(exported != nullptr && exported->device != nullptr);
  return exported->device;
}

const target::Exported* export_in(const target::Group* group, VolumeId volume) {
  if (group == nullptr) return nullptr;
  for (const auto& [number, exported] : group->exports)
    if (exported.volume == volume) return &exported;
  return nullptr;
}

// An answer must not say more than is known: these two leave open what has happened.
int gravity(Verdict verdict) {
  if (verdict == Verdict::away) return 3;
  return verdict == Verdict::aborted ? 2 : verdict == Verdict::done ? 0 : 1;
}

// Not supported, or malformed.
bool is_refusal(const Sense& why) {
  return why.code >> 16 == 5 && why.code != sense::out_of_range.code &&
         why.code != sense::no_such_unit.code && why.code != sense::invalid_release.code;
}

void run_operation(Server& server, Job& job, Outcome&) { job.operation->run(server, job); }

}  // namespace

// A host cannot know whether it has come to another owner, which has forgotten RESERVE(6), modes
// and unit attentions: so each nexus begins as after a loss of power.
Server::Server(io::Host& host, const target::View& view, Nexus nexus, Callback<void()> cleared)
    : host_(host),
      view_(view),
      nexus_(std::move(nexus)),
      cleared_(std::move(cleared)),
      attentions_{sense::power_on.code},
      access_(device_of(export_in(group(), nexus_.volume)), nexus_.text,
              [this](target::Notice notice) { noticed(notice); }) {
  const target::Exported& exported = *export_in(group(), nexus_.volume);
  uuid_ = exported.uuid;
  name_ = exported.name;
  size_bytes_ = exported.size_bytes;
  physical_block_bytes_ = exported.physical_block_bytes;
  read_only_ = exported.read_only;
  is_low_on_space_ = exported.is_low_on_space;
}

const target::Group* Server::group() const {
  const auto found = view_.groups.find(nexus_.group);
  return found == view_.groups.end() ? nullptr : &found->second;
}

const target::Exported* Server::find_export(VolumeId volume) const {
  const target::Exported* const exported = export_in(group(), volume);
  return exported != nullptr && view_.admits(*exported, nexus_.host, nexus_.peer) ? exported
                                                                                  : nullptr;
}

std::optional<Sense> Server::write_protection() const {
  if (read_only_) return sense::write_protected;
  if (modes.write_protect) return sense::software_protected;
  return std::nullopt;
}

size_t Server::copies_running() const {
  return static_cast<size_t>(
      std::ranges::count_if(jobs_, [](const auto& job) { return job->copy != nullptr; }));
}

Job* Server::find(Unit::Task task) const {
  const uint32_t slot = slot_of(task);
  return slot < jobs_.size() && jobs_[slot]->id == task ? jobs_[slot].get() : nullptr;
}

Unit::Task Server::execute(const Command& command, Buffer data_out, Unit::Done done) {
  if (spare_.empty()) {
    spare_.push_back(static_cast<uint32_t>(jobs_.size()));
    jobs_.push_back(std::make_unique<Job>());
  }
  Job& job = *jobs_[spare_.back()];
  job.id = uint64_t{++serial_} << 32 | (spare_.back() + 1);
  spare_.pop_back();
  job.command = command;
  job.operation = find_operation(command.cdb[0], command.cdb[1] & 0x1f);
  job.data = std::move(data_out);
  job.done = std::move(done);
  inside_call_ = true;
  dispatch(job);
  inside_call_ = false;
  return job.id;
}

void Server::dispatch(Job& job) {
  const Octets cdb = job.cdb();
  if (jobs_.size() - spare_.size() > jobs_max) {
    job.reply.status = task_set_full;
    return answer(job);
  }
  const uint8_t flags = job.operation != nullptr ? job.operation->flags : 0;
  if ((flags & Operation::always) == 0) {
    if (job.command.lun != 0) return fail(job, sense::no_such_unit);
    if (!attentions_.empty()) return fail(job, *take_attention());
  }
  if (job.operation == nullptr)
    return fail(job, has_actions(cdb[0]) ? sense::invalid_field(1) : sense::invalid_operation);
  constexpr uint8_t naca_or_link = 0x05;
  const auto control = static_cast<uint16_t>(cdb_size(cdb[0]) - 1);
  if ((cdb[control] & naca_or_link) != 0) return fail(job, sense::invalid_field(control));
  if ((flags & Operation::protection) != 0 && cdb[1] >> 5 != 0)
    return fail(job, sense::invalid_field(1));
  if (const auto why = write_protection(); why && (flags & Operation::changes) != 0)
    return fail(job, *why);
  // Not earlier, because a host discards the unit attentions that it finds when it logs in.
  if (is_low_on_space_ && (flags & Operation::changes) != 0 &&
      !std::exchange(was_warned_of_space_, true))
    return fail(job, sense::low_on_space);
  if (job.operation->wants != nullptr) {
    const uint64_t wanted = job.operation->wants(cdb);
    if (wanted <= transfer_bytes_max) job.reply.wanted_bytes = static_cast<uint32_t>(wanted);
  }
  SP_ASSERT_OP(job.data.size(), <=, job.reply.wanted_bytes);
  if ((flags & Operation::as_reader) != 0) return check(job, target::Need::read, run_operation);
  if ((flags & Operation::as_writer) != 0) return check(job, target::Need::write, run_operation);
  job.operation->run(*this, job);
}

target::Access::Done Server::then(Job& job, Step* next, Step* failed) {
  ++job.parts;
  return
      [this, id = job.id, next, failed](Outcome outcome) { part_over(id, next, failed, outcome); };
}

target::Access::Done Server::then_if_alive(Job& job, Step* next, Step* failed) {
  ++job.parts;
  return [this, alive = weak_from_this(), id = job.id, next, failed](Outcome outcome) {
    if (!alive.expired()) part_over(id, next, failed, outcome);
  };
}

void Server::check(Job& job, target::Need need, Step* next) {
  job.tickets.push_back(access_.check(need, then(job, next)));
}

void Server::part_over(Unit::Task task, Step* next, Step* failed, Outcome& outcome) {
  Job* const job = find(task);
  if (job == nullptr) return;
  if (gravity(outcome.verdict) > gravity(job->verdict)) job->verdict = outcome.verdict;
  if (--job->parts > 0) return;
  job->tickets.clear();
  outcome.verdict = std::exchange(job->verdict, Verdict::done);
  (outcome.ok() ? next : failed)(*this, *job, outcome);
}

void Server::answer_good(Server& server, Job& job, Outcome&) { server.answer(job); }

void Server::answer_verdict(Server& server, Job& job, Outcome& outcome) {
  const bool changes = (job.operation->flags & Operation::changes) != 0;
  switch (outcome.verdict) {
    case Verdict::done: break;
    case Verdict::away: job.reply.end = End::away; break;
    case Verdict::aborted: job.reply.end = End::aborted; break;
    case Verdict::conflict: job.reply.status = reservation_conflict; break;
    case Verdict::overdue:
    case Verdict::busy: job.reply.status = busy; break;
    case Verdict::miscompare:
      return server.fail(job, sense::miscompare(static_cast<uint32_t>(outcome.number)));
    case Verdict::out_of_range: return server.fail(job, sense::out_of_range);
    case Verdict::read_only: return server.fail(job, sense::write_protected);
    case Verdict::no_space: return server.fail(job, sense::no_space);
    case Verdict::damaged:
      return server.fail(job, changes ? sense::write_error : sense::read_error);
    case Verdict::invalid_key: return server.fail(job, sense::invalid_parameter);
    case Verdict::invalid_release: return server.fail(job, sense::invalid_release);
    case Verdict::too_many_registrants: return server.fail(job, sense::too_many_registrants);
    case Verdict::failed: return server.fail(job, sense::internal_failure);
  }
  server.answer(job);
}

void Server::answer(Job& job, const Page& page, uint64_t allocated_bytes) {
  const Octets told = page.octets().first(std::min<uint64_t>(page.size(), allocated_bytes));
  if (!told.empty()) job.reply.data = Buffer::copy_of(std::as_bytes(told));
  job.reply.wanted_bytes = static_cast<uint32_t>(told.size());
  answer(job);
}

void Server::fail(Job& job, const Sense& why) {
  const Page page = page_of(why, modes.descriptor_sense);
  SP_ASSERT_OP(page.size(), <=, sense_bytes_max);
  job.reply.status = check_condition;
  job.reply.sense_size = static_cast<uint8_t>(page.size());
  std::ranges::copy(page.octets(), job.reply.sense.begin());
  if (is_refusal(why)) {
    ++counts.refused;
    const size_t size = job.operation != nullptr ? cdb_size(job.cdb()[0]) : job.cdb().size();
    counts.refused_last =
        fmt::format("{}, CDB {}, sense {:02x}/{:02x}/{:02x}",
                    job.operation != nullptr ? job.operation->name : "unknown command",
                    to_hex(std::as_bytes(job.cdb().first(size))), why.code >> 16,
                    why.code >> 8 & 0xff, why.code & 0xff);
  }
  answer(job);
}

void Server::answer(Job& job) {
  if (!inside_call_) return complete(job);
  answered_.push_back(job.id);
  post();
}

void Server::complete(Job& job) {
  Unit::Done done = std::move(job.done);
  Reply reply = std::move(job.reply);
  release(job);
  done(std::move(reply));
}

void Server::release(Job& job) {
  if (job.copy && job.copy->list && job.copy->progress.state != Copy::Progress::State::done)
    copies[*job.copy->list].state = Copy::Progress::State::failed;
  spare_.push_back(slot_of(job.id));
  job.id = 0;
  job.data = {};
  job.done = {};
  job.reply = {};
  job.parts = job.steps = 0;
  job.tickets.clear();
  job.verdict = Verdict::done;
  job.page = Page();
  job.copy.reset();
}

void Server::post() {
  if (std::exchange(posted_, true)) return;
  host_.reactor.post([this, alive = weak_from_this()] {
    if (!alive.expired()) run_posted();
  });
}

// What the completions cause waits for the next turn.
void Server::run_posted() {
  const auto alive = weak_from_this();
  posted_ = false;
  size_t aborts = aborts_.size();
  for (size_t left = answered_.size(); left > 0; --left) {
    Job* const job = find(answered_.front());
    answered_.pop_front();
    if (job != nullptr) complete(*job);
    if (alive.expired()) return;
  }
  for (; aborts > 0 && aborts_.front().parts == 0; --aborts) {
    Unit::Over over = std::move(aborts_.front().over);
    const bool away = aborts_.front().away;
    aborts_.pop_front();
    over(away);
    if (alive.expired()) return;
  }
}

target::Access::Done Server::part_of(Abort& abort, bool own) {
  ++abort.parts;
  return [this, &abort, own](const Outcome& outcome) {
    abort.away |= own && outcome.verdict == Verdict::away;
    if (--abort.parts == 0) post();
  };
}

// A unit attention that nobody will hear is kept for the next command.
void Server::drop(Job& job, Abort& abort) {
  if (job.reply.status == check_condition) {
    const Octets told = job.reply.sense;
    const bool fixed = (told[0] & 0x7f) == 0x70;
    const uint64_t code = fixed ? told[2] << 16 | field(told, 12, 2) : field(told, 1, 3);
    if (code >> 16 == 6) attend({static_cast<uint32_t>(code)});
  }
  if (job.copy && job.copy->other) {
    job.copy->other->abort_all(part_of(abort, false));
    abort.others.push_back(std::move(job.copy->other));
  }
  ++counts.aborts;
  release(job);
}

void Server::abort(Unit::Task task, Unit::Over over) {
  Abort& abort = aborts_.emplace_back();
  abort.over = std::move(over);
  post();
  Job* const job = find(task);
  if (job == nullptr) return;
  // The newest go first, so that none begins because an earlier one has gone.
  for (size_t i = job->tickets.size(); i-- > 0;)
    access_.abort(job->tickets[i], part_of(abort, true));
  drop(*job, abort);
}

void Server::abort_all(bool reset, Unit::Over over) {
  Abort& abort = aborts_.emplace_back();
  abort.over = std::move(over);
  for (const auto& job : jobs_)
    if (job->id != 0) drop(*job, abort);
  if (!reset) return access_.abort_all(part_of(abort, true));
  access_.reset(part_of(abort, true));
  modes = {};
  copies.clear();
  attend(sense::was_reset);
}

void Server::noticed(target::Notice notice) {
  using target::Notice;
  switch (notice) {
    case Notice::registration_preempted: return attend(sense::registrations_preempted);
    case Notice::reservation_released: return attend(sense::reservations_released);
    case Notice::reservation_preempted: return attend(sense::reservations_preempted);
    case Notice::commands_aborted: attend(sense::commands_cleared); break;
    case Notice::reset:
      modes = {};
      attend(sense::was_reset);
      break;
  }
  // The Access ends what it has. A copy may be at another volume just now.
  for (const auto& job : jobs_)
    if (job->copy && job->parts > 0) job->verdict = Verdict::aborted;
  if (!cleared_) return;
  const auto alive = weak_from_this();
  Callback<void()> cleared = std::move(cleared_);
  cleared();
  if (!alive.expired()) cleared_ = std::move(cleared);
}

// Those of resets are told first (SAM-5 5.14).
void Server::attend(const Sense& attention) {
  if (std::ranges::find(attentions_, attention.code) != attentions_.end()) return;
  const bool first = attention.code >> 8 == sense::power_on.code >> 8;
  attentions_.insert(first ? attentions_.begin() : attentions_.end(), attention.code);
}

std::optional<Sense> Server::take_attention() {
  if (attentions_.empty()) return std::nullopt;
  const Sense attention{attentions_.front()};
  attentions_.erase(attentions_.begin());
  return attention;
}

bool Server::view_changed() {
  const target::Exported* const exported = find_export(nexus_.volume);
  if (exported == nullptr || exported->device != access_.device()) return false;
  if (size_bytes_ != exported->size_bytes ||
      physical_block_bytes_ != exported->physical_block_bytes)
    attend(sense::capacity_changed);
  size_bytes_ = exported->size_bytes;
  physical_block_bytes_ = exported->physical_block_bytes;
  if (std::exchange(read_only_, exported->read_only) != exported->read_only)
    attend(sense::mode_changed);
  name_ = exported->name;
  is_low_on_space_ = exported->is_low_on_space;
  if (!is_low_on_space_) was_warned_of_space_ = false;
  inside_call_ = true;
  for (const auto& job : jobs_) {
    if (!job->copy || !job->copy->other) continue;
    const target::Exported* const other = find_export(job->copy->at);
    if (other != nullptr && other->device == job->copy->other->device()) continue;
    job->copy->other.reset();
    job->parts = 0;
    if (job->verdict == Verdict::aborted) job->reply.end = End::aborted;
    fail(*job, sense::copy_target_unreachable);
  }
  inside_call_ = false;
  return true;
}

void Server::count_into(wire::TargetSession& session) const {
  session.volume = nexus_.volume;
  session.open = static_cast<uint32_t>(jobs_.size() - spare_.size());
  session.reads = counts.reads;
  session.writes = counts.writes;
  session.bytes_read = counts.bytes_read;
  session.bytes_written = counts.bytes_written;
  session.aborts = counts.aborts;
  session.refused = counts.refused;
  session.refused_last = counts.refused_last;
}

}  // namespace sp::scsi
