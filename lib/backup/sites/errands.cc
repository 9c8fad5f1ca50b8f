#include "backup/sites/errands.h"

#include <fmt/format.h>

#include "api/errors.h"
#include "backup/sites/transfer.h"
#include "platform/base/lifetime.h"

namespace sp::sites {

namespace {

constexpr size_t copies_bytes_max = 480u << 10;  // of one site: the store is small

struct Granting {
  void begin(const std::string& verb, const std::string& id) {
    caller.list({.which = "one", .id = id},
                life.guard([this, verb, id](const Result<std::vector<care::Row>>& rows) {
                  if (!rows.ok()) return end(rows.error());
                  if (rows->size() != 1 ||
                      api::global_id_of(rows->front().tag(api::site_tag::origin)) != id)
                    return end(Error(Code::not_found,
                                     fmt::format("site {} has no snapshot {} for this cluster",
                                                 caller.site().name, id)));
                  verb == "fetch" ? fetch(*rows) : expire(rows->front());
                }));
  }
  void fetch(const std::vector<care::Row>& rows) {
    fetching.emplace(caller, rows,
                     FetchOptions{wish["name"].text_or_empty(), wish["template"].text_or_empty(),
                                  pairs_of(wish["tags"])},
                     [this](const Result<uint64_t>& bytes) { end(bytes); });
  }
  void expire(const care::Row& row) {
    caller.ask("expire", std::string(row.tag(api::site_tag::origin)),
               fmt::format(R"("at":{})", wish["at"].integer_or_zero()),
               life.guard([this](const Result<api::Value>& answer) {
                 end(answer.ok() ? Result<uint64_t>(0) : answer.error());
               }));
  }
  void end(const Result<uint64_t>& outcome) {
    if (!outcome.ok() && may_pass(outcome.error())) return std::function(done)(outcome);
    const std::string left = outcome.ok() ? ""
                                          : api::error_body(api::error_kind(outcome.error().code()),
                                                            outcome.error().message());
    caller.home().write_bucket(api::wishes_bucket, {{key, left}},
                               life.guard([done = done, outcome](const Status& written) {
                                 done(written.ok() ? outcome : written.error());
                               }));
  }

  Caller& caller;
  std::string key;
  api::Value wish;
  Gives<uint64_t> done;
  std::optional<Fetching> fetching{};
  Lifetime life{};
};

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

std::shared_ptr<void> grant_wish(Caller& caller, const std::string& key, const std::string& wish,
                                 Gives<uint64_t> done) {
  const std::shared_ptr<Granting> granting(
      new Granting{caller, key, api::parse_json(wish).value(), std::move(done)});
  const size_t verb = key.find('/') + 1, id = key.find('/', verb) + 1;
  granting->begin(key.substr(verb, id - verb - 1), key.substr(id));
  return granting;
}

std::shared_ptr<void> note_copies(Caller& caller, Done done) {
  const auto life = std::make_shared<Lifetime>();
  Home& home = caller.home();
  const auto note = [&home, site = caller.site().name, done = Done(life->guard(std::move(done)))](
                        const Result<std::vector<care::Row>>& rows) {
    if (!rows.ok()) return done(rows.error());
    home.read_bucket(api::copies_bucket,
                     [&home, site, done, text = copies_text(*rows)](const Result<Pairs>& known) {
                       if (!known.ok()) return done(known.error());
                       if (known->contains(site) && known->at(site) == text) return done({});
                       home.write_bucket(api::copies_bucket, {{site, text}}, done);
                     });
  };
  caller.list({.which = "others"}, note);
  return life;
}

}  // namespace sp::sites
