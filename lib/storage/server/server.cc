#include "storage/server/server.h"

#include "cluster/wire/networks.h"
#include "platform/base/probe.h"
#include "platform/io/beat.h"
#include "platform/io/drive_name.h"
#include "storage/serve/column_reader.h"
#include "storage/serve/columns.h"
#include "storage/serve/places.h"
#include "storage/serve/repair.h"
#include "storage/server/server_impl.h"

namespace sp::server {

ServerImpl::ServerImpl(io::Host& host, ServerOptions options, member::Member& member)
    : host_(host),
      options_(std::move(options)),
      admission_(
          host, options_.tuning.in_service_first,
          [this](ClientRequest&& request) { serve_client(std::move(request)); },
          [this](VolumeId volume) { return context_.volume(volume).guaranteed_iops; }),
      context_(host, member, options_.key, options_.self, options_.tuning),
      guard_(context_, [this](DiskId id, const DiskGuard::Opened& done) { open_anew(id, done); }),
      detours_(host, context_.links),
      coder_(context_, [this](SetId set) { return work_of(set); }),
      tick_timer_(host.reactor) {
  context_.links.is_named_by_map = [this](const wire::Identity& process) {
    const auto row = context_.map().services.find(process.service);
    return row != context_.map().services.end() && row->second.up &&
           row->second.start_id == process.start_id;
  };
  context_.links.on_ready = [this](const Links::Peer& peer) { context_.peers.link_ready(peer); };
  context_.links.on_message = [this](const Links::Peer& from, wire::Message message) {
    handle(from, std::move(message));
  };
  context_.links.on_closed = [this](uint64_t link, const Error& why) { link_closed(link, why); };
  context_.peers.map_index = [this] { return context_.map().index; };
  context_.peers.on_ready = [this](ServiceId server) {
    for (auto& [set, primary] : primaries_) primary->peer_ready(server);
  };
  context_.exchange.serve<wire::InspectCopy>(
      [this](const auto& request, const Buffer&, const auto& reply) {
        answer_inspection(request, reply);
      });
  context_.state_feed.on_image = [this] { keep_state(); };
  context_.decisions.on_due = [this] {
    for (auto& [set, primary] : primaries_) primary->tell_due();
  };
}

ServerImpl::~ServerImpl() {
  // Stores go first: whatever they still hold on to is dropped while everything else is alive.
  for (auto& [id, disk] : context_.disks) {
    disk->packing.reset();
    disk->scrubber.reset();
    disk->keeper.reset();
    disk->store.reset();
  }
}

Result<std::unique_ptr<Server>> Server::start(io::Host& host, ServerOptions options,
                                              member::Member& member) {
  auto server = std::make_unique<ServerImpl>(host, std::move(options), member);
  if (Status status = server->listen(); !status.ok()) return std::move(status).error();
  server->open_disks();
  return std::unique_ptr<Server>(std::move(server));
}

Status ServerImpl::listen() {
  tick_timer_.arm(limits::server_tick, [this] { tick(); });
  context_.links.networks().follow(context_.map());
  SP_CHECK(context_.links.listen(options_.listen, options_.has_other_networks));
  // A direct drive reaches only the arena. Its few spare pages would limit the depth of its queue.
  const auto is_direct = [](const std::string& path) {
    return path.starts_with(io::direct_prefix) || path.starts_with(io::model_prefix);
  };
  context_.links.listen_locally(std::ranges::none_of(options_.disk_paths, is_direct));
  return {};
}

void ServerImpl::tick() {
  // The timeouts of open requests are whole numbers of ticks.
  const bool waits = context_.peers.open_requests() > 0;
  tick_timer_.arm(waits ? limits::server_tick : io::until_beat(host_.clock, limits::server_tick),
                  [this] { tick(); });
  context_.peers.tick();
  copy_watch_.tick();
  take_candidates();
  check_disks();
  coder_.tick();
  // A copy: a tick may end a leadership only by way of the map, never inside, but commands of tests
  // may do anything.
  // Another one is the first each time: they share what may be given back at once.
  const auto first = primaries_.upper_bound(ticked_first_);
  for (auto at = first; at != primaries_.end(); ++at) at->second->tick();
  for (auto at = primaries_.begin(); at != first; ++at) at->second->tick();
  ticked_first_ = first == primaries_.end() ? SetId{} : first->first;
  constexpr uint32_t sweep_ticks = 20, mend_ticks = 10 * sweep_ticks;
  constexpr uint32_t admission_ticks = 4, encryption_ticks = 5;
  keep_state();
  retry_removals();
  care_for_disks();
  keeper_.tick();
  ++ticks_;
  admission_.turn_over();
  if (ticks_ % admission_ticks == 0) admission_.tick(context_.disks.size());
  if (ticks_ % encryption_ticks == 0) {
    care_for_encryption();
    retry_paths();
  }
  if (ticks_ % sweep_ticks != 0) return;
  sweep();
  for (auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    bound_discards(*disk);
    if (ticks_ % mend_ticks == 0 && context_.serves(id)) mend_lost_blocks(context_, *disk);
  }
  std::vector<DiskId> doubtful;
  context_.space.each_doubtful(context_.now(), [&](DiskId disk) { doubtful.push_back(disk); });
  for (const DiskId disk : doubtful) context_.ask_space(disk);
}

// Of a set that misses a copy discards are remembered, up to a limit.
void ServerImpl::bound_discards(LocalDisk& disk) {
  const store::Space space = disk.store->space();
  const bool early = space.tombstone_bytes > 0 && SP_BUGGIFY(serve_forgets_discards_soon, host_);
  if (!has_many_tombstones(space) && !early) return;
  Replica* most = nullptr;
  uint64_t most_bytes = 0;
  for (const auto& [set, replica] : disk.replicas) {
    const auto record = disk.store->set_record(set);
    const uint64_t bytes = disk.store->tombstone_bytes(set);
    if (bytes <= most_bytes || !record || record->recovering) continue;
    most_bytes = bytes;
    most = replica.get();
  }
  if (most == nullptr) return;
  most->forget_discards([this, id = disk.id, set = most->set()] {
    SP_PROBE(serve_discards_forgotten);
    host_.log.warning(
        "discards fill the log and are forgotten: a copy that is offline will be compared in full",
        {{"disk", id}, {"set", set.index}, {"group", set.group}});
    const auto primary = primaries_.find(set);
    if (primary != primaries_.end() && primary->second->disk() == id)
      primary->second->discards_forgotten();
  });
}

member::Report ServerImpl::make_report() {
  member::Report report;
  report.fenced_index = fenced_index_;
  report.settled_index = settled_index();
  report.merged = merged();
  report.unreachable = context_.peers.unreachable();
  std::map<DiskId, member::TaskReport> tasks;
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    const auto stats = disk->store->stats();
    report.disks.push_back({id, stats.blocks_total, stats.blocks_used, stats.objects_total,
                            stats.objects_used, stats.memory_bytes});
    report_lost(*disk, report);
  }
  report_care(report);
  report_coding(report);
  report.news.coding.columns = keeper_.news();
  for (const auto& [set, primary] : primaries_) {
    primary->upkeep().add_tasks(tasks);
    if (const std::string text = primary->waits_for(); !text.empty())
      report.sets.push_back({set, primary->requests_waiting(), text});
  }
  for (const auto& [set, gatherer] : gatherers_)
    if (const std::string text = gatherer.waits_for(); !text.empty())
      report.sets.push_back({set, 0, text});
  for (const auto& [disk, task] : tasks) report.tasks.push_back(task);
  report.news.slow.disks = copy_watch_.sick_disks();
  report_strangers(report);
  report.news.requests = open_requests();
  return report;
}

