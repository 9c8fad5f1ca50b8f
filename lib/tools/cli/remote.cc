#include "tools/cli/remote.h"

#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>
#include <cstdio>
#include <ctime>

#include "api/calls/lists.h"
#include "api/calls/volumes.h"
#include "api/utf8.h"
#include "cluster/map/system_rules.h"
#include "platform/base/reason.h"
#include "platform/base/units.h"
#include "tools/cli/api_access.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/option_names.h"
#include "tools/cli/progress.h"

namespace sp::cli {

namespace {

// A column made of one member of the API's objects.
struct Field {
  enum class Kind {
    text,
    number,
    size,
    boolean,
    numbers,
    time,
    time_ms,
    tags,
    up,
    percent,
    milliseconds
  };
  std::string key, title;
  Kind kind = Kind::text;
  std::string member;  // where its value is, "stored.free" within another; else by its key
  const api::Value& of(const api::Value& object) const {
    if (member.empty()) return object[key];
    static const api::Value none(std::string("-")), unknown(std::string("unknown"));
    const size_t dot = member.find('.');
    const api::Value& outer = object[member.substr(0, dot)];
    const api::Value& inner = outer[member.substr(dot + 1)];
    return outer.is_null() ? none : inner.is_null() ? unknown : inner;
  }
};

Field::Kind kind_of(std::string_view word) {
  constexpr std::pair<std::string_view, Field::Kind> kinds[] = {
      {"", Field::Kind::text},           {"number", Field::Kind::number},
      {"size", Field::Kind::size},       {"boolean", Field::Kind::boolean},
      {"numbers", Field::Kind::numbers}, {"time", Field::Kind::time},
      {"tags", Field::Kind::tags},       {"up", Field::Kind::up},
      {"percent", Field::Kind::percent}, {"milliseconds", Field::Kind::milliseconds},
      {"time_ms", Field::Kind::time_ms}};
  for (const auto& [name, kind] : kinds) {
    if (name == word) return kind;
  }
  SP_UNREACHABLE();
}

// "member TITLE kind, member TITLE": see columns.h.
std::vector<Field> fields_of(std::string_view text) {
  std::vector<Field> fields;
  while (!text.empty()) {
    const size_t end = std::min(text.find(", "), text.size());
    std::string_view entry = text.substr(0, end);
    text.remove_prefix(std::min(end + 2, text.size()));
    std::string_view words[3];
    for (auto& word : words) {
      const size_t space = std::min(entry.find(' '), entry.size());
      word = entry.substr(0, space);
      entry.remove_prefix(std::min(space + 1, entry.size()));
    }
    const size_t equal = words[0].find('=');
    fields.push_back(
        {std::string(words[0].substr(0, equal)), std::string(words[1]), kind_of(words[2]),
         equal == std::string_view::npos ? "" : std::string(words[0].substr(equal + 1))});
  }
  return fields;
}

std::string time_text(int64_t seconds) {
  std::tm parts{};
  const auto time = static_cast<std::time_t>(seconds);
  if (seconds == 0 || gmtime_r(&time, &parts) == nullptr) return "-";
  return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", parts);
}

Cell cell_of(const api::Value& value, Field::Kind kind, Format format) {
  std::string text;
  switch (kind) {
    case Field::Kind::text: return value.text_or_empty();
    case Field::Kind::number:
      if (value.real() != nullptr) return value.text_or_empty();
      return value.text() != nullptr ? Cell(*value.text()) : Cell(value.integer_or_zero());
    case Field::Kind::size:
      return value.text() != nullptr
                 ? Cell(*value.text())
                 : Cell(Bytes64{static_cast<uint64_t>(value.integer_or_zero())});
    case Field::Kind::percent:
    case Field::Kind::milliseconds:
      if (format != Format::table || value.integer() == nullptr) return value.text_or_empty();
      return kind == Field::Kind::percent
                 ? value.text_or_empty() + " %"
                 : format_duration(std::chrono::milliseconds(*value.integer()));
    case Field::Kind::up:
      if (format != Format::table) return value.integer_or_zero();
      return value.integer_or_zero() == -1;
    case Field::Kind::boolean: return value.boolean_or_false();
    case Field::Kind::time: return time_text(value.integer_or_zero());
    case Field::Kind::time_ms: return time_text(value.integer_or_zero() / 1000);
    case Field::Kind::numbers:
      for (const auto& element : value.elements())
        text += (text.empty() ? "" : ",") + element.text_or_empty();
      return text;
    case Field::Kind::tags:
      for (const auto& [name, content] : value.members())
        text += (text.empty() ? "" : ",") + name + "=" + content.text_or_empty();
      return text;
  }
  SP_UNREACHABLE();
}

// The objects in an answer, whichever way it holds them.
std::vector<const api::Value*> objects_in(const api::Value& data) {
  std::vector<const api::Value*> objects;
  for (const auto& element : data.elements()) objects.push_back(&element);
  bool nested = !data.members().empty();
  for (const auto& [name, member] : data.members()) nested = nested && member.object() != nullptr;
  for (const auto& [name, member] : data.members()) {
    if (nested) objects.push_back(&member);
  }
  if (!nested && !data.members().empty()) objects.push_back(&data);
  return objects;
}

void print_line(const std::string& text) { std::fputs((text + "\n").c_str(), stdout); }

// The API begins a fault in a list with "element 0 (NAME): ". The user has written names, no list.
Error without_element_number(const Error& error) {
  const std::string& text = error.message();
  const size_t open = text.find(" ("), close = text.find("): ");
  if (!text.starts_with("element ") || close == std::string::npos || open > close) return error;
  const std::string name = text.substr(open + 2, close - open - 2), rest = text.substr(close + 3);
  const bool is_named = name.empty() || rest.find("'" + name + "'") != std::string::npos;
  return Error(error.code(), is_named ? rest : name + ": " + rest).because(error.reason());
}

}  // namespace

bool has_changed(const api::Value& answer) {
  return answer["changed"].is_null() || answer["changed"].boolean_or_false();
}

std::string outcome_members(bool changed, bool is_dry_run) {
  return fmt::format(R"("changed":{}{})", changed, is_dry_run ? R"(,"dryRun":true)" : "");
}

AnyCall plain_post(std::string name) { return api::EncodedCall{std::move(name), true}; }

AnyCall plain_post(const std::string& name, const std::string& argument) {
  return plain_post(name + "/" + api::path_part(argument));
}

void Confirmation::add(Options& verb, Remote& remote, const std::string& name) {
  verb.optional_argument("AGAIN", repeated, "The same name or number again, as confirmation.");
  verb.flag("--yes", yes, "Confirm without repeating the name or number.");
  remote.changing(verb).check([this, &remote, &name]() -> Status {
    if (!repeated.empty() && repeated != name)
      return Error(Code::invalid,
                   fmt::format("'{}' and '{}' differ: nothing was done", name, repeated));
    if (repeated.empty() && !yes && !remote.dry_run)
      return Error(Code::invalid, fmt::format("repeat '{}' as confirmation, or give --yes", name));
    return {};
  });
}

Remote::Remote(Options& options, Reach reach) : options_(options) {
  cluster_.add(options);
  if (reach == Reach::any_member) {
    // Unlike text(), list() shows an empty value. A script must not fall back to this cluster.
    const auto given = std::make_shared<std::vector<std::string>>();
    options.list("--in", "MEMBER", *given,
                 "Act on this member of the system (default: this cluster).");
    options.check([this, given]() -> Status {
      if (given->empty()) return {};
      member_ = given->front();
      if (given->size() > 1) return Error(Code::invalid, "--in takes one member");
      return map::check_member_name(member_.substr(member_.starts_with('~') ? 1 : 0));
    });
  }
  options.duration("--timeout", given_timeout_,
                   "How long to retry a request and wait for its result (default 60s).");
  options.check([this]() -> Status {
    if (given_timeout_.count() >= 0) timeout = given_timeout_;
    return {};
  });
  output.add(options);
}

Options& Remote::changing(Options& verb) {
  return verb.flag("--dry-run", dry_run, "Let the cluster check the change, and change nothing.");
}

Options& Remote::creating(Options& verb) {
  return changing(verb).flag("--exist-ok", exist_ok,
                             "Succeed if it already exists with the given settings.");
}

std::chrono::milliseconds Remote::patience() const {
  return given_timeout_.count() >= 0 ? given_timeout_ : std::chrono::minutes(10);
}

int Remote::failed(const Error& error) const { return fail(options_.program(), error); }

Status Remote::check_own_cluster() const {
  if (member_.empty()) return {};
  return Error(Code::invalid,
               fmt::format("this needs the files or the servers of a cluster, so it does not work "
                           "with --in. Run it on a node of '{}'",
                           member_));
}

Result<Config> Remote::config() const {
  SP_CHECK(check_own_cluster());
  return cluster_.load();
}

Remote& Remote::everywhere() {
  is_everywhere_ = true;
  return *this;
}

// Several members have the name that was looked up.
bool Remote::is_ambiguous(const Result<api::Value>& found) const {
  return !found.ok() && found.error().code() == Code::refused;
}

Status Remote::check_not_elsewhere(const std::string& name) {
  SP_TRY(const Config own, config());
  for (const char* call : {"MultiCluster/Volume/", "MultiCluster/Snapshot/"}) {
    const auto found = get(call + api::path_part(name));
    if (is_ambiguous(found))
      return Error(Code::exists,
                   fmt::format("'{}' exists already in other members: choose another name", name));
    if (!found.ok() && found.error().code() == Code::unreachable) {
      fmt::print(stderr, "warning: another member may have the name '{}': {}\n", name,
                 found.error().message());
      return {};
    }
    if (!found.ok() || found->elements().empty()) continue;
    const std::string owner = found->elements().front()["clusterId"].text_or_empty();
    if (!owner.empty() && owner != api::location_id(own.cluster_id))
      return Error(
          Code::exists,
          fmt::format("'{}' exists already in member ~{}: choose another name", name, owner));
  }
  return {};
}

Status Remote::turn_to_owner_of(const std::string& volume) {
  if (!member_.empty() || volume.empty()) return {};
  const auto found = get("MultiCluster/Volume/" + api::path_part(volume));
  if (is_ambiguous(found)) return found.error();
  if (!found.ok()) {
    // The verb has its own words for the other errors.
    const Code code = found.error().code();
    return code == Code::unreachable || code == Code::timed_out ? Status(found.error()) : Status();
  }
  SP_TRY(const Config own, config());
  for (const api::Value& row : found->elements()) {
    const std::string owner = row["clusterId"].text_or_empty();
    if (!owner.empty() && owner != api::location_id(own.cluster_id)) member_ = "~" + owner;
  }
  has_turned_by_name_ = !member_.empty();
  return {};
}

void Remote::turn_to_owner(const api::Value& row) {
  const Result<Config> own = config();
  if (!own.ok()) return;  // such as with --in
  const std::string owner = row["clusterId"].text_or_empty();
  if (!owner.empty() && owner != api::location_id(own->cluster_id)) member_ = "~" + owner;
  is_everywhere_ = false;
}

Result<api::Value> Remote::attachments(Status* lack, const api::ListFilter& filter) {
  if (is_everywhere_ && member_.empty()) {
    auto all = get_at_least("MultiCluster/SpAttachmentsList", filter);
    if (all.ok()) return all;
    // Code::failed: a member has given an answer that is not of the API.
    const bool lacks_member =
        all.error().reason() == Reason::cluster_unreachable || all.error().code() == Code::failed;
    if (!lacks_member && all.error().code() != Code::refused) return all;
    if (lacks_member && lack != nullptr) *lack = all.error();
  }
  return get_at_least("SpAttachmentsList", filter);
}

std::string Remote::routed(const std::string& call) const {
  const bool is_about_volumes =
      call.starts_with("Volume") || call.starts_with("Snapshot") || call.starts_with("SpVolume");
  if (member_.empty() && is_everywhere_ && is_about_volumes) return "MultiCluster/" + call;
  return member_.empty() ? call : fmt::format("RemoteCommand/{}/{}", api::path_part(member_), call);
}

Result<api::Client*> Remote::client() {
  if (!client_) {
    SP_TRY(const Config config, cluster_.load());
    SP_TRY(api::ClientOptions options,
           api_options(config, static_cast<NodeId>(cluster_.node.value_or(0))));
    options.timeout = timeout;
    options.notice = [program = options_.program()](const std::string& text) {
      clear_progress();
      std::fputs(fmt::format("{}: {}\n", program, text).c_str(), stderr);
    };
    client_.emplace(std::move(options));
  }
  return &*client_;
}

void Remote::follow_config() {
  if (cluster_.load().ok()) client_.reset();
}

void Remote::use_socket_if_unreachable(const std::string& probe) {
  const auto usual = client();
  const auto loaded = config();
  if (!usual.ok() || !loaded.ok()) return;
  const auto node = own(*loaded);
  auto local = node.ok() ? local_api_options(*loaded, *node) : std::nullopt;
  if (!local) return;
  api::ClientOptions briefly = (*usual)->options();
  briefly.timeout = std::min<std::chrono::milliseconds>(timeout, std::chrono::seconds(3));
  local->timeout = timeout;
  local->notice = std::exchange(briefly.notice, nullptr);
  const auto answer = api::Client(std::move(briefly)).get(probe);
  if (!answer.ok() && answer.error().code() != Code::not_authorised)
    client_.emplace(std::move(*local));
}

Result<api::Value> Remote::send(const AnyCall& call) {
  SP_TRY(api::Client * client, this->client());
  AnyCall prefixed = call;
  prefixed.path =
      call.is_post && has_turned_by_name_ ? "MultiCluster/" + call.path : routed(call.path);
  const std::string mode = std::string(dry_run ? "DryRun/" : "") + (exist_ok ? "ExistOk/" : "");
  if (call.is_post) prefixed.path.insert(prefixed.path.size() - call.path.size(), mode);
  auto answer = client->send(prefixed);
  if (answer.ok()) return answer;
  if (answer.error().reason() == Reason::no_such_call && call.is_post && !mode.empty())
    return Error(answer.error())
        .with("--dry-run and --exist-ok need a management service of this version");
  const Error error = without_element_number(answer.error());
  return Error(error.code(), with_option_names(error.message())).because(error.reason());
}

Result<api::Value> Remote::get(const std::string& call, const std::vector<std::string>& members,
                               const api::ListFilter& filter) {
  if (filter == api::ListFilter()) return send(api::EncodedCall{.path = call, .members = members});
  return send(api::EncodedCall{.path = call, .json = encode(api::VolumesList{members, filter})});
}

Result<api::Value> Remote::get_at_least(const std::string& call, const api::ListFilter& filter,
                                        const std::vector<std::string>& members) {
  auto rows = get(call, members, filter);
  if (rows.ok() || rows.error().code() != Code::invalid || filter == api::ListFilter()) return rows;
  return get(call, members);
}

int Remote::print(const api::Value& data, const char* columns_text, bool upright,
                  const std::function<bool(const api::Value&)>& chosen) {
  if (output.format == Format::json && !chosen && data.array() == nullptr) {
    print_line(api::to_json(data));
    return exit_done;
  }
  const auto objects = objects_in(data);
  const auto fields = fields_of(columns_text);
  if (output.format == Format::json) {  // one by one: lists have tens of megabytes
    std::string before = "[";
    for (const auto* object : objects) {
      if (chosen && !chosen(*object)) continue;
      std::fputs((before + api::to_json(*object)).c_str(), stdout);
      before = ",";
    }
    print_line(before == "[" ? "[]" : "]");
    return exit_done;
  }
  if (upright && output.format == Format::table && objects.size() == 1) {
    Table table({{"field", "FIELD"}, {"value", "VALUE"}});
    for (const auto& field : fields)
      table.add(
          {field.title, cell_text(cell_of(field.of(*objects.front()), field.kind, output.format),
                                  output.exact)});
    OutputOptions plain = output;
    plain.no_header = true;
    table.print(plain);
    return exit_done;
  }
  std::vector<Column> columns;
  for (const auto& field : fields) columns.push_back({field.key, field.title});
  Table table(std::move(columns));
  for (const auto* object : objects) {
    if (chosen && !chosen(*object)) continue;
    std::vector<Cell> row;
    for (const auto& field : fields)
      row.push_back(cell_of(field.of(*object), field.kind, output.format));
    table.add(std::move(row));
  }
  table.print(output);
  return exit_done;
}

int Remote::list(const std::string& call, const char* columns_text,
                 const std::function<bool(const api::Value&)>& chosen,
                 const api::ListFilter& filter) {
  std::vector<std::string> shown;
  if (output.format != Format::json)
    for (const auto& field : fields_of(columns_text)) shown.push_back(field.key);
  const auto data = get_at_least(call, filter, shown);
  return data.ok() ? print(*data, columns_text, false, chosen) : failed(data.error());
}

int Remote::list_everywhere(const std::string& call, const char* columns_text,
                            const char* more_in_system, const api::ListFilter& filter) {
  std::vector<std::string> shown;
  const std::string with_member = std::string(columns_text) + ", member IN" + more_in_system;
  // Only a member of a system has the further columns.
  if (output.format != Format::json && *more_in_system == '\0')
    for (const auto& field : fields_of(columns_text)) shown.push_back(field.key);
  const auto data = everywhere().get(call, shown, filter);
  if (data.ok()) {
    const bool is_of_system = !data->elements().empty() && !data->elements()[0]["member"].is_null();
    return print(*data, is_of_system ? with_member.c_str() : columns_text);
  }
  if (!member_.empty() || data.error().reason() != Reason::cluster_unreachable)
    return failed(data.error());
  auto all = get("AllClusters/" + call, shown, filter);
  if (!all.ok()) return failed(data.error());
  api::Value::Array rows;
  std::vector<std::string> missing;
  for (const api::Value& part : (*all)["clusters"].elements()) {
    if (!part["error"].is_null()) missing.push_back(part["error"]["descr"].text_or_empty());
    for (api::Value row : part["response"]["data"].elements()) {
      if (row.object() != nullptr) row.object()->emplace_back("member", part["clusterName"]);
      rows.push_back(std::move(row));
    }
  }
  int code = print(api::Value(std::move(rows)), with_member.c_str());
  for (const std::string& why : missing)
    code = failed(Error(Code::unreachable, "the list is not complete: " + why));
  return code;
}

int Remote::list_named(const std::string& call, const char* columns_text, const std::string& name) {
  if (name.empty()) return list(call, columns_text);
  const auto data = get_at_least(call, {.name = name});
  if (!data.ok()) return failed(data.error());
  const auto is_it = [&](const api::Value& row) {
    return row["name"].text_or_empty() == name || "~" + row["globalId"].text_or_empty() == name;
  };
  const auto objects = objects_in(*data);
  if (std::none_of(objects.begin(), objects.end(),
                   [&](const api::Value* row) { return is_it(*row); }))
    return failed(Error(Code::not_found, fmt::format("'{}' does not exist", name)));
  return print(*data, columns_text, false, is_it);
}

int Remote::list_inside(const std::string& call, const char* member, const char* columns_text) {
  const auto data = get(call);
  return data.ok() ? print((*data)[member], columns_text) : failed(data.error());
}

int Remote::print_pairs(const api::Value& object, const char* key, const char* value) {
  if (output.format == Format::json) return print(object, "");
  const auto title = [](std::string text) {
    for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return text;
  };
  Table table({{key, title(key)}, {value, title(value)}});
  for (const auto& [name, content] : object.members()) table.add({name, content.text_or_empty()});
  table.print(output);
  return exit_done;
}

int Remote::show(const std::string& call, const char* columns_text) {
  const auto data = get(call);
  return data.ok() ? print(*data, columns_text, true, nullptr) : failed(data.error());
}

int Remote::change(const AnyCall& call, const std::string& done) { return told(send(call), done); }

int Remote::told(const Result<api::Value>& data, const std::string& done) const {
  if (!data.ok()) return failed(data.error());
  if (output.format == Format::json)
    print_line(api::to_json(*data));
  else if (exist_ok && !has_changed(*data))
    print_line("exists already, as asked for");
  else if (dry_run)
    print_line(has_changed(*data) ? "would do: " + done : "nothing would change");
  else
    print_line(done);
  if (const std::string note = (*data)["note"].text_or_empty(); !note.empty())
    fmt::print(stderr, "note: {}\n", note);
  return exit_done;
}

api::Value Remote::with_outcome(api::Value shown, const api::Value& answer) {
  if (shown.array() != nullptr)
    for (api::Value& row : *shown.array()) row = with_outcome(std::move(row), answer);
  if (shown.object() == nullptr) return shown;
  for (const std::string key : {"changed", "dryRun"}) {
    std::erase_if(*shown.object(), [&key](const auto& member) { return member.first == key; });
    if (!answer[key].is_null()) shown.object()->emplace_back(key, answer[key]);
  }
  return shown;
}

void Remote::set_timeout(std::chrono::milliseconds length) {
  timeout = length;
  client_.reset();
}

// Lower roles may use only the trash.
Status Remote::remove_leftover(const std::string& volume) {
  const auto gone = send(api::VolumeDelete{.volume = volume, .now = true});
  if (gone.ok()) return {};
  if (gone.error().code() != Code::not_authorised) return gone.error();
  return checked(send(api::VolumeDelete{volume}));
}

Status checked_name(api::NameKind kind, const std::string& name) {
  std::string wrong = api::check_name(kind, name);
  return wrong.empty() ? Status() : Status(Error(Code::invalid, std::move(wrong)));
}

Result<SizeChange> parse_size_change(const std::string& text) {
  const bool relative = text.starts_with('+');
  SP_TRY(const uint64_t bytes, parse_room(std::string_view(text).substr(relative)));
  return SizeChange{relative, bytes};
}

std::optional<std::string> if_given(const std::string& text) {
  return text.empty() ? std::nullopt : std::optional(text);
}

Status check_tags(const std::vector<std::string>& tags) {
  for (const auto& tag : tags) {
    const size_t equal = tag.find('=');
    if (equal == std::string::npos || equal == 0)
      return Error(Code::invalid, fmt::format("'{}' is not a tag: write NAME=VALUE", tag));
    if (!api::is_utf8(tag))
      return Error(Code::invalid, "a tag must be UTF-8; convert it with iconv");
  }
  return {};
}

Result<api::Schema::Tags> parse_tags(const std::vector<std::string>& tags) {
  SP_CHECK(check_tags(tags));
  api::Schema::Tags parsed;
  for (const auto& tag : tags) {
    const std::string name = tag.substr(0, tag.find('='));
    if (!parsed.emplace(name, tag.substr(name.size() + 1)).second)
      return Error(Code::invalid, fmt::format("the tag '{}' is given twice", name));
  }
  return parsed;
}

}  // namespace sp::cli
