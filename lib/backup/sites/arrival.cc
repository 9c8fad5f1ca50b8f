#include "backup/sites/arrival.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/calls/snapshots.h"
#include "api/calls/volumes.h"
#include "api/fields.h"
#include "backup/stream/catalogue.h"
#include "backup/stream/fit.h"
#include "cluster/map/loss_rules.h"
#include "cluster/map/snapshot_tags.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "platform/base/units.h"

namespace sp::sites {

namespace {

using replicate::Head;
using replicate::Token;

constexpr auto mark_interval = std::chrono::seconds(5);  // what a process that dies may lose
constexpr size_t tag_bytes_max = 4096;                   // of one snapshot

Status check_head(const Head& head) {
  if (!api::is_identity(head.snapshot) || (!head.base.empty() && !api::is_identity(head.base)))
    return Error(Code::invalid, "the stream does not say which snapshot it is of");
  if (const auto why = api::check_name(api::NameKind::snapshot, head.name); !why.empty())
    return Error(Code::invalid, why);
  size_t bytes = 0;
  for (const auto& [name, value] : head.tags) {
    bytes += name.size() + value.size();
    for (const std::string& text : {name, value})
      if (const auto why = api::check_name(api::NameKind::tag, text); !why.empty())
        return Error(Code::invalid, why);
  }
  if (bytes <= tag_bytes_max) return {};
  return Error(Code::refused, fmt::format("the tags of '{}' have {} bytes, at most {}", head.name,
                                          bytes, tag_bytes_max));
}

// `plain`: else with an ending that no other snapshot has.
std::string name_here(const std::string& site, const Naming& naming, bool plain) {
  if (!naming.name.empty()) return naming.name;
  const Head& head = naming.landed.head;
  const std::string name = site + ":" + head.name.substr(head.name.starts_with('*') ? 1 : 0);
  return replicate::name_beside(name, plain ? "" : "." + head.snapshot);
}

Task<Status> snapshot_landings(Home& home, const std::string& site, const std::vector<Naming>& all,
                               bool plain) {
  std::vector<api::VolumesGroupSnapshot::Item> items;
  for (const Naming& naming : all) {
    Pairs tags = naming.tags;
    tags[api::site_tag::origin] = naming.landed.head.snapshot;
    tags[api::site_tag::from] = site;
    tags.insert(naming.landed.head.tags.begin(), naming.landed.head.tags.end());
    items.push_back({home.path_of(naming.landed.volume), name_here(site, naming, plain), tags});
  }
  return home.change(api::VolumesGroupSnapshot{.volumes = std::move(items)});
}

using Record = replicate::StreamReader::Record;

Result<Token> token_of(const map::Volume* landing) {
  return Token::parse(landing == nullptr ? "" : api::tag_of(*landing, replicate::token_tag));
}

Task<Status> create_landing(Home& home, const Intake& intake, const Head& head) {
  api::VolumeCreate create{.name = replicate::landing_name(intake.site + ":" + head.snapshot)};
  std::string& template_name = create.placement.template_name;
  if (head.base.empty()) {
    template_name = intake.template_name.empty() ? head.template_name : intake.template_name;
    if (template_name.empty()) return Error(Code::invalid, "the stream names no template");
    create.size = head.size_bytes;
  } else {
    const map::Volume* const base =
        home.snapshot(head.base, SP_PLANTED_BUG(sites_builds_on_any_snapshot) ? "" : intake.site);
    if (base == nullptr)
      return Error(Code::stale,
                   fmt::format("'{}' is a difference to a snapshot that is not here", head.name));
    create.parent = home.path_of(base->id);
    template_name = base->template_name;
  }
  create.tags = {{replicate::token_tag, Token{head.snapshot, head.base, 0}.text()},
                 {api::site_tag::from, intake.site}};
  if (!intake.sender.empty()) create.tags[api::site_tag::sender] = intake.sender;
  return io::with_context("make a volume to receive in", home.change(std::move(create)));
}

// Finds or creates the volume that receives the stream. Yields how far it is complete.
Task<Result<uint64_t>> prepare_landing(Home& home, Intake& intake, Head& head) {
  const map::Volume* const there = home.landing(head.snapshot, intake.site);
  SP_CO_CHECK(intake.admit(head, there == nullptr));
  const auto token = token_of(there);
  const bool was_resized = token.ok() && there->size_bytes != head.size_bytes;
  // The next attempt then finds nothing here, and begins at 0.
  if (was_resized && head.start != 0) {
    SP_AWAIT_CHECK(home.remove_volume(there->id));
    co_return Error(
        Code::stale,
        fmt::format("the volume that receives '{}' was resized, so the transfer begins again",
                    head.name));
  }
  const bool goes_on =
      token.ok() && !was_resized && !map::may_have_lost_data(home.map(), *there) &&
      (token->base == head.base || SP_PLANTED_BUG(sites_goes_on_with_another_base));
  const uint64_t complete = goes_on ? token->offset : 0;
  if (head.start > complete && !SP_PLANTED_BUG(sites_takes_stream_with_gap))
    co_return Error(Code::stale,
                    fmt::format("the stream of '{}' begins at {}, and what is here ends at {}",
                                head.name, format_size(head.start), format_size(complete)));
  if (goes_on) {
    SP_PROBE(sites_landing_used_again);
  } else {
    if (there != nullptr) SP_AWAIT_CHECK(home.remove_volume(there->id));
    SP_AWAIT_CHECK(create_landing(home, intake, head));
  }
  co_return complete;
}

struct LandingWriter {
  Task<Status> write_all(replicate::StreamReader& reader, std::string template_name) {
    Task<> marking;
    while (true) {
      SP_AWAIT_VALUE(const Result<Record> record, reader.next());
      if (!record.ok()) {
        SP_PROBE(sites_stream_breaks_off);
        if (record.error().code() == Code::closed && SP_PLANTED_BUG(sites_names_what_broke_off))
          co_return {};
        co_return record.error();
      }
      if (record->type == replicate::RecordType::end) break;
      const bool is_data = record->type == replicate::RecordType::data;
      if (SP_PLANTED_BUG(sites_notes_what_is_not_written)) given = record->offset + record->size;
      if (is_data && intake.pay) SP_AWAIT_CHECK(intake.pay(template_name, record->size));
      if (!fill) {  // only what has changed needs an attachment
        SP_AWAIT(attached, home.attach(landed.volume, map::Rights::read_write));
        fill.emplace(home.host(), attached->device());
        marking = keep_marking();
      }
      if (is_data) {
        fill->write(record->offset, record->content, 0, record->size);
        landed.content_bytes += record->size;
      } else {
        fill->zero(record->offset, record->size);
      }
      given = record->offset + record->size;
      SP_AWAIT_CHECK(fill->ready());
    }
    given = landed.head.size_bytes;
    co_return {};
  }

