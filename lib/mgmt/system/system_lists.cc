// Lists of all members. Drivers take a missing row for a deleted volume. So a list fails if a
// member is silent, and is made again if a volume has changed its owner meanwhile.
#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/directory_rules.h"
#include "mgmt/system/forms.h"
#include "mgmt/system/passing.h"
#include "mgmt/system/peers.h"
#include "mgmt/system/routing.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"

namespace sp::api {

namespace {

constexpr auto list_within = std::chrono::seconds(5);
constexpr auto list_again_after = std::chrono::milliseconds(100);

void set_in_row(Value::Object& row, const std::string& key, Value value) {
  const auto known = std::ranges::find(row, key, &Value::Object::value_type::first);
  if (known == row.end())
    row.emplace_back(key, std::move(value));
  else
    known->second = std::move(value);
}

// An attachment is listed with the member and the number of its client.
void name_member_in(Value& row, const map::Map& map, ClusterId member) {
  if (row.object() == nullptr) return;
  const Value home = row["guestOf"], number = row["guestClient"];
  Value::Object& members = *row.object();
  set_in_row(members, "clusterId", home.is_null() ? Value(location_id(member)) : home);
  if (!number.is_null()) set_in_row(members, "client", number);
  const map::SystemMember* const of_client =
      find_member(map.system_members, "~" + home.text_or_empty());
  set_in_row(members, "clusterName",
             Value(of_client != nullptr ? of_client->name : member_name(map, member)));
  if (!row["client"].is_null())
    set_in_row(members, "ownClient",
               Value(row["clusterId"].text_or_empty() == location_id(map.cluster.id)));
  set_in_row(members, "member", Value(member_name(map, member)));
}

// A driver that has sent no prefix takes each number for that of one of its own clients. It would
// leave out an attach, because the client with the same number in another member has the volume.
void hide_foreign_client(Value& row) {
  if (!row["ownClient"].is_null() && !row["ownClient"].boolean_or_false())
    set_in_row(*row.object(), "client", Value(int64_t{servers_client}));
}

class SystemList : public std::enable_shared_from_this<SystemList> {
 public:
  SystemList(ContextPtr context, std::string_view path)
      : context_(std::move(context)),
        path_(path),
        until_(context_->host().clock.now() + list_within) {}

  void fetch() {
    parts_.clear();
    for (const ClusterId id : map::directory_members(context_->map())) parts_[id];
    if (parts_.empty()) return context_->fail(names::try_again, "the members have changed");
    open_ = parts_.size();
    for (const auto& [id, part] : parts_) {
      ask_owner(context_, id, path_, context_->request().json,
                [list = shared_from_this(), member = id](Response response) {
                  list->parts_.at(member).response = std::move(response);
                  if (--list->open_ == 0) list->fetched();
                });
    }
  }

  std::shared_ptr<void> place;

 private:
  struct Part {
    Response response;
    Value body, transit;
  };

  void fetched() {
    // A member that does not know the tenant has nothing of it. One that refuses host tokens, or
    // is down, must not keep a host from the volumes in its own member.
    std::erase_if(parts_, [this](const auto& part) {
      if (SP_PLANTED_BUG(list_omits_silent_member) && part.second.response.status != 200)
        return true;
      return context_->caller().is_confined() && part.first != context_->map().cluster.id &&
             (error_name_in(part.second.response) == names::forbidden ||
              (part.second.response.status != 200 &&
               !needs_other_members(context_->map(), context_->caller())));
    });
    for (auto& [id, part] : parts_) {
      if (part.response.status != 200) return context_->end_elsewhere(std::move(part.response));
      auto body = parse_json(std::exchange(part.response.body, {}), limits::api_answer_bytes_max);
      if (!body.ok()) return context_->fail(body.error());
      part.body = std::move(body).value();
    }
    open_ = parts_.size();
    for (const auto& [id, part] : parts_) {
      ask_peer(context_->core(), id, "has", R"({"transit":true})",
               [list = shared_from_this(), member = id](const Result<Value>& answer) {
                 if (answer.ok()) list->parts_.at(member).transit = *answer;
                 if (--list->open_ == 0) list->checked();
               });
    }
  }

  bool is_whole() const {
    using Moves = std::vector<map::MoveId>;
    std::set<map::MoveId> handed_over, expected;
    for (const auto& [id, part] : parts_) {
      const auto leaving = unpacked<Moves>(part.transit["handedOver"]);
      const auto coming = unpacked<Moves>(part.transit["expected"]);
      if (!leaving || !coming ||
          part.transit["transitIndex"].integer_or_zero() >
              part.body["generation"].integer_or_zero())
        return false;
      handed_over.insert(leaving->begin(), leaving->end());
      expected.insert(coming->begin(), coming->end());
    }
    return std::ranges::none_of(handed_over, [&](map::MoveId id) { return expected.contains(id); });
  }

  void checked() {
    if (is_whole()) return reply();
    if (context_->host().clock.now() >= until_)
      return context_->fail(names::try_again, "volumes are changing their members just now");
    context_->core().after(list_again_after, [list = shared_from_this()] { list->fetch(); });
  }

  // A list is an array of rows, or an object of rows by name. A name may be in several members.
  // VolumesAndSnapshotsList has its array in "volumes".
  void reply() {
    const bool is_nested = parts_.begin()->second.body["data"]["volumes"].array() != nullptr;
    const bool is_array = is_nested || parts_.begin()->second.body["data"].array() != nullptr;
    const bool has_prefix = context_->request().path != fmt::format("{}{}", path_prefix, path_);
    Json json;
    json.begin_object().put_number("generation", context_->map().index).key("data");
    if (is_nested) json.begin_object().key("volumes");
    is_array ? json.begin_array() : json.begin_object();
    std::set<std::string> names;
    const auto put_part = [&](ClusterId id, Value data) {
      if (is_nested) data = data.take("volumes");
      if (is_array && data.array() != nullptr) {
        for (Value& row : *data.array()) {
          name_member_in(row, context_->map(), id);
          if (!has_prefix) hide_foreign_client(row);
          json.raw(to_json(row));
        }
      } else if (!is_array && data.object() != nullptr) {
        for (auto& [name, row] : *data.object()) {
          name_member_in(row, context_->map(), id);
          const bool is_first = names.insert(name).second;
          json.key(is_first ? name : name + "@" + location_id(id)).raw(to_json(row));
        }
      }
    };
    const ClusterId self = context_->map().cluster.id;
    if (const auto own = parts_.find(self); own != parts_.end())
      put_part(self, own->second.body.take("data"));
    for (auto& [id, part] : parts_) put_part(id, part.body.take("data"));
    is_array ? json.end_array() : json.end_object();
    if (is_nested) json.end_object();
    context_->end_elsewhere({200, json.end_object().take()});
  }

  const ContextPtr context_;
  const std::string path_;
  const io::Instant until_;
  std::map<ClusterId, Part> parts_;
  size_t open_ = 0;
};

}  // namespace

bool is_system_list(const Call& call) {
  static constexpr std::string_view lists[] = {
      "VolumesList",           "SnapshotsList",  "VolumesAndSnapshotsList", "AttachmentsList",
      "SpAttachmentsList",     "VolumesSpace",   "SnapshotsSpace",          "VolumesGetStatus",
      "VolumesGetStatusQuick", "SpVolumesMoving"};
  return std::ranges::count(lists, call.path) != 0;
}

void gather_list(const ContextPtr& context, std::string_view path) {
  const auto list = std::make_shared<SystemList>(context, path);
  list->place = wait_for_members(*context);
  if (list->place) list->fetch();
}

}  // namespace sp::api
