#include "mgmt/reassign.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/fields.h"
#include "cluster/map/departure_rules.h"
#include "cluster/map/target_rules.h"
#include "mgmt/in_use.h"
#include "mgmt/permits.h"

namespace sp::api {

namespace {

constexpr auto offer_answered_within = std::chrono::seconds(20);

using Attachments = std::vector<map::Attachment>;

// Other rights are another device.
bool loses_device(const map::Reassignment& change, const map::Attachment& row) {
  const auto in = [&](const std::vector<ClientId>& list) {
    return std::find(list.begin(), list.end(), row.client) != list.end();
  };
  if (in(change.read_write)) return row.rights != map::Rights::read_write;
  if (in(change.read_only)) return row.rights != map::Rights::read_only;
  return (change.detach_all && row.device != map::mover_device) || in(change.detach);
}

Attachments to_be_offered(const map::Map& map, const map::ReassignBeside& wish) {
  Attachments rows;
  for (const map::Reassignment& change : wish.volumes) {
    if (wish.forced.contains(change.volume)) continue;
    for (auto at = map.attachments.lower_bound({change.volume, 0});
         at != map.attachments.end() && at->first.first == change.volume; ++at) {
      if (loses_device(change, at->second) && is_up(map, at->second.client))
        rows.push_back(at->second);
    }
  }
  return rows;
}

// What has become of it; null: it is gone.
const map::Attachment* still_there(const map::Map& map, const map::Attachment& offered) {
  const map::Attachment* const row = map.attachment(offered.volume, offered.client);
  return row != nullptr && row->generation == offered.generation ? row : nullptr;
}

bool all_have_answered(const map::Map& map, const Attachments& offered) {
  return std::none_of(offered.begin(), offered.end(), [&](const map::Attachment& one) {
    const map::Attachment* const row = still_there(map, one);
    return row != nullptr && row->state == map::AttachmentState::offered && is_up(map, row->client);
  });
}

// Empty: nobody has declined. Drivers look for "is open at".
std::string declined_text(const map::Map& map, const Attachments& offered) {
  for (const map::Attachment& one : offered) {
    const map::Attachment* const row = still_there(map, one);
    if (row == nullptr || row->leaves()) continue;
    return fmt::format(
        "'{}' is open at client {}{}{}, and stays attached: close it there, or use force",
        shown_name(map, map.volumes.at(row->volume)), row->client,
        row->device.empty() ? "" : ", as ", row->device);
  }
  return "";
}

void agree(const ContextPtr& context, const map::Command& command, std::function<void()> then,
           std::function<bool(const Error&)> copes = nullptr) {
  context->command_or(
      command, [context, then = std::move(then)](uint64_t index) { context->confirm(index, then); },
      std::move(copes));
}

// The offer changes nothing that a repeated request would change twice.
void agree_after_offer(const ContextPtr& context, const map::ReassignBeside& wish,
                       std::function<void()> then) {
  agree(context, wish, std::move(then), [context, wish](const Error& error) {
    return (error.code() == Code::transient || error.code() == Code::not_found) &&
           refuse_moved(*context, wish);
  });
}

bool is_one_command(const Context& context) {
  return context.careful() || context.map().cluster.feature_level < map::level_of_clouds;
}

}  // namespace

bool has_moved_away(const map::Map& map, const map::ReassignBeside& wish) {
  return std::ranges::any_of(wish.volumes, [&](const map::Reassignment& item) {
    return map::is_in_transit(map, item.volume);
  });
}

bool refuse_moved(Context& context, const map::ReassignBeside& wish) {
  if (context.careful() || context.caller().asker == 0) return false;
  // The end of a move frees the row. Only a new search can tell that from a deletion.
  const map::Map& map = context.map();
  const auto is_gone = [&map](const map::Reassignment& item) {
    return !map.system_members.empty() && !map.volumes.contains(item.volume);
  };
  if (!has_moved_away(map, wish) && std::ranges::none_of(wish.volumes, is_gone)) return false;
  context.fail(names::try_again, "the volume has left this member meanwhile: repeat the request");
  return true;
}

bool refuse_wish(Context& context, const map::ReassignBeside& wish) {
  if (refuse_reassignment(context, wish)) return true;
  // The state refuses these too, but not by the name that drivers know.
  for (const map::Reassignment& change : wish.volumes) {
    const bool takes =
        !change.read_write.empty() || change.detach_all ||
        std::ranges::count(change.detach, owner_of(context.map(), change.volume)) > 0;
    if (takes && refuse_exported(context, change.volume)) return true;
  }
  if (!is_one_command(context) || wish.forced.empty() || wish.forced.size() == wish.volumes.size())
    return false;
  context.fail(names::invalid_param,
               "force must be the same for all volumes of one request: make two requests");
  return true;
}

void reassign(const ContextPtr& context, const map::ReassignBeside& wish,
              std::function<void()> then) {
  if (refuse_wish(*context, wish)) return;
  if (is_one_command(*context))
    return agree(context, map::Reassign{wish.volumes, !wish.forced.empty()}, std::move(then));
  const auto offered = std::make_shared<const Attachments>(to_be_offered(context->map(), wish));
  if (offered->empty()) return agree(context, wish, std::move(then));
  if (!context->may_wait()) return;
  map::OfferDetach offer;
  for (const map::Attachment& row : *offered)
    offer.volumes.push_back({.volume = row.volume, .detach = {row.client}});
  context->command(offer, [context, offered, wish, then = std::move(then)](uint64_t) {
    // The Context outlives the wait.
    Context* const raw = context.get();
    context->wait([raw, offered] { return all_have_answered(raw->map(), *offered); },
                  offer_answered_within,
                  [raw, offered, wish, then](bool) {
                    const std::string open = declined_text(raw->map(), *offered);
                    if (!open.empty()) return raw->fail(names::in_use, open);
                    agree_after_offer(raw->shared_from_this(), wish, then);
                  });
  });
}

}  // namespace sp::api