  Task<> keep_marking() {
    while (true) {
      SP_AWAIT_DONE(io::delay(home.host().reactor, mark_interval));
      if (complete_to() > marked) SP_AWAIT_DONE(mark());
    }
  }

  // If it fails, a later transfer repeats some work.
  Task<> mark() {
    marked = std::max(marked, complete_to());
    const Token token{landed.head.snapshot, landed.head.base, marked};
    // The snapshot may have moved to another member of the sending site since the transfer began.
    const Pairs tags{{replicate::token_tag, token.text()}, {api::site_tag::sender, intake.sender}};
    return io::best_effort(home.tag_volume(landed.volume, tags));
  }

  uint64_t complete_to() const {
    return SP_PLANTED_BUG(sites_notes_what_is_not_written) ? given : fill->complete_to(given);
  }

  Home& home;
  const Intake& intake;
  Landed landed;
  uint64_t marked, given;  // how far it is known to be complete; was handed to the Fill
  std::unique_ptr<Attached> attached;
  std::optional<replicate::Fill> fill;
};

}  // namespace

Task<Result<Landed>> receive_stream(Home& home, std::unique_ptr<replicate::ByteSource> source,
                                    Intake intake) {
  std::optional<replicate::StreamReader> reader(std::move(source));
  SP_AWAIT_CHECK(reader->next());
  Head head = reader->head();
  if (!SP_PLANTED_BUG(sites_keeps_own_tags_of_sender))
    std::erase_if(head.tags, [](const auto& tag) { return tag.first.starts_with("sp-"); });
  head.tags.erase(map::template_tag);
  SP_CO_CHECK(check_head(head));
  if (home.snapshot(head.snapshot, intake.site) != nullptr)
    co_return Error(Code::exists, fmt::format("'{}' is here already", head.name));
  SP_AWAIT(const uint64_t marked, prepare_landing(home, intake, head));

  const map::Volume* const volume = home.landing(head.snapshot, intake.site);
  const auto token = token_of(volume);
  if (!token.ok() || (token->base != head.base && !SP_PLANTED_BUG(sites_goes_on_with_another_base)))
    co_return Error(Code::stale, fmt::format("another session receives '{}'", head.name));
  LandingWriter writer{home, intake, {head, volume->id}, marked, head.start};
  const std::string template_name = volume->template_name;
  // A clone has the size of its base at first. The stream has what is needed after that end.
  if (volume->size_bytes != head.size_bytes)
    SP_AWAIT_CHECK(home.change(api::VolumeUpdate{
        .volume = home.path_of(volume->id), .size = head.size_bytes, .shrink_ok = true}));

  SP_AWAIT_VALUE(Status outcome, writer.write_all(*reader, template_name));
  reader.reset();
  if (writer.fill) {
    SP_AWAIT_VALUE(const Status written, writer.fill->done());
    if (outcome.ok()) outcome = written;
    SP_AWAIT_DONE(writer.mark());  // also after a success: the point's other volumes may take long
  }
  SP_CO_CHECK(replicate::with_space_needed(outcome, head.size_bytes));
  co_return writer.landed;
}

Task<> drop_landings(Home& home, std::string site, std::vector<std::string> identities) {
  std::vector<VolumeId> dropped;
  for (const std::string& identity : identities) {
    const map::Volume* const landing = home.landing(identity, site);
    const auto token = token_of(landing);
    if (!token.ok()) continue;
    const VolumeId id = landing->id;
    SP_AWAIT_VALUE(const auto space, home.client().call(api::SpIncomingSpace{home.path_of(id)}));
    if (token->offset == 0 || (space.ok() && space->stays_full)) dropped.push_back(id);
  }
  for (const VolumeId id : dropped) SP_AWAIT_DONE(io::best_effort(home.remove_volume(id)));
}

Task<Status> give_names(Home& home, std::string site, std::vector<Naming> all) {
  for (const Naming& naming : all) {
    const map::Volume* const row = home.row(naming.landed.volume);
    if (row != nullptr && map::has_lost_since(home.map(), row->group, row->created_ms))
      co_return Error(Code::stale, fmt::format("data was lost here while '{}' arrived",
                                               naming.landed.head.name));
  }
  SP_AWAIT_VALUE(Status taken, snapshot_landings(home, site, all, true));
  // The name may be that of an older snapshot, or another session was faster with these.
  const auto is_anothers = [&](const Naming& naming) {
    const map::Volume* const other = home.map().find_volume(name_here(site, naming, true));
    return other != nullptr && api::identity_of(home.map(), *other) != naming.landed.head.snapshot;
  };
  if (!taken.ok()) {
    if (taken.error().code() != Code::exists || std::ranges::none_of(all, is_anothers))
      co_return taken;
    SP_AWAIT_CHECK(snapshot_landings(home, site, all, false));
  }
  std::vector<Task<Status>> removals;  // a volume that stays is found by the next session
  for (const Naming& naming : all) removals.push_back(home.remove_volume(naming.landed.volume));
  for (Task<Status>& removal : removals) co_await removal;
  co_return {};
}

}  // namespace sp::sites
