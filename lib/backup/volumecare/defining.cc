#include "backup/volumecare/defining.h"

#include <fmt/format.h>

#include <algorithm>
#include <list>

#include "backup/volumecare/definition.h"
#include "backup/volumecare/freezing.h"
#include "backup/volumecare/requests.h"
#include "backup/volumecare/standing.h"

namespace sp::keeper {

namespace {

constexpr auto inquiry_poll_interval = std::chrono::milliseconds(5);
// When so many definitions of one template have timed out, a run leaves out its others.
constexpr size_t stuck_definitions_max = 3;

// It takes nothing of what the template guarantees, and the limits for disks would not fit it.
api::VolumeCreate definition_volume_beside(const care::Row& disk) {
  api::VolumeCreate create{.size = care::definition_volume_bytes};
  create.placement.template_name = disk.template_name;
  create.limits.guaranteed_iops = 0;
  for (size_t which = 0; which < map::limit::count; ++which)
    create.limits[which] = api::Fields::Limit{};
  create.tags = {{care::tag::defines, std::string(care::key_of(disk))},
                 {care::tag::policy, care::no_policy}};
  return create;
}

const care::Row& oldest_disk_of(const care::Entity& entity) {
  return *std::ranges::min_element(entity.volumes, {}, &care::Row::serial);
}

// A new volume counts only when it has its content. A later run deletes one that has not.
Task<Status> store_definition(Session& session, care::Entity& entity, api::Definition definition) {
  api::SpDefinitionWrite write{.definition = std::move(definition)};
  if (entity.definition) {
    write.volume = "~" + entity.definition->global_id;
    SP_AWAIT_RETURN(session.change(write));
  }
  if (entity.volumes.size() >= care::volumes_per_point_max)
    co_return Error(Code::refused, "the point has no place for another snapshot");
  const api::VolumeCreate create = definition_volume_beside(oldest_disk_of(entity));
  SP_AWAIT(const api::VolumeCreated made, session.client.call(create));
  write.volume = "~" + made.global_id;
  SP_AWAIT_CHECK(session.change(write));
  const Pairs label{{care::tag::machine, care::entity_tag(entity.identity.label)}};
  SP_AWAIT_CHECK(session.change(tag_volume(made.global_id, label)));
  entity.definition.emplace().global_id = made.global_id;
  entity.definition->template_name = oldest_disk_of(entity).template_name;
  entity.definition->tags.insert(create.tags.begin(), create.tags.end());
  co_return {};
}

struct Definer {
  struct Asked {
    const care::Entity* entity;
    std::unique_ptr<Inquiry> inquiry;
  };

  Task<Status> ask_hooks(std::vector<const care::Entity*> entities);
  void begin(const care::Entity& entity);
  void take_answer(const care::Entity& entity, Result<std::string> answer);
  Task<Status> renew(care::Entity& entity);
  Task<Status> store(care::Entity& entity);
  const std::string& hook_of(const care::Entity& entity) const {
    return estate.policy_of(entity)->definition;
  }

