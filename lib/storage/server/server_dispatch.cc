// Messages that come in: from clients to the primaries, from primaries to the replicas, and answers
// of these.
#include "cluster/map/limit_rules.h"
#include "cluster/map/node_roles.h"
#include "cluster/wire/absent_messages.h"
#include "cluster/wire/block_messages.h"
#include "cluster/wire/charge_messages.h"
#include "cluster/wire/copy_read_messages.h"
#include "platform/base/client_id.h"
#include "platform/base/planted.h"
#include "platform/base/probe.h"
#include "storage/serve/copies.h"
#include "storage/serve/log_report.h"
#include "storage/serve/patches.h"
#include "storage/serve/repair.h"
#include "storage/serve/splits.h"
#include "storage/server/server_impl.h"

namespace sp::server {

using wire::MessageType;

template <class T>
void ServerImpl::answer(uint64_t link, uint64_t request, MessageType type, const T& body,
                        Buffer data) {
  wire::Message message;
  message.type = type;
  message.request = request;
  message.body = encode(body, context_.links.protocol(link));
  message.data = std::move(data);
  context_.links.send(link, std::move(message));
}

void ServerImpl::handle(const Links::Peer& from, wire::Message message) {
  const auto type = static_cast<uint8_t>(message.type);
  const ServiceKind kind = from.identity.service.kind;
  if (wire::is_of_detour(message.type) && kind != ServiceKind::server)
    return detours_.handle(from, message, context_.map());
  if (type >= 32 && type < 64 && (kind == ServiceKind::client || kind == ServiceKind::server))
    return handle_client(from, std::move(message));
  if (((type >= 64 && type < 96) || (type >= 192 && type < 224)) && kind == ServiceKind::server)
    return wire::is_reply(message.type) ? context_.peers.received(from, std::move(message))
                                        : handle_copy(from, std::move(message));
  if (message.type == MessageType::charge_tenant && kind == ServiceKind::client)
    return answer_charge(from, message);
  if (message.type == MessageType::ask_usage && kind == ServiceKind::mgmt)
    return answer_usage(from, message);
  if ((message.type == MessageType::snapshot_blocks ||
       message.type == MessageType::snapshot_objects) &&
      kind == ServiceKind::mgmt)
    return admit_snapshot_question(from, message);
  if ((message.type == MessageType::retrim || message.type == MessageType::pack) &&
      kind == ServiceKind::mgmt)
    return start_disk_work(from, message);
  if (message.type == MessageType::set_journal && kind == ServiceKind::mgmt)
    return set_journal(from, message);
  host_.log.warning("a peer said what it may not say", {{"type", type}});
  context_.links.close(from.link);
}

void ServerImpl::answer_digest(const Links::Peer& from, const wire::Message& message) {
  constexpr io::Duration part_time = std::chrono::milliseconds(500);
  const auto body = wire::decode<wire::DigestPart>(message.body);
  if (!body) return context_.links.close(from.link);
  const auto reply = [this, link = from.link,
                      request = message.request](const wire::DigestPartReply& digest) {
    answer(link, request, MessageType::digest_part_reply, digest);
  };
  if (LocalDisk* const disk = context_.disk(body->disk))
    return disk->replica(host_, body->set).digest(body->after, part_time, reply);
  wire::DigestPartReply refusal;
  refusal.part.text = "disk " + std::to_string(body->disk) + " is not held by this server";
  reply(refusal);
}

// Each object is judged as a discard of all of it would be.
void ServerImpl::answer_absent(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::AskAbsent>(message.body);
  if (!body || context_.map().service_of(body->attachment.client) != from.identity.service)
    return context_.links.close(from.link);
  ClientRequest request;
  request.link = from.link;
  request.client_start = from.identity.start_id;
  request.kind = ClientRequest::Kind::write;
  wire::WriteRequest& discard = request.write;
  discard.discard = true;
  discard.block_count = limits::blocks_per_object;
  discard.attachment = body->attachment;
  discard.place = body->place;
  discard.oldest_open_operation = body->oldest_open_operation;
  wire::AbsentReply reply;
  for (const uint32_t index : body->objects) {
    discard.object = {body->volume, index};
    discard.set = context_.volume(body->volume).striping.set_of(index);
    const auto found = primaries_.find(discard.set);
    if (found == primaries_.end() || !std::shared_ptr(found->second)->is_absent(request))
      reply.others.push_back(index);
  }
  answer(from.link, message.request, MessageType::absent_reply, reply);
}

// Amounts that were gathered under other rates could stop the tenant for hours.
void ServerImpl::answer_charge(const Links::Peer& from, const wire::Message& message) {
  const map::Map& map = context_.map();
  const auto body = wire::decode<wire::ChargeTenant>(message.body);
  if (!body || map.service_of(body->client) != from.identity.service)
    return context_.links.close(from.link);
  const auto volume = map.volumes.find(body->volume);
  const map::Tenant* const tenant =
      volume == map.volumes.end() ? nullptr : map::limited_tenant_of(map, volume->second);
  wire::ChargeReply reply;
  if (tenant != nullptr && tenant->rates == body->rates &&
      map.attachment(body->volume, body->client) != nullptr) {
    if (accounts_.size() > map.tenants.size())
      std::erase_if(accounts_,
                    [&map](const auto& one) { return !map.tenants.contains(one.first); });
    const meter::Terms terms = accounts_[tenant->name].charge(
        {body->volume, body->client}, tenant->rates, body->amounts, host_.clock.now());
    reply = {terms.users, terms.wait_ns};
  }
  answer(from.link, message.request, MessageType::charge_reply, reply);
}

void ServerImpl::answer_check(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::CheckColumn>(message.body);
  if (!body) return context_.links.close(from.link);
  keeper_.compare(*body, [this, link = from.link, request = message.request](const auto& reply) {
    answer(link, request, MessageType::check_column_reply, reply);
  });
}

void ServerImpl::answer_statistics(const Links::Peer& from, uint64_t request) {
  const Counters& counters = context_.counters;
  wire::StatisticsReply reply;
  reply.reads = counters.reads, reply.writes = counters.writes;
  reply.bytes_recovered = counters.bytes_recovered;
  reply.blocks_repaired = counters.blocks_repaired, reply.blocks_lost = counters.blocks_lost;
  for (const auto& [id, disk] : context_.disks) {
    const auto stats = disk->store->stats();
    wire::DiskStatistics row;
    row.disk = id;
    row.blocks_total = stats.blocks_total, row.blocks_used = stats.blocks_used;
    row.memory_bytes = stats.memory_bytes;
    if (const auto& counts = disk->counts) {
      row.device_reads = counts->reads, row.device_bytes_read = counts->bytes_read;
      row.device_writes = counts->writes, row.device_bytes_written = counts->bytes_written;
      row.device_flushes = counts->flushes;
    }
    reply.disks.push_back(row);
  }
  answer(from.link, request, MessageType::statistics_reply, reply);
}

void ServerImpl::answer_logs(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::AskLogs>(message.body);
  if (!body || (body->volume != 0 &&
                context_.map().service_of(body->attachment.client) != from.identity.service))
    return context_.links.close(from.link);
  report_logs(context_, *body,
              [this, link = from.link, request = message.request](const wire::LogsReply& reply) {
                answer(link, request, MessageType::logs_reply, reply);
              });
}

void ServerImpl::answer_usage(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::AskUsage>(message.body);
  if (!body) return context_.links.close(from.link);
  const auto found = primaries_.find(body->set);
  wire::UsageReply reply;
  if (found != primaries_.end() && found->second->epoch() == body->epoch) {
    reply = found->second->usage(body->after);
  } else {
    reply.status = wire::DataStatus::stale_epoch;
    reply.text = "this server does not lead the set in that epoch";
  }
  answer(from.link, message.request, MessageType::usage_reply, reply);
}

// It takes its turn like the question of a client.
void ServerImpl::admit_snapshot_question(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::AskBlocks>(message.body);
  if (!body) return context_.links.close(from.link);
  ClientRequest request;
  request.link = from.link;
  request.request = message.request;
  request.client_start = from.identity.start_id;
  request.since = host_.clock.recent();
  request.is_of_mgmt = true;
  request.kind = message.type == MessageType::snapshot_blocks ? ClientRequest::Kind::ask_blocks
                                                              : ClientRequest::Kind::ask_objects;
  request.read = {body->set, body->epoch, body->object, 0, 1, {}};
  request.compared_with = body->since;
  admission_.arrive(std::move(request));
}

void ServerImpl::start_disk_work(const Links::Peer& from, const wire::Message& message) {
  const auto body = wire::decode<wire::Retrim>(message.body);
  if (!body) return context_.links.close(from.link);
  LocalDisk* const disk = context_.disk(body->disk);
  wire::RetrimReply reply;
  reply.is_held = disk != nullptr && context_.holds(body->disk);
  const bool packs = message.type == MessageType::pack;
  reply.has_begun =
      reply.is_held && (packs ? disk->packing != nullptr : disk->store->discard_free_space());
  if (reply.has_begun && packs) disk->packing->force();
  if (reply.has_begun)
    host_.log.info(packs ? "packing begins, as it was asked for"
                         : "free space is discarded, as it was asked for",
                   {{"disk", body->disk}});
  answer(from.link, message.request, MessageType::retrim_reply, reply);
}

void ServerImpl::handle_client(const Links::Peer& from, wire::Message message) {
  const bool is_digest = message.type == MessageType::digest_part;
  // These look at the data of all volumes.
  if ((is_digest || message.type == MessageType::check_column) &&
      map::is_confined(map::roles_of(context_.map(), from.identity.service.node))) {
    host_.log.warning("a confined node may not compare copies",
                      {{"node", from.identity.service.node}});
    return context_.links.close(from.link);
  }
  if (is_digest) return answer_digest(from, message);
  if (message.type == MessageType::check_column) return answer_check(from, message);
  if (message.type == MessageType::ask_statistics) return answer_statistics(from, message.request);
  if (message.type == MessageType::ask_logs) return answer_logs(from, message);
  if (message.type == MessageType::ask_absent) return answer_absent(from, message);
  if (message.type == MessageType::open_grant) return open_grant(from, message);
  ClientRequest request;
  request.link = from.link;
  request.request = message.request;
  request.client_start = from.identity.start_id;
  request.since = host_.clock.recent();
  bool good = false;
  if (message.type == MessageType::read) {
    if (auto body = wire::decode<wire::ReadRequest>(message.body))
      request.read = std::move(*body), good = true;
  } else if (message.type == MessageType::write) {
    request.kind = ClientRequest::Kind::write;
    if (auto body = wire::decode<wire::WriteRequest>(message.body))
      request.write = std::move(*body), good = true;
  } else if (message.type == MessageType::partial_write) {
    request.kind = ClientRequest::Kind::write;
    if (auto body = wire::decode<wire::PartialWrite>(message.body)) {
      request.patch = serve::make_patch(*body, message.data);
      request.write = std::move(body->write);
      good = request.patch != nullptr;
    }
  } else if (message.type == MessageType::direct_write) {
    request.kind = ClientRequest::Kind::write;
    if (auto body = wire::decode<wire::DirectWrite>(message.body)) {
      good = context_.map().service_of(body->write.attachment.client) == from.identity.service;
      if (good && body->copy != 0) return take_early(from, *body, message);
      request.write = std::move(body->write);
      request.early = body->early;
      request.wants_grant = body->early.is_zero();
    }
  } else if (message.type == MessageType::holder_read) {
    if (const auto body = wire::decode<wire::HolderRead>(message.body)) {
      request.read = body->read;
      request.written_to = body->written_to;
      good = is_early(body->written_to);
    }
  } else if (message.type == MessageType::incoming_write) {
    request.kind = ClientRequest::Kind::write;
    if (auto body = wire::decode<wire::IncomingWrite>(message.body)) {
      request.write = std::move(body->write), good = true;
      request.use = body->spares_trash ? serve::Use::incoming_beside_trash : serve::Use::incoming;
    }
  } else if (message.type == MessageType::copy_read) {
    if (const auto body = wire::decode<wire::CopyRead>(message.body)) {
      request.read = body->read, request.permit_index = body->permit_index;
      request.copy = body->disk, good = body->disk != 0;
    }
  } else if (message.type == MessageType::ask_permits) {
    request.kind = ClientRequest::Kind::ask_permits;
    if (const auto body = wire::decode<wire::AskPermits>(message.body)) {
      request.read = {.object = {body->volume, 0}, .attachment = body->attachment};
      request.first_operation = body->first_operation, good = true;
    }
  } else if (message.type == MessageType::ask_blocks || message.type == MessageType::ask_objects) {
    request.kind = message.type == MessageType::ask_blocks ? ClientRequest::Kind::ask_blocks
                                                           : ClientRequest::Kind::ask_objects;
    if (const auto body = wire::decode<wire::AskBlocks>(message.body)) {
      request.read = {body->set, body->epoch, body->object, 0, 1, body->attachment};
      request.compared_with = body->since, good = true;
    }
  }
  // A client speaks for itself only.
  const ClientId client =
      request.is_write() ? request.write.attachment.client : request.read.attachment.client;
  if (!good || context_.map().service_of(client) != from.identity.service) {
    host_.log.warning("a malformed request of a client", {{"node", from.identity.service.node}});
    return context_.links.close(from.link);
  }
  request.data = std::move(message.data);
  note_size(request);
  admission_.arrive(std::move(request));
}

void ServerImpl::note_size(const ClientRequest& request) {
  if (!request.is_write() && request.kind != ClientRequest::Kind::read) return;
  const uint32_t blocks = request.is_write() ? request.write.block_count : request.read.block_count;
  if (small_requests_.note(request.link, blocks, request.since))
    context_.links.send(request.link, {MessageType::small_requests, 0, {}, {}});
}

void ServerImpl::serve_client(ClientRequest&& request) {
  if (request.copy != 0) return copy_reads_.read(std::move(request));
  if (request.kind == ClientRequest::Kind::ask_permits) return copy_reads_.give_permits(request);
  const auto found = primaries_.find(request.set());
  if (found == primaries_.end() || found->second->epoch() != request.epoch())
    return refuse(request);
  const auto primary = found->second;
  primary->admit(std::move(request));
}

// For a set that we do not lead in the epoch that the client believes in.
void ServerImpl::refuse(const ClientRequest& request) {
  const map::DiskSet* const row = context_.row(request.set());
  wire::DataStatus status = wire::DataStatus::not_ready;
  std::string text = "this server's map is behind";
  const map::DiskSet* current = nullptr;
  if (row != nullptr && request.epoch() <= row->epoch) {
    const bool ours = !row->acting.empty() && context_.place(row->acting.front()).local != nullptr;
    if (request.epoch() < row->epoch || !ours) {
      status = wire::DataStatus::stale_epoch;
      text = "the set is in epoch " + std::to_string(row->epoch);
      current = row;
    } else {
      text = "the set is not led yet";
    }
  }
  if (request.is_write()) {
    wire::WriteReply body;
    body.status = status, body.text = text;
    if (current != nullptr) body.current = *current;
    return answer(request.link, request.request, MessageType::write_reply, body);
  }
  context_.links.send(request.link, refusal(request, status, text, current));
}

void ServerImpl::link_closed(uint64_t link, const Error& why) {
  context_.peers.link_closed(link, why);
  detours_.link_closed(link);
  small_requests_.link_closed(link);
  admission_.link_closed(link);
  for (auto& [set, primary] : primaries_) primary->link_closed(link);
}

void ServerImpl::prepare(uint64_t link, const wire::Message& message) {
  const auto body = wire::decode<wire::Prepare>(message.body);
  if (!body) return context_.links.close(link);
  LocalDisk* const disk = context_.disk(body->disk);
  if (disk == nullptr) {
    wire::PrepareReply reply;
    reply.set = body->record.set, reply.version = body->record.version;
    reply.text = "disk " + std::to_string(body->disk) + " is not held by this server";
    return answer(link, message.request, MessageType::prepare_reply, reply);
  }
  const wire::CopyRecord& r = body->record;
  if (r.attachment.generation != 0) ++context_.counters.copy_writes;
  const bool verified =
      message.verified && !r.version.is_zero() &&
      check_shape(r.discard, r.first_block, r.block_count, body->crcs, message.data.bytes())
          .empty();
  disk->replica(host_, body->record.set)
      .prepare(*body, message.data, verified,
               [this, disk, link, request = message.request](wire::PrepareReply reply) {
                 context_.tell_space(*disk, reply.fill, reply.blocks_free);
                 answer(link, request, MessageType::prepare_reply, reply);
               });
}

// The sender's map is of before or after our time with this disk: what it holds is not what the
// sender believes of it.
void ServerImpl::refuse_other_disk(uint64_t link, uint64_t request, const LocalDisk& disk) {
  SP_PROBE(serve_other_disk_under_the_id);
  wire::BeginEpochReply reply;
  reply.known = true;
  reply.text = "what is here as disk " + std::to_string(disk.id) + " is another disk";
  answer(link, request, MessageType::begin_epoch_reply, reply);
}

void ServerImpl::handle_copy(const Links::Peer& from, wire::Message message) {
  const uint64_t link = from.link, request = message.request;
  // Decodes, finds the disk, and hands both to `work`; `gone` is the refusal when the disk is not
  // held.
  const auto with = [&]<class Body, class Reply>(MessageType reply_type, auto work) {
    const auto body = wire::decode<Body>(message.body, context_.links.protocol(link));
    if (!body) return context_.links.close(link);
    if (LocalDisk* const disk = context_.disk(body->disk)) return work(*disk, *body);
    Reply reply;
    if constexpr (requires { reply.text; })
      reply.text = "disk " + std::to_string(body->disk) + " is not held by this server";
    if constexpr (requires { reply.known; }) reply.known = true;
    if constexpr (requires { reply.perhaps_later; }) reply.ok = reply.perhaps_later = true;
    answer(link, request, reply_type, reply);
  };
  switch (message.type) {
    case MessageType::prepare: return prepare(link, message);
    case MessageType::map_index: return copy_reads_.note_map_of(from.identity, request);
    case MessageType::order_list:
      return with.operator()<wire::OrderList, wire::PrepareReply>(
          MessageType::prepare_reply, [&](LocalDisk& disk, const wire::OrderList& body) {
            if (!body.orders.empty()) ++context_.counters.copy_writes;
            disk.replica(host_, body.set)
                .order(body, [this, &disk, link, request](wire::PrepareReply reply) {
                  context_.tell_space(disk, reply.fill, reply.blocks_free);
                  answer(link, request, MessageType::prepare_reply, reply);
                });
          });
    case MessageType::begin_epoch:
      return with.operator()<wire::BeginEpoch, wire::BeginEpochReply>(
          MessageType::begin_epoch_reply, [&](LocalDisk& disk, const wire::BeginEpoch& body) {
            if (body.uuid != disk.uuid && !SP_PLANTED_BUG(serve_believes_disk_by_id))
              return refuse_other_disk(link, request, disk);
            begin_epoch_at(host_, disk, body,
                           [this, &disk, link, request](wire::BeginEpochReply reply) {
                             context_.tell_space(disk, reply.fill, reply.blocks_free);
                             answer(link, request, MessageType::begin_epoch_reply, reply);
                           });
          });
    case MessageType::decided: {
      const auto body = wire::decode<wire::Decided>(message.body, context_.links.protocol(link));
      if (!body) return context_.links.close(link);
      if (LocalDisk* const disk = context_.disk(body->disk))
        disk->replica(host_, body->set).decided(*body);
      return settle_fences(*body);
    }
    case MessageType::fetch_undecided:
      return with.operator()<wire::FetchUndecided, wire::FetchUndecidedReply>(
          MessageType::fetch_undecided_reply,
          [&](LocalDisk& disk, const wire::FetchUndecided& body) {
            disk.replica(host_, body.set)
                .fetch_undecided(body, [this, link, request](wire::FetchUndecidedReply reply,
                                                             Buffer data) {
                  answer(link, request, MessageType::fetch_undecided_reply, reply, std::move(data));
                });
          });
    case MessageType::recover_object:
      return with.operator()<wire::RecoverObject, wire::RecoverObjectReply>(
          MessageType::recover_object_reply, [&](LocalDisk& disk, const wire::RecoverObject& body) {
            disk.replica(host_, body.set)
                .recover_object(body, message.data,
                                [this, link, request](wire::RecoverObjectReply reply) {
                                  answer(link, request, MessageType::recover_object_reply, reply);
                                });
          });
    case MessageType::fetch_block:
      return with.operator()<wire::FetchBlock, wire::FetchBlockReply>(
          MessageType::fetch_block_reply, [&](LocalDisk& disk, const wire::FetchBlock& body) {
            answer_fetch_block(
                disk, body,
                [this, link, request, id = disk.id, set = body.set, object = body.object,
                 block = body.block](wire::FetchBlockReply reply, Buffer data, bool damaged) {
                  answer(link, request, MessageType::fetch_block_reply, reply, std::move(data));
                  LocalDisk* const disk = context_.disk(id);
                  if (damaged && disk != nullptr) mend_block(context_, *disk, set, object, block);
                });
          });
    case MessageType::ask_space:
      return with.operator()<wire::AskSpace, wire::AskSpaceReply>(
          MessageType::ask_space_reply, [&](LocalDisk& disk, const wire::AskSpace&) {
            wire::AskSpaceReply reply;
            reply.ok = true;
            context_.tell_space(disk, reply.fill, reply.blocks_free);
            answer(link, request, MessageType::ask_space_reply, reply);
          });
    default:
      if (!context_.exchange.received(link, std::move(message))) context_.links.close(link);
  }
}

}  // namespace sp::server
