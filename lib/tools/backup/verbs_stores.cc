// The verb `store`: the sections that name stores.
#include <fmt/format.h>

#include <algorithm>

#include "backup/volumecare/coverage.h"
#include "backup/volumecare/store_bytes.h"
#include "backup/volumecare/times.h"
#include "tools/backup/session.h"
#include "tools/cli/nearest_word.h"
#include "tools/cli/text_file.h"
#include "tools/vcctl/cluster.h"

namespace sp::backup {

namespace {

void print_done(const cli::Remote& remote, const Values& v, const char* what, bool changes,
                const std::string& remark = "") {
  if (remote.output.format == cli::Format::json)
    fmt::print("{{\"store\":{},\"{}\":{},{}}}\n", cli::json_quoted(v.store), what, !v.dry_run,
               cli::outcome_members(changes, v.dry_run));
  else if (v.dry_run && !changes)
    fmt::print("nothing would change\n");
  else
    fmt::print("store {} {}{}{}\n", v.store, v.dry_run ? "would be " : "", what, remark);
}

// Two stores with one path would each prune by their own rules, and without a common lock.
bool has_path_of(const std::string& name, const std::string& text, const care::StoreConfig& store) {
  const auto trimmed = [](std::string_view path) {
    return path.substr(0, path.find_last_not_of('/') + 1);
  };
  const auto other = care::parse_store(name, text, name);
  return other.ok() && trimmed(other->path) == trimmed(store.path);
}

// Returns whether the cluster has this store already.
Result<bool> check_among_others(Session& session, const care::StoreConfig& store) {
  SP_TRY(const sites::Pairs sites, session.wait(session.home().read_bucket(api::sites_bucket)));
  if (sites.contains(store.name))
    return Error(Code::exists, fmt::format("a site has the name {}: choose another", store.name));
  SP_TRY(sites::Pairs others, session.wait(session.home().read_bucket(care::stores_bucket)));
  for (const auto& [name, text] : others)
    if (name != store.name && has_path_of(name, text, store))
      return Error(Code::exists, fmt::format("store {} has that path already", name));
  return has_path_of(store.name, others[store.name], store);
}

// Lets go of the bases, and of all that was known about the store.
Task<Status> forget_and_set(sites::Home& home, std::string store, std::string section) {
  const sites::Pairs tags{{api::site_tag::base + store, ""},
                          {api::site_tag::sent + store, ""},
                          {care::tag::last_at + store, ""},
                          {sites::Ending::told_tag(store), ""}};
  std::vector<VolumeId> snapshots;
  for (const auto& [id, lineage] : home.map().lineages)
    if (map::is_snapshot(home.map(), id)) snapshots.push_back(id);
  for (const VolumeId id : snapshots) SP_AWAIT_CHECK(home.tag_snapshot(id, tags));
  SP_AWAIT(sites::Pairs states, home.read_bucket(care::store_state_bucket));
  const std::string prefix = care::store_state_key(store, "");
  std::erase_if(states, [&](const auto& pair) { return !pair.first.starts_with(prefix); });
  for (auto& [key, text] : states) text.clear();
  if (!states.empty()) SP_AWAIT_CHECK(home.write_bucket(care::store_state_bucket, states));
  const sites::Pairs uncounted{{store, ""}};
  SP_AWAIT_CHECK(home.write_bucket(care::store_bytes_bucket, uncounted));
  SP_AWAIT_RETURN(home.write_bucket(care::stores_bucket, {{store, section}}));
}

// An empty section removes the store. A run that went on would tag points as stored.
Status replace_store(Session& session, const std::string& store, const std::string& section) {
  const auto start = [&] { return forget_and_set(session.home(), store, section); };
  const Result<Status> replaced = session.locked<Status>(store, {"run", "upkeep"}, start);
  return replaced.ok() ? *replaced : replaced.error();
}

Status set_store(cli::Remote& remote, const Values& v) {
  SP_TRY(const std::string text, cli::read_piped_text(v.file));
  SP_TRY(const care::StoreConfig store, care::parse_store(v.store, text, v.file));
  Session session(remote, v);
  SP_CHECK(session.start(Session::Needs::cluster));
  SP_TRY(const bool is_known, check_among_others(session, store));
  return session.with_store(store, [&](const auto&, stores::ObjectStore& objects) -> Status {
    const Status marked = session.wait(stores::check_marker(objects));
    if (!marked.ok() && marked.error().code() != Code::not_found) return marked.error();
    if (!marked.ok() && is_known && !v.yes)
      return Error(Code::refused, marked.error().message() + "; --yes writes the file again");
    const auto clusters = session.wait(stores::list_clusters(objects));
    if (!clusters.ok() && clusters.error().code() != Code::not_found) return clusters.error();
    SP_TRY(const vcctl::Bucket stored, vcctl::Cluster(remote).read(care::stores_bucket));
    const bool changes = !marked.ok() || stored.value(store.name) != care::text_of(store.section);
    if (!v.dry_run) {
      if (!marked.ok() || v.yes)
        SP_CHECK(session.wait(objects.put(stores::marker_name, stores::marker_text)));
      const sites::Pairs section{{store.name, care::text_of(store.section)}};
      SP_CHECK(is_known ? session.wait(session.home().write_bucket(care::stores_bucket, section))
                        : replace_store(session, store.name, section.at(store.name)));
    }
    print_done(remote, v, "set", changes,
               !clusters.ok() || clusters->empty()
                   ? ": it is empty"
                   : fmt::format(": it has backups of cluster {}", fmt::join(*clusters, ", ")));
    return {};
  });
}

Status remove_store(cli::Remote& remote, const Values& v) {
  Session session(remote, v);
  SP_CHECK(session.start(Session::Needs::cluster));
  sites::Home& home = session.home();
  if (!v.dry_run) SP_CHECK(replace_store(session, v.store, ""));
  print_done(remote, v, "removed", true);
  const auto config = session.wait(home.read_policies());
  if (!config.ok()) return {};
  for (const auto& [name, policy] : config->policies)
    if (std::ranges::count(policy.remotes, v.store) != 0)
      fmt::print(stderr, "sp-backup: policy {} still names {}: run 'sp-vcctl config edit'\n", name,
                 v.store);
  return {};
}

Status list_stores(cli::Remote& remote, const vcctl::Bucket& sections) {
  SP_TRY(const vcctl::Bucket states, vcctl::Cluster(remote).read(care::store_state_bucket));
  cli::Table table({{"name", "STORE"},
                    {"path", "PATH"},
                    {"ran", "RAN"},
                    {"pruned", "PRUNED"},
                    {"verified", "VERIFIED"},
                    {"error", "LAST_ERROR"}});
  for (const auto& [name, text] : sections.pairs) {
    const auto store = care::parse_store(name, text, name);
    std::vector<cli::Cell> row{name, store.ok() ? store->path : ""};
    std::string error = store.ok() ? "" : store.error().message();
    for (const char* const verb : {"run", "prune", "verify"}) {
      const auto state = care::parse_store_state(states.value(care::store_state_key(name, verb)));
      row.emplace_back(state.succeeded_s == 0 ? "" : care::time_text(state.succeeded_s));
      if (error.empty()) error = state.error;
    }
    row.emplace_back(error);
    table.add(std::move(row));
  }
  table.print(remote.output);
  return {};
}

Status show_store(const cli::Remote& remote, const std::string& name, const std::string& text) {
  if (remote.output.format != cli::Format::json) {
    fmt::print("{}", text);
    return {};
  }
  SP_TRY(const care::StoreConfig store, care::parse_store(name, text, name));
  api::Json json;
  json.begin_object().put("name", name);
  for (const care::Entry& entry : store.section.entries) json.put(entry.key, entry.value);
  fmt::print("{}\n", json.end_object().take());
  return {};
}

}  // namespace

Status check_store_words(const Values& values) {
  const std::vector<std::string> actions{"list", "show", "set", "remove"};
  const bool is_known = std::ranges::count(actions, values.action) != 0;
  if (!is_known || values.store.empty() != (values.action == "list") ||
      values.file.empty() == (values.action == "set"))
    return Error(Code::invalid, "give list, show STORE, set STORE FILE, or remove STORE" +
                                    (is_known ? "" : cli::did_you_mean(values.action, actions)));
  if (values.action == "remove" && !values.yes && !values.dry_run)
    return Error(Code::invalid, "no backup goes to that store afterwards: give --yes");
  return {};
}

Status store(cli::Remote& remote, const Values& values) {
  if (values.action == "set") return set_store(remote, values);
  SP_TRY(const vcctl::Bucket sections, vcctl::Cluster(remote).read(care::stores_bucket));
  if (values.action == "list") return list_stores(remote, sections);
  if (!sections.pairs.contains(values.store))
    return Error(Code::not_found, fmt::format("there is no store {}: see 'sp-backup store list'",
                                              care::in_quotes(values.store)));
  if (values.action == "remove") return remove_store(remote, values);
  return show_store(remote, values.store, sections.value(values.store));
}

}  // namespace sp::backup
