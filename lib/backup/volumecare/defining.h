// Defining: renews the definitions of machines (definition.h) before their points are taken.
//
// A failure costs no point. The machine keeps the definition that it has, as it does while its hook
// knows none. One that was restored or moved gets that of its newest point. What a task gets by
// reference or by pointer outlives it. Thread rule: that of the Session.
#pragma once
#include <functional>
#include <memory>
#include <optional>

#include "backup/volumecare/process.h"
#include "backup/volumecare/session.h"

namespace sp::keeper {

// One run of a definition hook. Destroying it ends the hook.
class Inquiry {
 public:
  virtual ~Inquiry() = default;
  // Does not wait. Nothing: not yet. An empty text: the hook knows no definition.
  // Code::timed_out: it has hung. Call it no more after an answer.
  virtual std::optional<Result<std::string>> poll() = 0;
};
// An error: the hook was not started.
using Inquire = std::function<Result<std::unique_ptr<Inquiry>>(const std::string& hook,
                                                               const care::Entity& entity)>;

bool wants_definition(const care::Estate& estate, const care::Entity& entity);

// Why the definition was not renewed, by the name of the entity.
using Undefined = std::map<std::string, std::string>;
care::Tags undefined_tags(const Undefined& undefined, const care::Entity& entity);

// An entity without a definition gets that of its newest point, if there is one. The caller holds
// the Lock.
Task<Status> inherit_definition(Session& session, care::Estate& estate, care::Entity& entity);

// Sets Entity::definition in the estate. All entities want a definition. The caller holds the
// Lock. An error means that the cluster takes no more requests from this caller.
Task<Result<Undefined>> renew_definitions(Session session, Process& process, Inquire inquire,
                                          care::Estate& estate,
                                          std::vector<const care::Entity*> entities);

}  // namespace sp::keeper
