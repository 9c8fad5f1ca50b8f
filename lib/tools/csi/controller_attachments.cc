// The calls that attach volumes to workers, and fence workers.
#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/calls/attachments.h"
#include "api/calls/lists.h"
#include "api/calls/volumes.h"
#include "platform/base/reason.h"
#include "platform/base/units.h"
#include "tools/csi/controller.h"
#include "tools/csi/names.h"
#include "tools/csi/requests.h"
#include "tools/csi/shares_linux.h"

namespace sp::csi {

namespace {

constexpr uint64_t attach_timeout_s = 30, worker_number_max = 4095;
constexpr size_t noted_readers_max = limits::name_bytes_max / sizeof "4095";  // fit into a tag

struct AttachmentWithRights : api::ListedAttachment {
  std::string rights{};
  void fields(api::Schema& v) {
    ListedAttachment::fields(v);
    v("rights", rights);
  }
};
using Attachments = std::vector<AttachmentWithRights>;

Result<ClientId> client_of(const std::string& node) {
  SP_CHECK(require(node, "node id"));
  const Result<uint64_t> number = parse_number(node, worker_number_max);
  if (number.ok() && *number != 0) return static_cast<ClientId>(*number);
  return Error(Code::not_found, "'" + node + "' is not the number of a node or host");
}

Result<Attachments> attachments_of(Cluster& cluster, const std::string& id) {
  SP_TRY(auto rows, cluster.get<Attachments>(api::SpAttachmentsList{{{.name = id}}}));
  // Release 0.4.0 ignores the filter.
  std::erase_if(rows, [&id](const AttachmentWithRights& row) { return row.volume != id; });
  return rows;
}

bool has_other_rights(Cluster& cluster, const std::string& id, ClientId client, bool read_only) {
  const auto all = attachments_of(cluster, id);
  return all.ok() && std::ranges::any_of(*all, [&](const AttachmentWithRights& row) {
           return row.client == client && (row.rights == "ro") != read_only;
         });
}

Status attach_to(Cluster& cluster, const pb::Attach& request, ClientId client, bool read_only) {
  api::ReassignItem item{.volume = request.id(), .mc_mode = std::string("export")};
  (read_only ? item.ro : item.rw) = {client};
  // The careful rules refuse a second writer, unless the request names all writers. Such a list
  // could bring back a writer that was fenced a moment ago.
  const bool is_shared =
      !read_only && request.capability().access().mode() == pb::Capability::MULTI_NODE_MULTI_WRITER;
  const auto done = cluster.change(api::VolumesReassignWait{std::vector{item}, attach_timeout_s},
                                   is_shared ? Cluster::Rules::drivers : Cluster::Rules::careful);
  if (done.ok()) return {};
  const Error& error = done.error();
  if (error.reason() == Reason::unknown_client) return Error(Code::not_found, error.message());
  if (error.code() == Code::refused && has_other_rights(cluster, request.id(), client, read_only))
    return Error(Code::exists, error.message());
  return error;
}

bool is_copy(const pb::Attach& request) {
  return request.volume_context().contains(context_key::copied);
}

// Release 0.3.0 has marked a copy only by its tag.
bool may_need_replay(const pb::Attach& request, const Row& volume) {
  return is_for_reading(request.capability()) && request.capability().has_mount() &&
         (is_copy(request) || volume.tags.contains(tag::source));
}

bool is_noted_reader(const Row& volume, ClientId client) {
  const std::string readers = '.' + value_or_empty(volume.tags, tag::readers) + '.';
  return readers.find(fmt::format(".{}.", client)) != std::string::npos;
}

// The request to detach does not say how the other clients use the volume.
Status note_readers(Cluster& cluster, const Row& volume, const std::set<ClientId>& readers) {
  const std::string value = fmt::format("{}", fmt::join(readers, "."));
  if (value != value_or_empty(volume.tags, tag::readers))
    SP_CHECK(
        cluster.change(api::VolumeUpdate{.volume = volume.name, .tags = {{tag::readers, value}}}));
  return {};
}

// The copy of a mounted file system has a journal to replay, which a read-only mount does if its
// device is writable. So one reader gets such a device. The cluster refuses a second writer. The
// kernels of the other readers refuse to mount until the journal is clean, and kubelet tries again.
Status attach_with_rights(Cluster& cluster, const pb::Attach& request, const Row& volume,
                          ClientId client) {
  if (!may_need_replay(request, volume)) {
    SP_CHECK(note_readers(cluster, volume, {}));
    return attach_to(cluster, request, client,
                     is_for_reading(request.capability()) || request.readonly());
  }
  SP_TRY(const Attachments rows, attachments_of(cluster, request.id()));
  std::set<ClientId> readers{client};
  bool reads_already = false;
  for (const AttachmentWithRights& row : rows) {
    if (readers.size() < noted_readers_max && is_noted_reader(volume, row.client))
      readers.insert(row.client);
    reads_already |= row.client == client && row.rights == "ro";
  }
  SP_CHECK(note_readers(cluster, volume, readers));
  if (!reads_already) {
    Status status = attach_to(cluster, request, client, false);
    if (status.ok() || status.error().code() != Code::refused) return status;
  }
  return attach_to(cluster, request, client, true);
}

struct Blankness {
  bool is_blank = false;
  void fields(api::Schema& v) { v("blank", is_blank); }
};

bool is_blank(Cluster& cluster, const Row& volume) {
  const auto counted =
      cluster.get<Blankness>("MultiCluster/SpVolumeBlank/" + api::path_part(volume.name));
  return counted.ok() && counted->is_blank;
}

Result<pb::Attached> attach_volume(Cluster& cluster, const pb::Attach& request) {
  SP_CHECK(check_provided(cluster, request.capability()));
  SP_CHECK(check_id(api::NameKind::volume, request.id()));
  SP_TRY(const ClientId client, client_of(request.node()));
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  SP_TRY(const Row before, cluster.volume(request.id()));
  restore_size(cluster, before);
  pb::Attached answer;
  Parameters& context = *answer.mutable_context();
  if (needs_share(request.capability())) {
    SP_TRY(context[context_key::share],
           cluster.shares->serve(before, request.capability().mount().fs_type()));
    return answer;
  }
  SP_CHECK(attach_with_rights(cluster, request, before, client));

  // From here on, nobody can revert or replace the volume.
  SP_TRY(const Row row, cluster.volume(request.id()));
  context[context_key::global_id] = row.global_id;
  if (is_copy(request))
    context[context_key::copied] = request.volume_context().at(context_key::copied);
  if (request.capability().has_mount() && is_blank(cluster, row))
    context[context_key::empty_bytes] = std::to_string(row.size_bytes);
  return answer;
}

Status reassign(Cluster& cluster, const api::ReassignItem& item,
                Cluster::Rules rules = Cluster::Rules::careful) {
  SP_CHECK(cluster.change(api::VolumesReassignWait{std::vector{item}, 0}, rules));
  return {};
}

// The reader with the writable device may have left before it replayed the journal. Then another
// reader needs such a device. A reader that has the device open has mounted it, so the journal is
// clean. Only under the drivers' rules can a worker decline a detach. Only the careful rules never
// fence an open device, and never add a second writer.
Status pass_on_replay(Cluster& cluster, const std::string& id) {
  SP_TRY(const Row volume, cluster.volume(id));
  if (!volume.tags.contains(tag::readers)) return {};
  SP_TRY(const Attachments rows, attachments_of(cluster, id));
  if (std::ranges::count(rows, "rw", &AttachmentWithRights::rights) > 0) return {};
  const std::string mode = "export";
  for (const AttachmentWithRights& row : rows) {
    if (!is_noted_reader(volume, row.client) || row.state == "detaching") continue;
    const Status left =
        reassign(cluster, {.volume = id, .detach = {row.client}}, Cluster::Rules::drivers);
    if (!left.ok() && left.error().reason() == Reason::in_use) return {};
    if (left.ok() && reassign(cluster, {.volume = id, .rw = {row.client}, .mc_mode = mode}).ok())
      return {};
    // Its sp-block may be down. This takes the detach back.
    SP_CHECK(reassign(cluster, {.volume = id, .ro = {row.client}, .mc_mode = mode}));
  }
  return {};
}

// Kubernetes asks for this when the worker has unmounted the volume, or has been given up. A dead
// worker would never confirm a detach, so the servers fence it.
Status fence(Cluster& cluster, const pb::Detach& request) {
  SP_CHECK(check_id(api::NameKind::volume, request.id()));
  api::ReassignItem item{
      .volume = request.id(), .detach_all = request.node().empty(), .force = true};
  if (!item.detach_all) {
    SP_TRY(const ClientId client, client_of(request.node()));
    item.detach = {client};
  }
  SP_TRY(const auto hold, cluster.busy.hold(request.id()));
  SP_CHECK(reassign(cluster, item));
  return pass_on_replay(cluster, request.id());
}

Result<pb::Empty> detach_volume(Cluster& cluster, const pb::Detach& request) {
  return done_or_missing(fence(cluster, request));
}

}  // namespace

void add_attachment_methods(Methods& methods, Cluster& cluster) {
  methods.add<method::ControllerPublishVolume>(cluster, attach_volume);
  methods.add<method::ControllerUnpublishVolume>(cluster, detach_volume);
}

}  // namespace sp::csi