// Blocks that came here without their content wait to be written anew.
void ServerImpl::report_lost(const LocalDisk& disk, member::Report& report) const {
  constexpr size_t counted_max = 1000, named_max = 3;
  std::map<SetId, std::pair<size_t, std::string>> sets;
  for (const auto& block : disk.store->lost(0, counted_max)) {
    const auto place = user_place(context_, block.set, block.object, block.block);
    if (!place) continue;
    auto& [count, text] = sets[place->set];
    if (count < named_max) text += (count > 0 ? ", " : "") + place_text(*place);
    ++count;
  }
  for (auto& [set, found] : sets) {
    std::string text = "a write to " + found.second;
    if (found.first > named_max)
      text += " and " + std::to_string(found.first - named_max) + " more blocks";
    report.sets.push_back({set, 0, text + ": no copy that could be asked has it intact"});
  }
}

std::string ServerImpl::open_work() const {
  std::string text;
  const auto add = [&text](const std::string& where, const std::string& what) {
    if (!what.empty()) text += (text.empty() ? "" : "; ") + where + ": " + what;
  };
  for (const auto& [set, primary] : primaries_)
    add("set " + std::to_string(set.index), primary->open_work());
  for (const auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    for (const auto& [set, replica] : disk->replicas)
      add("set " + std::to_string(set.index) + " on disk " + std::to_string(id),
          replica->open_work());
    if (const uint64_t calls = disk->store->stats().calls_open; calls > 0)
      add("store of disk " + std::to_string(id), std::to_string(calls) + " calls");
  }
  if (const size_t open = copy_reads_.open_reads(); open > 0)
    add("copies", std::to_string(open) + " reads");
  add("keeper", keeper_.open_work());
  add("columns", context_.columns->open_work());
  if (const size_t open = context_.column_reader->reads_open(); open > 0)
    add("reader of columns", std::to_string(open) + " reads");
  if (const size_t open = context_.peers.open_requests(); open > 0)
    add("other servers", std::to_string(open) + " requests");
  if (coder_.at_work() > 0) add("coder", std::to_string(coder_.at_work()) + " units");
  if (context_.recoveries > 0)
    add("recoveries", std::to_string(context_.recoveries) + " places taken");
  return text;
}

