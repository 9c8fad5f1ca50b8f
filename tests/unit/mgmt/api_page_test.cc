// Generates the beginning of each entry in the section CALLS of sp-api(7), and compares the page.
// With SP_API_PAGE_WRITE=1 it rewrites the page; tests/style/api_page.sh sets that.
#include <fmt/format.h>

#include <sstream>

#include "api/calls/buckets.h"
#include "mgmt/service/dispatch.h"
#include "source_tree.h"

namespace sp::mgmt::test::api_page {
namespace {

const std::string end_of_generated =
    ".\\\" tests/style/api_page.sh writes this entry down to here.\n";

std::string replaced(std::string text, std::string_view from, std::string_view to) {
  for (size_t at = 0; (at = text.find(from, at)) != text.npos; at += to.size())
    text.replace(at, from.size(), to);
  return text;
}

// A word such as sp-stat(8) becomes a reference.
std::string summary_lines(std::string_view summary) {
  std::istringstream words{std::string(summary)};
  std::string text;
  for (std::string word; words >> word;) {
    if (word.starts_with("sp") && word.find('(') != word.npos)
      text += "\n.Xr " + replaced(replaced(word, "(", " "), ")", " ") + "\n";
    else
      text += word + " ";
  }
  return replaced(replaced(text + "\n", " \n", "\n"), "\n\n", "\n");
}

std::string_view scope_text(Scope scope) {
  if (scope == Scope::tenants) return "; also tenants";
  if (scope == Scope::tenants_and_hosts) return "; also tenants and hosts";
  return scope == Scope::platforms ? "; also hosts, and tenants with nodes" : "";
}

std::string type_text(const MemberInfo& member) {
  using Form = Rule::Form;
  const Rule& rule = member.rule;
  if (rule.form == Form::range && rule.max >= INT64_MAX)
    return fmt::format("number, at least {}", rule.min);
  if (rule.form == Form::range) return fmt::format("number, {} to {}", rule.min, rule.max);
  if (rule.form == Form::size) return "size";
  if (rule.form == Form::name) return "name";
  if (rule.form == Form::name_or_none) return "name, or empty";
  if (rule.form == Form::choice) return "one of " + replaced(std::string(rule.words), " ", ", ");
  if (rule.form == Form::ids) return fmt::format("list of numbers, each 1 to {}", rule.max);
  if (rule.form == Form::texts) return fmt::format("list of at most {} texts", rule.max);
  if (rule.form == Form::tags) return "tags";
  return member.type.find(" of ") == std::string::npos ? member.type : member.type + "s";
}

// The start of the section CALLS explains these words. Marks that restrict none of the callers are
// left out.
std::string marks_text(Rule rule, const CallRule& callers) {
  if (callers.scope == Scope::cluster) rule.marks &= ~(as::skips_space_check | as::io_limit).marks;
  if (callers.least_role == Role::admin) rule.marks &= ~(as::permanent | as::tenant).marks;
  const std::pair<Rule, const char*> marks[] = {
      {as::subject, "routes the call"},
      {as::source, "source of content"},
      {as::new_name, "new name"},
      {as::permanent, "true needs admin"},
      {as::tenant, "another tenant needs admin"},
      {as::skips_space_check, "true is refused to tenants"},
      {as::io_limit, "a tenant needs maySetLimits"},
      {as::bucket, "a system bucket needs admin"}};
  std::string text;
  for (const auto& [mark, words] : marks)
    if (rule.has(mark)) text += fmt::format("; {}", words);
  return text;
}

// `outer` is the way to a nested object.
std::string argument_items(const Call& call, const std::vector<MemberInfo>& members,
                           const std::string& outer = "") {
  std::string_view path = call.path;
  std::string text;
  for (const MemberInfo& member : members) {
    const std::string marks = marks_text(member.rule, call.rule);
    if (member.key.empty()) {
      path.remove_prefix(path.find('{', 1));
      if (!marks.empty())
        text += fmt::format(".It Li {}\nin the path{}\n", path.substr(0, path.find('/')), marks);
      continue;
    }
    const std::string key = outer + std::string(member.key);
    text += fmt::format(".It Li {}\n{}{}{}\n", key, type_text(member),
                        member.is_required ? "; required" : "", marks);
    text +=
        argument_items(call, member.members, key + (member.type.starts_with("list") ? "[]." : "."));
  }
  return text;
}

std::string heading_of(const Call& call) {
  return fmt::format(".It {} Pa {}\n", call.method, call.path);
}

std::string generated_part(const Call& call, bool is_followed_by_text) {
  std::string text = heading_of(call) + summary_lines(call.summary);
  text += fmt::format("Role: {}{}.\n", map::role_word(call.rule.least_role.value()),
                      scope_text(call.rule.scope));
  if (call.has(even_without_quorum) && !call.summary.ends_with("without a quorum."))
    text += "Any management service answers, even without a quorum.\n";
  if (call.has(lists_all_members)) text += "With MultiCluster/, the list covers all members.\n";
  // The body of this one call is a list without a key.
  const std::string items = call.path == "VolumesReassign"
                                ? argument_items(call, call.members.at(0).members, "[].")
                                : argument_items(call, call.members);
  if (!items.empty())
    text += ".Bl -tag -width 18n -offset 2n -compact\n" + items + ".El\n" +
            (is_followed_by_text ? ".Pp\n" : "");
  return text + end_of_generated;
}

size_t next_entry(const std::string& page, size_t from) {
  size_t at = page.find("\n.It ", from);
  while (at != page.npos && page.compare(at + 5, 7, "GET Pa ") != 0 &&
         page.compare(at + 5, 8, "POST Pa ") != 0)
    at = page.find("\n.It ", at + 1);
  return at == page.npos ? page.size() : at + 1;
}

void add_missing_entries(std::string& page, const CallRows& table) {
  const std::string others = ".Ss Other calls\n.Bl -tag -width Ds\n";
  for (const Call& call : table) {
    if (page.find(heading_of(call)) != page.npos) continue;
    if (page.find(others) == page.npos) page.insert(page.find(".Sh ERRORS\n"), others + ".El\n");
    page.insert(page.find(others) + others.size(), heading_of(call));
  }
}

// An entry without a call is an error, because its text may belong to a call that was renamed.
Result<std::string> updated(std::string page, const CallRows& table) {
  add_missing_entries(page, table);
  std::map<std::string, const Call*> unwritten;
  for (const Call& call : table) unwritten[heading_of(call)] = &call;
  std::string text = page.substr(0, next_entry(page, 0));
  for (size_t at = text.size(); at < page.size(); at = next_entry(page, at)) {
    const std::string entry = page.substr(at, next_entry(page, at) - at);
    const std::string heading = entry.substr(0, entry.find('\n') + 1);
    const auto call = unwritten.extract(heading);
    if (call.empty()) return Error(Code::invalid, "no such call, or a second entry: " + heading);
    const size_t mark = entry.find(end_of_generated);
    const std::string rest =
        entry.substr(mark == entry.npos ? heading.size() : mark + end_of_generated.size());
    const bool is_text = !rest.empty() && !rest.starts_with(".El") && !rest.starts_with(".Pp");
    text += generated_part(*call.mapped(), is_text) + rest;
  }
  return text;
}

TEST_CASE("sp-api(7) is as the declarations of the calls say") {
  const auto path = sp::test::source_tree() / "man/sp-api.7";
  std::ostringstream page;
  page << std::ifstream(path).rdbuf();
  const Result<std::string> wanted = updated(page.str(), calls());
  if (!wanted.ok()) FAIL(wanted.error().message());
  if (*wanted == page.str()) return;
  if (std::getenv("SP_API_PAGE_WRITE") == nullptr) FAIL("run tests/style/api_page.sh --write");
  CHECK((std::ofstream(path) << *wanted << std::flush).good());
}

TEST_CASE("a new call gets an entry in sp-api(7), and a changed one keeps the text below it") {
  CallRows table{+[](Context&, BucketSet) -> Reply { return {}; }};
  std::string page = updated(".Sh CALLS\n.Sh ERRORS\n", table).value();
  CHECK(page.find("Set keys in a bucket.\nRole: volumes.\n") != page.npos);
  CHECK(page.find(".It Li set\nobject of texts; required\n") != page.npos);
  CHECK(page.find("\n.It Li {bucket}\nin the path; a system bucket") != page.npos);

  page = replaced(page, end_of_generated, ".Pp\n" + end_of_generated + "More text.\n");
  table[0].summary = "See sp-kv(8).";
  CHECK(updated(page, table).value() ==
        replaced(page, "Set keys in a bucket.", "See\n.Xr sp-kv 8 ."));
  CHECK_FALSE(updated(page, {}).ok());
}

}  // namespace
}  // namespace sp::mgmt::test::api_page
