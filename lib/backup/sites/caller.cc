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

Task<Status> Caller::hello() {
  api::Json json;
  json.begin_object().put("verb", "hello").put_number("protocol", site_protocol);
  json.put("from", home_.id()).put("to", site_.id).put_boolean("avoidsDamaged", true);
  if (open_lane_) json.put_boolean("lanes", true);
  const std::string question = json.end_object().take();
  SP_AWAIT(const api::Value said, link_.ask(question));
  welcome_.you = printable(said["you"].text_or_empty());
  welcome_.now_s = std::clamp<int64_t>(said["now"].integer_or_zero(), 0, int64_t{1} << 40);
  welcome_.at_once = static_cast<uint32_t>(
      std::clamp<int64_t>(said["atOnce"].integer_or_zero(), 1, site_.at_once));
  for (const api::Value& word : said["accept"].elements())
    welcome_.accept.push_back(word.text_or_empty());
  welcome_.policies = pairs_of(said["policies"]);
  co_return use_lanes(said["ticket"].text_or_empty(), frame_head_bytes + question.size());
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

Task<Status> Caller::pages(std::string members, Page each) {
  size_t rows = 0;
  int64_t after = 0;
  do {
    SP_AWAIT(const api::Value page, link_.ask(fmt::format(R"({{{},"after":{}}})", members, after)));
    rows += 1 + page["snapshots"].elements().size() + page["partial"].elements().size();
    if (rows > 2 * size_t{limits::layers_max})
      co_return Error(Code::invalid, "the site lists more than a cluster can have");
    each(page);
    after = page["next"].integer_or_zero();
  } while (after != 0);
  co_return {};
}

Task<Result<Holdings>> Caller::have() {
  Holdings all;
  const auto take = [&all](const api::Value& page) {
    for (const api::Value& identity : page["snapshots"].elements())
      if (api::is_identity(identity.text_or_empty()))
        all.snapshots.insert(identity.text_or_empty());
    for (const api::Value& identity : page["damaged"].elements())
      if (all.snapshots.contains(identity.text_or_empty()))
        all.damaged.insert(identity.text_or_empty());
    for (const api::Value& text : page["partial"].elements()) {
      const auto token = replicate::Token::parse(text.text_or_empty());
      if (token.ok() && api::is_identity(token->snapshot)) all.partial[token->snapshot] = *token;
    }
  };
  SP_AWAIT_CHECK(pages(R"("verb":"have")", take));
  co_return std::move(all);
}

Task<Result<std::vector<care::Row>>> Caller::list(Listing listing) {
  api::Json json;
  json.begin_object().put("verb", "list").put("which", listing.which);
  const std::string object =
      json.put("entity", listing.entity).put("id", listing.id).end_object().take();
  std::vector<care::Row> all;
  const auto take = [&all](const api::Value& page) {
    for (const api::Value& value : page["snapshots"].elements()) {
      care::Row row = care::row_of(value);
      row.created_s = std::clamp<int64_t>(row.created_s, 0, int64_t{1} << 37);
      row.delete_at_s = std::clamp<int64_t>(row.delete_at_s, 0, int64_t{1} << 40);
      if (is_sound(row)) all.push_back(std::move(row));
    }
  };
  SP_AWAIT_CHECK(pages(object.substr(1, object.size() - 2), take));
  co_return std::move(all);
}

Task<Result<api::Value>> Caller::ask(std::string_view verb, const std::string& identity,
                                     std::string_view more) {
  api::Json json;
  std::string text =
      json.begin_object().put("verb", verb).put("snapshot", identity).end_object().take();
  if (!more.empty()) text.insert(text.size() - 1, fmt::format(",{}", more));
  return link_.ask(text);
}

}  // namespace sp::sites
