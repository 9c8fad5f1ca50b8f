#include "model/direct/users.h"

#include <algorithm>

namespace sp::sim {

MutableBytes Users::Request::block(uint32_t i) {
  return data.mutable_bytes().subspan(size_t{i} * limits::block_bytes, limits::block_bytes);
}

Users::Users(DataCluster& cluster, Witness& witness)
    : cluster_(cluster),
      witness_(witness),
      volume_(cluster.clients[0].volume_id),
      other_volume_(cluster.clients[1].volume_id),
      clients_(cluster.clients.size()) {
  for (size_t client = 0; client < clients_.size(); ++client) started(client);
}

void Users::started(size_t client) {
  const ClientProcess& process = cluster_.clients[client];
  const map::Map& map = cluster_.control.map();
  clients_[client] = {map.attachment(process.volume_id, process.id)->generation, map.index};
}

void Users::look() {
  const FakeControl& control = cluster_.control;
  for (; !fences_.empty() && control.in_force(fences_.front().first); fences_.pop_front())
    history_.session_fenced(fences_.front().second, history_.next());
  for (size_t i = 0; i < clients_.size(); ++i) {
    Client& client = clients_[i];
    client.is_in_force = client.is_in_force || control.in_force(client.attached);
    if (i < reader && !is_idle(i)) count_direct_writes(i);
  }
  if (cut_ != 0) close_cut();
  if (wants_view_ && is_ready(viewer)) {
    wants_view_ = false;
    ask(viewer, Kind::read, first_block, block_count);
  }
}

bool Users::is_ready(size_t client) const {
  const ClientProcess& process = cluster_.clients[client];
  return clients_[client].is_in_force && !process.host->paused() &&
         process.member->map().index >= clients_[client].attached;
}

bool Users::count_direct_writes(size_t client) {
  const uint64_t count = cluster_.clients[client].volume->counters().direct_writes;
  const uint64_t more = count - std::exchange(clients_[client].direct_writes, count);
  direct_writes_ += more;
  return more != 0;
}

void Users::ask(size_t client, Kind kind, uint64_t block, uint32_t count) {
  if (!is_ready(client)) return;
  const ClientProcess& process = cluster_.clients[client];
  const size_t size_bytes = size_t{count} * limits::block_bytes;
  Request& request = requests_.emplace_back(Request{client,
                                                    kind,
                                                    {process.volume_id, block},
                                                    count,
                                                    history_.next(),
                                                    ++last_stamp_,
                                                    Buffer::allocate(size_bytes)});
  const uint32_t session = clients_[client].generation;
  for (uint32_t i = 0; i < count && kind != Kind::read; ++i) {
    const BlockKey key{process.volume_id, block + i};
    encode_stamp(request.block(i), key, request.stamp);
    if (kind == Kind::write)
      history_.write_started(key, request.stamp, request.started, session);
    else
      history_.discard_started(key, request.stamp, request.started, session);
  }
  process.host->host().log.debug(
      "request begins", {{"stamp", request.stamp}, {"time", request.started}, {"block", block}});
  ++clients_[client].requests_open;
  const auto done = [this, &request](const Status& status) { ended(request, status); };
  const uint64_t offset = block * limits::block_bytes;
  switch (kind) {
    case Kind::read: return process.volume->read(offset, request.data.mutable_bytes(), done);
    case Kind::write: return process.volume->write(offset, request.data.bytes(), done);
    case Kind::discard: return process.volume->discard(offset, size_bytes, done);
  }
}

void Users::ended(Request& request, const Status& status) {
  Client& client = clients_[request.client];
  const ClientProcess& process = cluster_.clients[request.client];
  --client.requests_open;
  if (!status.ok()) {
    const bool is_fenced =
        cluster_.control.map().attachment(process.volume_id, process.id) == nullptr;
    if (!is_fenced || status.error().code() != Code::closed)
      fail(process.host->name() + ": a request failed: " + status.error().message());
    return;
  }
  const uint64_t now = history_.next();
  process.host->host().log.debug("request ends", {{"stamp", request.stamp}, {"time", now}});
  if (request.kind == Kind::read) return judge_read(request, now);
  for (uint32_t i = 0; i < request.count; ++i)
    history_.write_ended({request.first.volume, request.first.block + i}, request.stamp, now);
  // A longer write may go in pieces, and later writes may follow its first piece before it ends.
  if (count_direct_writes(request.client) && request.count == 1 && request.kind == Kind::write)
    witness_.completed(client.generation, request.first.block);
}

void Users::judge_read(Request& request, uint64_t now) {
  const auto snapshot = snapshots_.find(request.first.volume);
  const bool is_of_snapshot = snapshot != snapshots_.end();
  for (uint32_t i = 0; i < request.count; ++i) {
    const BlockKey key{is_of_snapshot ? volume_ : request.first.volume, request.first.block + i};
    const auto stamp = decode_stamp(request.block(i), key);
    if (!stamp) return fail("block " + std::to_string(key.block) + " holds what nobody wrote");
    if (!is_of_snapshot)
      history_.read(key, *stamp, request.started, now);
    else if (snapshot->second.content.emplace(key, *stamp).first->second != *stamp)
      fail("block " + std::to_string(key.block) + " of a snapshot has changed");
  }
  if (!is_of_snapshot) return;
  const Snapshot& seen = snapshot->second;
  fail(history_.judge_cut(seen.content, seen.asked, seen.taken));
}

void Users::replace_writer() {
  const uint32_t session = clients_[writer_].generation;
  writer_ = 1 - writer_;
  ClientProcess& process = cluster_.clients[writer_];
  cluster_.end_client(process, io::SimHost::Death::process);
  process.volume_id = volume_;
  cluster_.start_client(process);
  started(writer_);
  fences_.emplace_back(cluster_.control.map().index, session);
}

void Users::restart_writer(io::SimHost::Death death, bool keeps_attachment) {
  const uint32_t session = clients_[writer_].generation;
  ClientProcess& process = cluster_.clients[writer_];
  cluster_.end_client(process, death);
  cluster_.start_client(process, keeps_attachment ? session : 0);
  started(writer_);
  if (!keeps_attachment) fences_.emplace_back(cluster_.control.map().index, session);
}

void Users::begin_snapshot() {
  if (cut_ != 0) return;
  const std::string name = "snapshot" + std::to_string(snapshots_.size());
  map::OpenCut command;
  command.items.push_back({volume_, name, {}, 0});
  const Status status = cluster_.control.agree(command);
  if (!status.ok()) return fail(status.error().message());
  cut_ = cluster_.control.map().find_volume(name)->id;
  snapshots_[cut_].asked = history_.next();
}

// By the rule of the leading beacon (consensus/beacon/leader_cuts.cc).
void Users::close_cut() {
  FakeControl& control = cluster_.control;
  const map::DiskSet& row = control.map().sets.begin()->second;
  if (!map::may_decide(row, cluster_.options.min_copies) ||
      !control.map().disk_serves(row.acting.front()) || !control.settled(control.map().index))
    return;
  const Status status = control.agree(map::CloseCut{cut_, true});
  if (!status.ok()) return fail(status.error().message());
  snapshots_[cut_].taken = history_.next();
  view(std::exchange(cut_, 0));
}

std::vector<VolumeId> Users::volumes() const {
  std::vector<VolumeId> all{volume_, other_volume_};
  for (const auto& [id, snapshot] : snapshots_) all.push_back(id);
  return all;
}

void Users::view(VolumeId volume) {
  ClientProcess& process = cluster_.clients[viewer];
  wants_view_ = true;
  if (process.volume_id == volume) return;
  cluster_.end_client(process, io::SimHost::Death::process);
  process.volume_id = volume;
  cluster_.start_client(process);
  started(viewer);
}

std::string Users::open_work() const {
  if (cut_ != 0) return "a snapshot";
  if (!fences_.empty()) return "a fence";
  if (wants_view_) return "an attachment";
  for (size_t client = 0; client < clients_.size(); ++client) {
    if (!is_idle(client)) return "a request of client " + std::to_string(client);
  }
  return "";
}

std::string Users::failure() const { return history_.check().value_or(failure_); }

void Users::fail(const std::string& what) {
  if (failure_.empty()) failure_ = what;
}

}  // namespace sp::sim