  Session& session;
  Process& process;
  const Inquire& inquire;
  care::Estate& estate;
  std::list<Asked> asked{};
  std::map<std::string, std::string> texts{};  // by entity
  std::map<std::string, size_t> hangs{};       // by hook
  std::map<std::string, size_t> stuck{};       // by template
  Undefined undefined{};
};

void Definer::take_answer(const care::Entity& entity, Result<std::string> answer) {
  if (answer.ok() && answer->find_first_not_of(" \t\r\n") == std::string::npos) return;
  const Status valid = answer.ok() ? care::check_definition_text(*answer) : Status(answer.error());
  if (valid.ok()) {
    texts[entity.name] = std::move(answer).value();
    return;
  }
  if (valid.error().code() == Code::timed_out) ++hangs[hook_of(entity)];
  undefined[entity.name] =
      fmt::format("hook '{} definition' {}{}", hook_of(entity),
                  answer.ok() ? "has printed something else: " : "", valid.error().message());
}

void Definer::begin(const care::Entity& entity) {
  if (hangs[hook_of(entity)] >= hook_hangs_max)
    return take_answer(entity,
                       Error(Code::failed, "was left out, because it hangs for other machines"));
  auto inquiry = inquire(hook_of(entity), entity);
  if (inquiry.ok())
    asked.push_back({&entity, std::move(inquiry).value()});
  else
    take_answer(entity, inquiry.error());
}

Task<Status> Definer::ask_hooks(std::vector<const care::Entity*> entities) {
  // Each run begins elsewhere, so that the same troubled machines do not always use up its limits.
  const auto first = static_cast<size_t>(process.wall_ms());
  for (size_t begun = 0; begun < entities.size() || !asked.empty();) {
    while (begun < entities.size() && asked.size() < hooks_at_once_max)
      begin(*entities[(first + begun++) % entities.size()]);
    SP_AWAIT_CHECK(session.keep_lock());
    SP_AWAIT_DONE(process.pause(inquiry_poll_interval));
    for (Asked& one : asked) {
      std::optional<Result<std::string>> answer = one.inquiry->poll();
      if (!answer) continue;
      take_answer(*one.entity, std::move(*answer));
      one.inquiry.reset();
    }
    std::erase_if(asked, [](const Asked& one) { return one.inquiry == nullptr; });
  }
  co_return {};
}

Task<Status> Definer::store(care::Entity& entity) {
  const auto text = texts.find(entity.name);
  if (text == texts.end()) return inherit_definition(session, estate, entity);
  return store_definition(session, entity,
                          care::definition_of(entity, text->second, process.wall_ms() / 1000));
}

Task<Status> Definer::renew(care::Entity& entity) {
  const std::string home =
      (entity.definition ? *entity.definition : oldest_disk_of(entity)).template_name;
  if (stuck[home] >= stuck_definitions_max) {
    undefined.try_emplace(entity.name, "it was left out, because those of others cannot be stored");
    co_return {};
  }
  SP_AWAIT_CHECK(session.keep_lock());
  SP_AWAIT_VALUE(const Status stored, store(entity));
  if (stored.ok()) co_return {};
  const Code code = stored.error().code();
  if (code == Code::unreachable || code == Code::not_authorised) co_return stored;
  if (code == Code::timed_out || code == Code::transient) ++stuck[home];
  undefined.try_emplace(entity.name, "it cannot be stored: " + stored.error().message());
  co_return {};
}

}  // namespace

bool wants_definition(const care::Estate& estate, const care::Entity& entity) {
  const care::Policy* const policy = estate.policy_of(entity);
  return policy != nullptr && !policy->definition.empty();
}

care::Tags undefined_tags(const Undefined& undefined, const care::Entity& entity) {
  care::Tags tags;
  if (const auto why = undefined.find(entity.name); why != undefined.end())
    tags[care::tag::undefined] = care::short_reason_tag(why->second);
  return tags;
}

Task<Status> inherit_definition(Session& session, care::Estate& estate, care::Entity& entity) {
  const care::Row* const last =
      entity.definition ? nullptr : care::last_definition_of(estate, entity);
  if (last == nullptr) co_return {};
  const api::SpDefinitionRead read{"~" + last->global_id};
  SP_AWAIT(api::Definition definition, session.client.call(read));
  SP_AWAIT_RETURN(store_definition(session, entity, std::move(definition)));
}

Task<Result<Undefined>> renew_definitions(Session session, Process& process, Inquire inquire,
                                          care::Estate& estate,
                                          std::vector<const care::Entity*> entities) {
  Definer definer{session, process, inquire, estate};
  SP_AWAIT_CHECK(definer.ask_hooks(entities));
  for (const care::Entity* const entity : entities)
    SP_AWAIT_CHECK(definer.renew(estate.entities.at(entity->name)));
  co_return std::move(definer.undefined);
}

}  // namespace sp::keeper