std::vector<DiskId> ServerImpl::disks() const {
  std::vector<DiskId> out;
  for (const auto& [id, disk] : context_.disks) {
    if (!disk->failed) out.push_back(id);
  }
  return out;
}

store::Store* ServerImpl::store(DiskId id) {
  LocalDisk* const disk = context_.disk(id);
  return disk == nullptr ? nullptr : disk->store.get();
}

void ServerImpl::digest(DiskId id, SetId set, Callback<void(wire::DigestReply)> done) {
  auto box = std::make_unique<Callback<void(wire::DigestReply)>>(std::move(done));
  if (LocalDisk* const disk = context_.disk(id))
    return disk->replica(host_, set)
        .digest({}, std::nullopt, [box = std::move(box)](wire::DigestPartReply all) {
          box->call_once(std::move(all.part));
        });
  host_.reactor.post([box = std::move(box), id] {
    wire::DigestReply reply;
    reply.text = "disk " + std::to_string(id) + " is not held by this server";
    box->call_once(std::move(reply));
  });
}

void ServerImpl::save_indexes(Callback<void(Status)> done) {
  struct Work {
    size_t open = 1;
    Status status;
    Callback<void(Status)> done;
  };
  auto work = std::make_shared<Work>();
  work->done = std::move(done);
  is_stopping_ = true;
  const auto end = [this, weak = std::weak_ptr<char>(alive_), work](Status status) {
    if (!status.ok()) work->status = std::move(status);
    if (--work->open > 0 || weak.expired()) return;
    suspend_journals([work](Status suspended) {
      work->done.call_once(std::move(work->status.ok() ? suspended : work->status));
    });
  };
  for (auto& [id, disk] : context_.disks) {
    if (disk->failed) continue;
    ++work->open;
    disk->store->save_index(end);
    if (!disk->keeper || !context_.holds(id)) continue;
    ++work->open;
    disk->keeper->settle(end);
  }
  host_.reactor.post([end] { end({}); });
}

}  // namespace sp::server
