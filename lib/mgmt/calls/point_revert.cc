// SpPointRevert and its check. They run the code of 'sp-vcctl revert' in this service.
#include <fmt/format.h>

#include <charconv>

#include "api/calls/points.h"
#include "backup/volumecare/lock.h"
#include "backup/volumecare/revert.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr auto revert_lock_patience = keeper::lock_silence + std::chrono::seconds(3);
constexpr auto revert_step_patience = std::chrono::seconds(10);
constexpr auto revert_step_pause = std::chrono::milliseconds(200);

struct RevertsBegun {
  uint64_t count = 0;
};

// The reverse of path_part().
std::string without_path_escapes(std::string path) {
  for (size_t at = 0; at + 2 < path.size(); ++at) {
    if (path[at] != '%') continue;
    unsigned char byte = 0;
    std::from_chars(path.data() + at + 1, path.data() + at + 3, byte, 16);
    path.replace(at, 3, 1, static_cast<char>(byte));
  }
  return path;
}

// Makes each call in the name of the request's caller, so it is checked and audited as usual.
class CallerProcess final : public AsyncClient, public keeper::Process {
 public:
  explicit CallerProcess(Context& context)
      : core_(context.core()),
        asked_(context.request()),
        name_(fmt::format("sp-mgmt of node {}, revert {:x}.{}", context.self().node,
                          core_.options.start_id, ++core_.shared<RevertsBegun>().count)) {}

  Task<Result<Value>> send(EncodedCall call) override {
    Request request = asked_;
    request.method = call.is_post ? "POST" : "GET";
    request.path = std::string(path_prefix) + without_path_escapes(call.path);
    request.json = std::move(call.json);
    request.careful = true;
    request.by_default = false;
    const io::Instant deadline = now() + revert_step_patience;
    while (true) {
      SP_AWAIT_DONE(io::next_turn(core_.host.reactor));
      SP_AWAIT_VALUE(const Response response, core_.run_request(request, false));
      SP_CO_TRY(Value answer, parse_json(response.body, response.body.size()));
      if (response.status == 200) co_return std::move(answer).take("data");
      const std::string name = answer["error"]["name"].text_or_empty();
      if ((name != names::try_again && name != names::busy) || now() >= deadline)
        co_return received_error(name, answer["error"]["descr"].text_or_empty(), response.reason);
      SP_AWAIT_DONE(pause(revert_step_pause));
    }
  }
  Task<> pause(io::Duration length) override { return core_.delay(length); }
  std::string self() const override { return name_; }
  bool has_ended(const std::string&) const override { return false; }
  io::Instant now() const override { return core_.now(); }
  int64_t wall_ms() const override { return core_.host.clock.wall_ms(); }

 private:
  Core& core_;
  const Request asked_;
  const std::string name_;
};

std::string reverted_json(const keeper::Chosen& chosen, const keeper::Reverted& done,
                          const std::vector<std::string>& warnings) {
  Json json;
  json.begin_object().put("entity", chosen.entity).put("name", chosen.shown);
  json.put("slot", chosen.point->slot).put("before", done.before);
  json.key("volumes").raw(encode(done.volumes)).key("missing").raw(encode(done.missing));
  json.key("warnings").raw(encode(warnings)).key("created").begin_array();
  for (const keeper::CreatedVolume& one : done.created) {
    json.begin_object().put("name", one.name).put("oldId", one.old_id);
    json.put("newId", one.new_id).end_object();
  }
  return json.end_array().end_object().take();
}

// Without a lock, it is a dry run.
Reply look_and_revert(CallerProcess& process, keeper::Lock* lock, SpPointRevert request) {
  std::vector<std::string> warnings;
  const keeper::Session session{process, [lock] { return lock->renew(); },
                                [&warnings](const std::string& text) { warnings.push_back(text); }};
  SP_AWAIT(keeper::View view, keeper::look(process, process, std::nullopt, request.entity));
  SP_CO_TRY(keeper::Chosen chosen, keeper::choose(std::move(view), request.entity, request.point));
  SP_AWAIT(const keeper::Reverted done, keeper::revert(session, chosen, lock == nullptr));
  co_return reverted_json(chosen, done, warnings);
}

Reply point_revert_check(Context& context, SpPointRevertCheck request) {
  CallerProcess process(context);
  SP_AWAIT_RETURN(look_and_revert(process, nullptr, request));
}

Reply point_revert(Context& context, SpPointRevert request) {
  SP_CO_CHECK(context.check_may_wait());
  context.count_as_change();
  CallerProcess process(context);
  if (context.is_dry_run()) SP_AWAIT_RETURN(look_and_revert(process, nullptr, request));
  keeper::Lock lock(process, process);
  SP_AWAIT_CHECK(lock.take(revert_lock_patience));
  SP_AWAIT_VALUE(Result<ReplyBody> reply, look_and_revert(process, &lock, request));
  SP_AWAIT_DONE(lock.give_back());
  // A transient error would promise that nothing was changed.
  if (!reply.ok() && error_kind(reply.error()).transient)
    co_return Error(Code::timed_out, reply.error().message());
  co_return std::move(reply);
}

}  // namespace

CallRows point_revert_calls() { return {point_revert, point_revert_check}; }

}  // namespace sp::mgmt
