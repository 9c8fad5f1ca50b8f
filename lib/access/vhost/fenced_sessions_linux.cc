#include "access/vhost/fenced_sessions_linux.h"

#include "platform/io/linux/real_host.h"

namespace sp::vhost {

namespace {
constexpr size_t fenced_sessions_max = 1024;
}

FencedSessions::FencedSessions(io::RealHost& host, Holder holder)
    : host_(host), holder_(std::move(holder)), sweep_(host.host().reactor) {}

void FencedSessions::add(std::unique_ptr<Session> session) {
  if (session->has_ended() || entries_.size() >= fenced_sessions_max) return;
  Entry& entry = entries_.emplace_back();
  if (const Status parked = holder_.hold ? create_park(entry) : Status(); !parked.ok())
    host_.host().log.warning("a fenced virtual machine can reconnect if this service restarts",
                             {{"why", parked.error().message()}});
  entry.session = std::move(session);
  entry.session->set_events(events_of(entry));
}

Status FencedSessions::create_park(Entry& entry) {
  SP_TRY(Park park, Park::create());
  SP_TRY(entry.name, holder_.hold(park.handle()));
  entry.park = std::move(park);
  return {};
}

void FencedSessions::take_over(const std::string& name, os::Fd handle) {
  Parcel saved;
  auto park = Park::load(std::move(handle), saved);
  auto setup = Setup::decode(saved);
  if (!park.ok() || !setup) return holder_.drop(name);
  Entry& entry = entries_.emplace_back(Entry{name, std::move(park).value()});
  entry.session = std::make_unique<Session>(host_, SessionOptions{.name = "(detached)"},
                                            std::move(*setup), events_of(entry));
}

Session::Events FencedSessions::events_of(Entry& entry) {
  Session::Events events;
  events.save = [&entry](const Setup* setup) {
    Writer bytes;
    std::vector<int> files;
    if (setup != nullptr) setup->encode(bytes, files);
    if (entry.park) (void)entry.park->save(bytes.view(), std::move(files));
  };
  events.changed = [this] { sweep_.arm({}, [this] { sweep(); }); };
  return events;
}

void FencedSessions::sweep() {
  entries_.remove_if([this](const Entry& entry) {
    if (entry.session->has_ended() && entry.park) holder_.drop(entry.name);
    return entry.session->has_ended();
  });
}

}  // namespace sp::vhost
