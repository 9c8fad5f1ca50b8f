#include "backup/sites/errands.h"

#include <fmt/format.h>

#include "api/errors.h"
#include "backup/sites/transfer.h"

namespace sp::sites {

namespace {

constexpr size_t copies_bytes_max = 480u << 10;  // of one site: the store is small

Task<Result<uint64_t>> fetch_or_expire(Caller& caller, std::string verb, std::string id,
                                       api::Value wish) {
  SP_AWAIT(const std::vector<care::Row> rows, caller.list({.which = "one", .id = id}));
  if (rows.size() != 1 || api::global_id_of(rows[0].tag(api::site_tag::origin)) != id)
    co_return Error(Code::not_found, fmt::format("site {} has no snapshot {} for this cluster",
                                                 caller.site().name, id));
  if (verb == "fetch") {
    const FetchOptions options{wish["name"].text_or_empty(), wish["template"].text_or_empty(),
                               pairs_of(wish["tags"])};
    SP_AWAIT_RETURN(fetch_snapshots(caller, rows, options));
  }
  SP_AWAIT_CHECK(caller.ask("expire", std::string(rows[0].tag(api::site_tag::origin)),
                            fmt::format(R"("at":{})", wish["at"].integer_or_zero())));
  co_return uint64_t{0};
}

// As SnapshotsRemoteList shows them, but for what only this cluster knows.
std::string copies_text(const std::vector<care::Row>& rows) {
  api::Json json;
  json.begin_object().key("snapshots").begin_array();
  for (const care::Row& row : rows) {
    Pairs tags(row.tags.begin(), row.tags.end());
    std::erase_if(tags, [](const auto& tag) { return tag.first.starts_with("sp-"); });
    json.begin_object().put("name", row.name).put_number("size", row.size_bytes);
    json.put("remoteId", api::global_id_of(row.tag(api::site_tag::origin)));
    put_pairs(json.put_number("creationTimestamp", static_cast<uint64_t>(row.created_s)), "tags",
              tags);
    json.end_object();
  }
  const std::string text = json.end_array().end_object().take();
  return text.size() <= copies_bytes_max ? text : fmt::format(R"({{"tooMany":{}}})", rows.size());
}

}  // namespace

bool may_pass(const Error& error) {
  const Code code = error.code();
  return code == Code::transient || code == Code::timed_out || code == Code::unreachable ||
         code == Code::closed || code == Code::stale || code == Code::io;
}

std::vector<std::string> open_wishes(const Pairs& bucket, const std::string& site) {
  std::vector<std::string> keys;
  for (const auto& [key, text] : bucket) {
    if (!key.starts_with(site + "/fetch/") && !key.starts_with(site + "/expire/")) continue;
    const auto wish = api::parse_json(text);
    if (wish.ok() && (*wish)["error"].is_null()) keys.push_back(key);
  }
  return keys;
}

Task<Result<uint64_t>> grant_wish(Caller& caller, std::string key, std::string wish) {
  const size_t verb = key.find('/') + 1, id = key.find('/', verb) + 1;
  SP_AWAIT_VALUE(const Result<uint64_t> bytes,
                 fetch_or_expire(caller, key.substr(verb, id - verb - 1), key.substr(id),
                                 api::parse_json(wish).value()));
  std::string refusal;
  if (!bytes.ok()) {
    if (may_pass(bytes.error())) co_return bytes;
    refusal = api::error_body(api::error_kind(bytes.error().code()), bytes.error().message());
  }
  SP_AWAIT_CHECK(caller.home().write_bucket(api::wishes_bucket, {{key, refusal}}));
  co_return bytes;
}

Task<Status> note_copies(Caller& caller) {
  SP_AWAIT(const std::vector<care::Row> rows, caller.list({.which = "others"}));
  SP_AWAIT(Pairs known, caller.home().read_bucket(api::copies_bucket));
  const std::string site = caller.site().name, text = copies_text(rows);
  if (known[site] == text) co_return {};
  SP_AWAIT_RETURN(caller.home().write_bucket(api::copies_bucket, {{site, text}}));
}

}  // namespace sp::sites
