#include "backup/sites/arrival.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "api/template_tag.h"
#include "backup/stream/catalogue.h"
#include "cluster/map/loss_rules.h"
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

std::string group_of(Home& home, const std::string& site, const std::vector<Naming>& all,
                     bool plain) {
  api::Json json;
  json.begin_object().key("volumes").begin_array();
  for (const Naming& naming : all) {
    Pairs tags = naming.tags;
    tags[api::site_tag::origin] = naming.landed.head.snapshot;
    tags[api::site_tag::from] = site;
    tags.insert(naming.landed.head.tags.begin(), naming.landed.head.tags.end());
    json.begin_object().put("volume", home.path_of(naming.landed.volume));
    put_pairs(json.put("name", name_here(site, naming, plain)), "tags", tags);
    json.end_object();
  }
  return json.end_array().end_object().take();
}

// A volume that stays is found by the next session.
void remove_landings(Home& home, const std::vector<Naming>& all, const Done& done) {
  const auto left = std::make_shared<size_t>(all.size());
  for (const Naming& naming : all)
    home.remove_volume(naming.landed.volume, [left, done](const Status&) {
      if (--*left == 0) done({});
    });
}

}  // namespace

Arrival::Arrival(Home& home, std::unique_ptr<replicate::ByteSource> source, Intake intake,
                 Gives<Landed> done)
    : home_(home),
      intake_(std::move(intake)),
      done_(std::move(done)),
      reader_(std::move(source)),
      marking_(home.host().reactor) {
  reader_->next([this](const Result<replicate::StreamReader::Record>& first) {
    const Status good = first.ok() ? take_head() : first.error();
    good.ok() ? land() : end(good);
  });
}

Done Arrival::then(void (Arrival::*next)()) {
  return life_.guard(
      [this, next](const Status& status) { status.ok() ? (this->*next)() : end(status); });
}

Status Arrival::take_head() {
  Head& head = landed_.head = reader_->head();
  if (!SP_PLANTED_BUG(sites_keeps_own_tags_of_sender))
    std::erase_if(head.tags, [](const auto& tag) { return tag.first.starts_with("sp-"); });
  head.tags.erase(std::string(api::template_tag));
  SP_CHECK(check_head(head));
  if (home_.snapshot(head.snapshot, intake_.site) != nullptr)
    return Error(Code::exists, fmt::format("'{}' is here already", head.name));
  return intake_.admit(head, home_.landing(head.snapshot, intake_.site) == nullptr);
}

void Arrival::land() {
  const Head& head = landed_.head;
  const map::Volume* const there = home_.landing(head.snapshot, intake_.site);
  const auto token =
      Token::parse(there == nullptr ? "" : api::tag_of(*there, replicate::token_tag));
  const bool was_resized = token.ok() && token->offset != 0 && there->size_bytes != head.size_bytes;
  // The next attempt then finds nothing here, and begins at 0.
  if (was_resized && head.start != 0)
    return home_.remove_volume(there->id, then(&Arrival::end_resized));
  const bool goes_on =
      token.ok() && !was_resized && !map::may_have_lost_data(home_.map(), *there) &&
      (token->base == head.base || SP_PLANTED_BUG(sites_goes_on_with_another_base));
  marked_ = goes_on ? token->offset : 0;
  if (head.start > marked_ && !SP_PLANTED_BUG(sites_takes_stream_with_gap))
    return end(Error(Code::stale,
                     fmt::format("the stream of '{}' begins at {}, and what is here ends at {}",
                                 head.name, format_size(head.start), format_size(marked_))));
  if (goes_on) {
    SP_PROBE(sites_landing_used_again);
    return fit_volume();
  }
  there == nullptr ? make_volume() : home_.remove_volume(there->id, then(&Arrival::make_volume));
}

void Arrival::end_resized() {
  end(Error(Code::stale, fmt::format("the volume that receives '{}' was resized, so the transfer "
                                     "begins again",
                                     landed_.head.name)));
}

void Arrival::make_volume() {
  const Head& head = landed_.head;
  api::Json json;
  json.begin_object().put("name", replicate::landing_name(intake_.site + ":" + head.snapshot));
  if (head.base.empty()) {
    json.put("template",
             intake_.template_name.empty() ? head.template_name : intake_.template_name);
    json.put_number("size", head.size_bytes);
  } else {
    const map::Volume* const base =
        home_.snapshot(head.base, SP_PLANTED_BUG(sites_builds_on_any_snapshot) ? "" : intake_.site);
    if (base == nullptr)
      return end(
          Error(Code::stale,
                fmt::format("'{}' is a difference to a snapshot that is not here", head.name)));
    json.put("parent", home_.path_of(base->id)).put("template", base->template_name);
  }
  Pairs tags{{replicate::token_tag, Token{head.snapshot, head.base, 0}.text()},
             {api::site_tag::from, intake_.site}};
  if (!intake_.sender.empty()) tags[api::site_tag::sender] = intake_.sender;
  put_pairs(json, "tags", tags);
  home_.post("VolumeCreate", json.end_object().take(), life_.guard([this](const Status& made) {
    if (!made.ok()) return end(Error(made.error()).with("make a volume to receive in"));
    fit_volume();
  }));
}

