#include "backup/sites/caller.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "backup/sites/server.h"

namespace sp::sites {

namespace {

// Its texts get into tables and names.
bool is_sound(const care::Row& row) {
  const auto is_word = [](const std::string& text) {
    return api::check_name(api::NameKind::tag, text).empty();
  };
  return api::is_identity(row.tag(api::site_tag::origin)) && printable(row.name) == row.name &&
         std::all_of(row.tags.begin(), row.tags.end(),
                     [&](const auto& tag) { return is_word(tag.first) && is_word(tag.second); });
}

}  // namespace

Caller::Caller(Home& home, api::Site site, Pipes pipes, OpenLane open_lane)
    : home_(home),
      site_(std::move(site)),
      open_lane_(std::move(open_lane)),
      lanes_(home.host(), std::move(pipes)),
      link_(home.host(), lanes_.session(), {}) {
  link_.set_bandwidth(site_.bytes_per_second);
}

void Caller::hello(Done done) {
  api::Json json;
  json.begin_object().put("verb", "hello").put_number("protocol", site_protocol);
  json.put("from", home_.id()).put("to", site_.id).put_boolean("avoidsDamaged", true);
  if (open_lane_) json.put_boolean("lanes", true);
  const std::string question = json.end_object().take();
  link_.ask(question, [this, size = question.size(),
                       done = std::move(done)](const Result<api::Value>& answer) {
    if (!answer.ok()) return done(answer.error());
    const api::Value& said = *answer;
    welcome_.you = printable(said["you"].text_or_empty());
    welcome_.now_s = std::clamp<int64_t>(said["now"].integer_or_zero(), 0, int64_t{1} << 40);
    welcome_.at_once = static_cast<uint32_t>(
        std::clamp<int64_t>(said["atOnce"].integer_or_zero(), 1, site_.at_once));
    for (const api::Value& word : said["accept"].elements())
      welcome_.accept.push_back(word.text_or_empty());
    welcome_.policies = pairs_of(said["policies"]);
    done(use_lanes(said["ticket"].text_or_empty(), frame_head_bytes + size));
  });
}

// An older site gives no ticket.
Status Caller::use_lanes(const std::string& ticket, uint64_t hello_bytes) {
  if (!open_lane_ || ticket.empty()) return {};
  if (ticket.size() > 64 || ticket.find_first_not_of("0123456789abcdef") != std::string::npos)
    return Error(Code::invalid, "the site gives a ticket that is not of hexadecimal digits");
  lanes_.open_by([open = open_lane_, ticket] { return open(ticket); });
  lanes_.number_output(hello_bytes);
  lanes_.number_input();
  return {};
}

void Caller::pages(const std::string& members, int64_t after, size_t rows, Page each, Done done) {
  link_.ask(fmt::format(R"({{{},"after":{}}})", members, after),
            [this, members, rows, each, done](const Result<api::Value>& page) {
              if (!page.ok()) return done(page.error());
              const size_t all = rows + 1 + (*page)["snapshots"].elements().size() +
                                 (*page)["partial"].elements().size();
              if (all > 2 * size_t{limits::layers_max})
                return done(Error(Code::invalid, "the site lists more than a cluster can have"));
              each(*page);
              const int64_t next = (*page)["next"].integer_or_zero();
              next == 0 ? done({}) : pages(members, next, all, each, done);
            });
}

void Caller::have(Gives<Holdings> holdings) {
  const auto all = std::make_shared<Holdings>();
  const auto take = [all](const api::Value& page) {
    for (const api::Value& identity : page["snapshots"].elements())
      if (api::is_identity(identity.text_or_empty()))
        all->snapshots.insert(identity.text_or_empty());
    for (const api::Value& identity : page["damaged"].elements())
      if (all->snapshots.contains(identity.text_or_empty()))
        all->damaged.insert(identity.text_or_empty());
    for (const api::Value& text : page["partial"].elements()) {
      const auto token = replicate::Token::parse(text.text_or_empty());
      if (token.ok() && api::is_identity(token->snapshot)) all->partial[token->snapshot] = *token;
    }
  };
  pages(R"("verb":"have")", 0, 0, take,
        [all, holdings = std::move(holdings)](const Status& status) {
          status.ok() ? holdings(std::move(*all)) : holdings(status.error());
        });
}

void Caller::list(const Listing& listing, Gives<std::vector<care::Row>> rows) {
  api::Json json;
  json.begin_object().put("verb", "list").put("which", listing.which);
  const std::string object =
      json.put("entity", listing.entity).put("id", listing.id).end_object().take();
  const auto all = std::make_shared<std::vector<care::Row>>();
  const auto take = [all](const api::Value& page) {
    for (const api::Value& value : page["snapshots"].elements()) {
      care::Row row = care::row_of(value);
      row.created_s = std::clamp<int64_t>(row.created_s, 0, int64_t{1} << 37);
      row.delete_at_s = std::clamp<int64_t>(row.delete_at_s, 0, int64_t{1} << 40);
      if (is_sound(row)) all->push_back(std::move(row));
    }
  };
  pages(object.substr(1, object.size() - 2), 0, 0, take,
        [all, rows = std::move(rows)](const Status& status) {
          status.ok() ? rows(std::move(*all)) : rows(status.error());
        });
}

uint32_t Caller::ask(std::string_view verb, const std::string& identity, std::string_view more,
                     Gives<api::Value> answered) {
  api::Json json;
  std::string text =
      json.begin_object().put("verb", verb).put("snapshot", identity).end_object().take();
  if (!more.empty()) text.insert(text.size() - 1, fmt::format(",{}", more));
  return link_.ask(text, std::move(answered));
}

}  // namespace sp::sites
