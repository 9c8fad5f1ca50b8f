#include "tools/admin/audit_verbs.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "api/calls/security.h"
#include "audit/files_linux.h"
#include "audit/moment.h"
#include "tools/cli/api_access.h"
#include "tools/cli/exit_code.h"

namespace sp::auditctl {

namespace {

constexpr uint64_t default_limit = 100;
constexpr size_t hash_digits = 64, shown_object_bytes_max = 60;
constexpr std::chrono::milliseconds presence_patience{3000};

// A directory, or the management service of one node.
struct Source {
  std::string name;
  std::optional<api::ClientOptions> service;
};

void warn(const std::string& text) { std::fputs(("sp-audit: " + text + "\n").c_str(), stderr); }

Result<std::vector<Source>> sources_of(const cli::Remote& remote, const Values& v) {
  std::vector<Source> sources;
  for (const std::string& directory : v.directories) {
    SP_TRY(const auto chains, audit::list_chains(directory));
    if (chains.empty())
      return Error(Code::not_found, directory +
                                        " has no files of an audit log; give a directory "
                                        "like /var/lib/sp/audit");
    sources.push_back({directory, std::nullopt});
  }
  if (!sources.empty()) return sources;
  SP_TRY(const cli::Config config, remote.config());
  SP_TRY(api::ClientOptions options, cli::api_options(config));
  options.timeout = remote.timeout;
  if (options.token.empty()) {
    warn("without a token, only the log of this node is read");
    return std::vector<Source>{{"this node", options}};
  }
  for (const auto& [id, node] : config.nodes) {
    if (!node.mgmt) continue;
    options.addresses = cli::addresses_of(node, node.api_port);
    options.names.assign(options.addresses.size(), fmt::format("node {}", id));
    sources.push_back({options.names.front(), options});
  }
  if (sources.empty())
    return Error(Code::invalid, config.path + " has no node with mgmt = true; use --dir");
  return sources;
}

// A node that is down must not take the whole timeout.
Status check_present(const Source& source) {
  if (!source.service) return {};
  api::ClientOptions options = *source.service;
  options.timeout = std::min(options.timeout, presence_patience);
  return cli::checked(api::Client(options).get("SpWhoAmI"));
}

Result<audit::Page> page_from(const Source& source, const audit::Query& query) {
  if (!source.service) return audit::read_page(source.name, query);
  const api::SpAudit request{.since_ms = query.since_ms,
                             .until_ms = query.until_ms,
                             .token = query.token,
                             .tenant = query.tenant,
                             .volume = query.volume,
                             .call_name = query.call,
                             .refused = query.refused,
                             .limit = query.limit,
                             .cursor = query.cursor,
                             .raw = !query.is_folded};
  SP_TRY(const api::Value data, api::Client(*source.service).call(request));
  audit::Page page;
  for (const api::Value& record : data["records"].elements())
    page.records.push_back(audit::record_of(record));
  page.next = data["next"].text_or_empty();
  page.unreadable = static_cast<uint64_t>(data["unreadable"].integer_or_zero());
  page.lost = static_cast<uint64_t>(data["lost"].integer_or_zero());
  return page;
}

// Adds more than `limit` records, if there are so many.
Status collect(const Source& source, audit::Query query, uint64_t limit,
               std::vector<audit::Record>& records) {
  SP_CHECK(check_present(source));
  query.limit = std::min(limit + 1, audit::page_records_max);
  std::set<std::string> seen;
  uint64_t unreadable = 0, lost = 0;
  do {
    SP_TRY(audit::Page page, page_from(source, query));
    for (audit::Record& record : page.records) {
      seen.insert(query.is_folded ? audit::folding_key(record) : record.hash);
      records.push_back(std::move(record));
    }
    unreadable += page.unreadable;
    lost += page.lost;
    query.cursor = page.next;
  } while (!query.cursor.empty() && seen.size() <= limit);
  if (lost != 0)
    warn(fmt::format("{}: {} records of this time were lost, so the list may be incomplete",
                     source.name, lost));
  if (unreadable != 0)
    warn(fmt::format("{}: lines that are no records: {}; run 'sp-audit verify'", source.name,
                     unreadable));
  return {};
}

std::string object_of(const audit::Record& record) {
  std::string text;
  for (const audit::NamedVolume& volume : record.volumes)
    text += (text.empty() ? "" : ",") + (volume.name.empty() ? "~" + volume.id : volume.name);
  return text.empty() ? record.object : text;
}

void print_records(const std::vector<audit::Record>& records, const cli::OutputOptions& output) {
  if (output.format == cli::Format::json) {
    const char* separator = "";
    std::fputs("[", stdout);
    for (const audit::Record& record : records)
      std::fputs((std::exchange(separator, ",") + audit::to_json(record)).c_str(), stdout);
    std::fputs("]\n", stdout);
    return;
  }
  cli::Table table({{"time", "TIME"},
                    {"node", "NODE"},
                    {"token", "TOKEN"},
                    {"tenant", "TENANT"},
                    {"source", "SOURCE"},
                    {"call", "CALL"},
                    {"object", "OBJECT"},
                    {"outcome", "OUTCOME"},
                    {"count", "COUNT"},
                    {"arguments", "ARGUMENTS"}});
  const auto first_of = [](const std::string& text, const std::string& other = "") {
    return !text.empty() ? text : !other.empty() ? other : "-";
  };
  for (const audit::Record& record : records) {
    std::string object = object_of(record);
    if (output.format == cli::Format::table && !output.exact &&
        object.size() > shown_object_bytes_max)
      object = object.substr(0, shown_object_bytes_max) + "...";
    table.add({audit::time_text(record.time_ms), record.node, first_of(record.token),
               first_of(record.tenant), first_of(record.source, record.service),
               first_of(record.call), first_of(object), first_of(record.outcome, record.kind),
               std::max<uint64_t>(record.count, 1), first_of(record.arguments)});
  }
  table.print(output);
}

Result<api::Value> verdicts_from(const Source& source, const std::vector<std::string>& expected) {
  if (!source.service) {
    SP_TRY(const auto verdicts, audit::verify_chains(source.name, expected));
    return api::parse_json(audit::to_json(verdicts));
  }
  SP_CHECK(check_present(source));
  return api::Client(*source.service).call(api::SpAuditVerify{expected});
}

Status take_moment(const char* option, const std::string& text, int64_t& into_ms) {
  if (text.empty()) return {};
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  auto moment = audit::parse_moment(text, now / std::chrono::milliseconds(1));
  if (!moment.ok()) return std::move(moment).error().with(option);
  into_ms = *moment;
  return {};
}

}  // namespace

Status complete(Values& v, bool verifies) {
  audit::Query& query = v.query;
  query.is_folded = !v.raw;
  const std::string filters =
      v.since + v.until + query.token + query.tenant + query.volume + query.call;
  if (verifies && (!filters.empty() || query.refused || v.limit || v.raw))
    return Error(Code::invalid,
                 "verify checks all records; leave out the options that select some");
  for (const std::string& hash : v.expected)
    if (hash.size() != hash_digits || hash.find_first_not_of("0123456789abcdef") != hash.npos)
      return Error(Code::invalid, "--expect: a hash has 64 hexadecimal digits in lower case");
  SP_CHECK(take_moment("--since", v.since, query.since_ms));
  SP_CHECK(take_moment("--until", v.until, query.until_ms));
  if (query.since_ms >= query.until_ms)
    return Error(Code::invalid, "--since must be earlier than --until");
  return {};
}

int list(cli::Remote& remote, const Values& v) {
  const auto sources = sources_of(remote, v);
  if (!sources.ok()) return remote.failed(sources.error());
  uint64_t limit = v.limit.value_or(v.since.empty() ? default_limit : 0);
  if (limit == 0) limit = INT64_MAX;
  std::vector<audit::Record> records;
  std::vector<Error> errors;
  for (const Source& source : *sources) {
    Status read = collect(source, v.query, limit, records);
    if (read.ok()) continue;
    if (!source.service || read.error().code() == Code::not_authorised)
      return remote.failed(read.error());
    errors.push_back(std::move(read).error().with("the log of " + source.name + " is left out"));
  }
  for (const Error& error : errors) warn(error.message());
  if (errors.size() == sources->size())
    return remote.failed(
        Error(errors.front().code(), "no log could be read; --dir reads files without a cluster"));
  if (v.query.is_folded) records = audit::fold(std::move(records));
  audit::sort_newest_first(records);
  if (records.size() > limit) {
    records.resize(limit);
    if (!v.limit) warn("older records are left out; use --since or --limit");
  }
  std::ranges::reverse(records);
  print_records(records, remote.output);
  return cli::exit_done;
}

int verify(cli::Remote& remote, const Values& v) {
  const auto sources = sources_of(remote, v);
  if (!sources.ok()) return remote.failed(sources.error());
  api::Value::Array chains;
  std::set<std::string> missing(v.expected.begin(), v.expected.end());
  std::vector<std::string> faults;
  int code = cli::exit_done;
  for (const Source& source : *sources) {
    auto verdicts = verdicts_from(source, v.expected);
    if (!verdicts.ok()) {
      code = remote.failed(std::move(verdicts).error().with(source.name + " is not verified"));
      continue;
    }
    for (const api::Value& chain : verdicts->elements()) {
      chains.push_back(chain);
      for (const api::Value& hash : chain["found"].elements()) missing.erase(hash.text_or_empty());
      if (!chain["intact"].boolean_or_false())
        faults.push_back((source.service ? source.name + ": " : "") +
                         chain["fault"].text_or_empty());
    }
  }
  if (code == cli::exit_done)
    for (const std::string& hash : missing)
      faults.push_back("no record has the hash " + hash + ": it was removed or rotated away");
  remote.print(api::Value(std::move(chains)),
               "node NODE number, chain CHAIN, records RECORDS number, lost LOST number, "
               "first FIRST, last LAST, intact INTACT boolean, hash HASH");
  for (const std::string& fault : faults) warn(fault);
  return faults.empty() ? code : int{cli::exit_damaged};
}

}  // namespace sp::auditctl