// A clone has the size of its base at first. What was behind the end is in the stream when it is
// needed.
void Arrival::fit_volume() {
  const Head& head = landed_.head;
  const map::Volume* const volume = home_.landing(head.snapshot, intake_.site);
  const auto token =
      Token::parse(volume == nullptr ? "" : api::tag_of(*volume, replicate::token_tag));
  if (!token.ok() || (token->base != head.base && !SP_PLANTED_BUG(sites_goes_on_with_another_base)))
    return end(Error(Code::stale, fmt::format("another session receives '{}'", head.name)));
  landed_.volume = volume->id;
  template_name_ = volume->template_name;
  given_ = head.start;
  if (volume->size_bytes == head.size_bytes) return step();
  api::Json json;
  json.begin_object().put_number("size", head.size_bytes).put_boolean("shrinkOk", true);
  home_.post("VolumeUpdate/" + home_.path_of(volume->id), json.end_object().take(),
             then(&Arrival::step));
}

void Arrival::step() {
  reader_->next([this](Result<replicate::StreamReader::Record> record) {
    if (!record.ok()) {
      const bool cut = record.error().code() == Code::closed;
      SP_PROBE(sites_stream_breaks_off);
      return end(cut && SP_PLANTED_BUG(sites_names_what_broke_off) ? Status() : record.error());
    }
    record_ = std::move(record).value();
    if (record_.type == replicate::RecordType::end) {
      given_ = landed_.head.size_bytes;
      return end({});
    }
    if (record_.type != replicate::RecordType::data || !intake_.pay) return take();
    intake_.pay(template_name_, record_.size, then(&Arrival::take));
  });
}

// Only what has changed needs an attachment.
void Arrival::take() {
  if (fill_) return write();
  home_.attach(landed_.volume, map::Rights::read_write,
               life_.guard([this](Result<std::unique_ptr<Attached>> attached) {
                 if (!attached.ok()) return end(attached.error());
                 attached_ = std::move(attached).value();
                 fill_.emplace(home_.host(), attached_->device());
                 keep_marking();
                 write();
               }));
}

void Arrival::write() {
  if (record_.type == replicate::RecordType::data) {
    fill_->write(record_.offset, record_.content, 0, record_.size);
    landed_.content_bytes += record_.size;
  } else {
    fill_->zero(record_.offset, record_.size);
  }
  given_ = record_.offset + record_.size;
  record_ = {};
  fill_->when_ready([this](const Status& ready) { ready.ok() ? step() : end(ready); });
}

uint64_t Arrival::complete_to() const {
  if (SP_PLANTED_BUG(sites_notes_what_is_not_written))
    return std::max(given_, record_.offset + record_.size);
  return fill_->complete_to(given_);
}

void Arrival::mark(Done done) {
  const Head& head = landed_.head;
  marked_ = std::max(marked_, complete_to());
  api::Json json;
  // The snapshot may have moved to another member of the sending site since the transfer began.
  put_pairs(json.begin_object(), "tags",
            {{replicate::token_tag, Token{head.snapshot, head.base, marked_}.text()},
             {api::site_tag::sender, intake_.sender}});
  home_.post("VolumeUpdate/" + home_.path_of(landed_.volume), json.end_object().take(),
             life_.guard(std::move(done)));
}

void Arrival::keep_marking() {
  marking_.arm(mark_interval, [this] {
    keep_marking();
    if (complete_to() > marked_) mark([](const Status&) {});
  });
}

// The mark is set also when all went well: the other volumes of its point may take long.
void Arrival::end(const Status& outcome) {
  reader_.reset();
  marking_.cancel();
  const auto tell = [this](const Status& status) {
    fill_.reset();
    attached_.reset();
    std::exchange(done_, nullptr)(status.ok() ? Result<Landed>(landed_) : status.error());
  };
  if (!fill_) return tell(outcome);
  fill_->when_done(
      [this, tell, outcome = std::make_shared<Status>(outcome)](const Status& written) {
        mark([tell, status = outcome->ok() ? written : *outcome](const Status&) { tell(status); });
      });
}

void give_names(Home& home, const std::string& site, std::vector<Naming> all, Done done) {
  for (const Naming& naming : all) {
    const map::Volume* const row = home.row(naming.landed.volume);
    if (row == nullptr || !map::has_lost_since(home.map(), row->group, row->created_ms)) continue;
    return done(Error(Code::stale, fmt::format("data was lost here while '{}' arrived",
                                               naming.landed.head.name)));
  }
  const auto shared = std::make_shared<const std::vector<Naming>>(std::move(all));
  const auto taken = [&home, shared, done](const Status& status) {
    status.ok() ? remove_landings(home, *shared, done) : done(status);
  };
  // The name may be that of an older snapshot, or another session was faster with these.
  home.post("VolumesGroupSnapshot", group_of(home, site, *shared, true),
            [&home, site, shared, taken](const Status& status) {
              if (status.ok() || status.error().code() != Code::exists) return taken(status);
              const auto is_anothers = [&](const Naming& naming) {
                const map::Volume* const other =
                    home.map().find_volume(name_here(site, naming, true));
                return other != nullptr &&
                       api::identity_of(home.map(), *other) != naming.landed.head.snapshot;
              };
              if (std::none_of(shared->begin(), shared->end(), is_anothers)) return taken(status);
              home.post("VolumesGroupSnapshot", group_of(home, site, *shared, false), taken);
            });
}

}  // namespace sp::sites
