// Calls that show the requests which clients and servers have not answered, as they report them
// (wire/request_news.h).
#include <fmt/format.h>

#include <algorithm>

#include "api/calls/disks.h"
#include "mgmt/calls/arguments.h"
#include "mgmt/planning/views.h"
#include "mgmt/status/parts.h"
#include "platform/base/client_id.h"

namespace sp::mgmt {

namespace {

constexpr uint64_t request_of_no_disk = 4294967294;
constexpr uint64_t requests_stale_ms = 2000;  // a report that is older says nothing of now

struct ToldRequest {
  const member::ServiceReport* by = nullptr;
  const wire::OpenRequest* request = nullptr;
  size_t index = 0;
  uint64_t age_us() const { return request->age_us + by->age_ms * 1000; }
};

// Why the requests of a service are not known, as a status of the API and in words.
struct Untold {
  std::string_view status, why;
};

const member::ServiceReport* report_by(const Reports& reports, ServiceId id) {
  const auto found = std::ranges::find(reports, id, &member::ServiceReport::service);
  return found == reports.end() ? nullptr : &*found;
}

std::optional<Untold> why_untold(const map::Service& service, const member::ServiceReport* report) {
  if (!service.up) return Untold{"peer_down", "is down"};
  if (report == nullptr || report->age_ms > requests_stale_ms)
    return Untold{"timeout", "has not reported lately"};
  if (!report->report.news.requests.is_told)
    return Untold{"invalidResponse",
                  "does not report requests: it or a beacon is of an older version"};
  return std::nullopt;
}

void add_told(std::vector<ToldRequest>& told, const member::ServiceReport& report) {
  size_t index = 0;
  for (const wire::OpenRequest& request : report.report.news.requests.oldest)
    told.push_back({&report, &request, index++});
}

std::string_view operation_of(wire::RequestKind kind) {
  switch (kind) {
    case wire::RequestKind::read:
    case wire::RequestKind::look_up: return "read";
    case wire::RequestKind::write:
    case wire::RequestKind::discard: return "write";
    case wire::RequestKind::upkeep:
    case wire::RequestKind::device: break;
  }
  return "system";
}

// The members that all three calls have. Client and server give one request the same id.
void put_request(Json& json, const map::Map& map, const ToldRequest& told, bool always_volume) {
  constexpr std::string_view kinds[] = {"read", "write", "discard", "look-up", "upkeep", "device"};
  const wire::OpenRequest& request = *told.request;
  const std::string_view kind = kinds[static_cast<size_t>(request.kind)];
  json.put("requestId",
           fmt::format("{}:{}:{}:{}", request.client, request.volume, request.offset, kind));
  json.put_number("requestIdx", told.index).put("op", operation_of(request.kind));
  json.put_number("address", request.offset).put_number("size", request.size);
  const auto volume = map.volumes.find(request.volume);
  if (volume != map.volumes.end())
    json.put("volume", shown_name(map, volume->second));
  else if (always_volume || request.volume != 0)
    json.put("volume", "~" + global_id(map, request.volume));
  json.put_number("msecActive", told.age_us() / 1000).put("kind", kind);
  json.put_numbers("waitsForDisks", request.peers).put("waitsFor", request.waits_for);
}

uint64_t peer_number(ServiceId id) {
  constexpr uint64_t first_of_clients = 32768;
  return id.kind == ServiceKind::server ? server_number(id)
                                        : first_of_clients + client_of(id.node, id.instance);
}

void put_peer(Json& json, ServiceId id) {
  const bool is_server = id.kind == ServiceKind::server;
  const uint32_t number = is_server ? server_number(id) : client_of(id.node, id.instance);
  json.put_number("peerId", peer_number(id)).key("service").begin_object();
  json.put("type", is_server ? "server" : "client").put("id", std::to_string(number)).end_object();
}

void put_request_of_peer(Json& json, const map::Map& map, const ToldRequest& told) {
  const wire::OpenRequest& request = *told.request;
  put_peer(json.begin_object().put("status", "request"), told.by->service);
  put_request(json, map, told, false);
  json.put("where", service_text(told.by->service));
  json.put_number("diskId", request.disk == 0 ? request_of_no_disk : request.disk);
  json.put_number("volumeId", request.volume).put_number("usecActive", told.age_us());
  json.key("peers").begin_array();
  for (const DiskId disk : request.peers) {
    json.begin_object().put_number("diskId", disk);
    if (const map::Service* const server = map.server_of(disk))
      put_peer(json, server->id);
    else
      json.put_number("peerId", 0);
    json.end_object();
  }
  json.end_array().end_object();
}

void put_state_of_peer(Json& json, ServiceId id, std::string_view status, std::string_view words) {
  put_peer(json.begin_object().put("status", status), id);
  json.put("where", service_text(id)).put("waitsFor", words).end_object();
}

Reply all_active_requests(Context& context, AllPeersActiveRequests) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  const auto has_requests = [](ServiceId id) {
    return id.kind == ServiceKind::server || id.kind == ServiceKind::client;
  };
  std::vector<ToldRequest> told;
  Json json;
  json.begin_object().key("requests").begin_array();
  for (const auto& [id, service] : map.services) {
    // A process that attached a volume for itself has ended.
    if (!has_requests(id) || (id.kind == ServiceKind::client && id.instance > 1 && !service.up))
      continue;
    const member::ServiceReport* const report = report_by(reports, id);
    if (const auto untold = why_untold(service, report)) {
      put_state_of_peer(json, id, untold->status, untold->why);
      continue;
    }
    add_told(told, *report);
    const wire::RequestNews& news = report->report.news.requests;
    if (news.count > news.oldest.size())
      put_state_of_peer(json, id, "streamOverfilled",
                        fmt::format("has {} more requests", news.count - news.oldest.size()));
    else
      put_state_of_peer(json, id, "peerDone", "");
  }
  std::ranges::stable_sort(told, std::greater<>(), &ToldRequest::age_us);
  for (const ToldRequest& one : told) put_request_of_peer(json, map, one);
  co_return json.end_array().end_object().take();
}

// Of a client or a disk. An empty list says that nothing waits, so `service` has to have told.
Reply reply_requests_of(Context& context, ServiceId service, DiskId disk) {
  SP_AWAIT(const Reports reports, context.reports());
  const map::Map& map = context.map();
  const auto row = map.services.find(service);
  const member::ServiceReport* const report = report_by(reports, service);
  if (const auto untold =
          why_untold(row == map.services.end() ? map::Service() : row->second, report))
    co_return Error(untold->status == "timeout" ? Code::transient : Code::refused,
                    fmt::format("the {} {}", service_text(service), untold->why));
  std::vector<ToldRequest> told;
  for (const member::ServiceReport& other : reports)
    if (&other == report || (disk != 0 && other.service.kind == ServiceKind::server &&
                             other.age_ms <= requests_stale_ms))
      add_told(told, other);
  std::erase_if(told, [disk](const ToldRequest& one) {
    return disk != 0 && one.request->disk != disk &&
           std::ranges::count(one.request->peers, disk) == 0;
  });
  std::ranges::stable_sort(told, std::greater<>(), &ToldRequest::age_us);
  Json json;
  json.begin_object().put_number(disk != 0 ? "diskId" : "clientId",
                                 disk != 0 ? disk : client_of(service.node, service.instance));
  json.key("requests").begin_array();
  for (const ToldRequest& one : told) {
    put_request(json.begin_object(), map, one, true);
    json.end_object();
  }
  co_return json.end_array().end_object().take();
}

Reply client_active_requests(Context& context) {
  SP_TRY(const ClientId client, client_named(context.map(), context.argument(0)));
  return reply_requests_of(context, context.map().service_of(client), 0);
}

Reply disk_active_requests(Context& context) {
  SP_TRY(const DiskId disk, disk_named(context.map(), context.argument(0)));
  return reply_requests_of(context, context.map().disks.at(disk).server, disk);
}

}  // namespace

CallRows request_calls() {
  return {
      {{"GET", "DiskActiveRequests/{disk}",
        "List the requests for which the disk holds the primary copy, and those that it has not "
        "acknowledged.",
        needs(Role::viewer)},
       disk_active_requests},
      {{"GET", "ClientActiveRequests/{client}",
        "Like DiskActiveRequests, for the requests of one client.", needs(Role::viewer)},
       client_active_requests},
      all_active_requests};
}

}  // namespace sp::mgmt
