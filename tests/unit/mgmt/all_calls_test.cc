// All 122 calls that clients of the control API know. Each answers in its shape, or names the
// reason why this system cannot; a change that is answered with success was proposed.
#include "api/fields.h"
#include "driver_bench.h"
#include "platform/base/client_id.h"
#include "schema.h"

using namespace sp;
using namespace sp::mgmt;
using namespace sp::mgmt::test;

namespace {

struct KnownCall {
  std::string_view method, path;
  std::string_view answer{};  // a shape, or the name of an error
  std::string_view json{};
};

constexpr KnownCall calls_of_this_site[] = {
    {"GET", "NetworkPeersList", "{0..65535:PeerDesc}"},
    {"GET", "TasksList", "[Task]"},
    {"GET", "ServicesList", "ClusterStatus"},
    {"GET", "ServersListBlocked", "ClusterStatus"},
    {"GET", "AllPeersActiveRequests", "AllPeersActiveRequests"},
    {"GET", "ServersList", "ClusterStatus"},
    {"GET", "ServerDisksList/1", "{0..4095:UpDiskSummary|DownDiskSummary}"},
    {"GET", "ServerDiskDescribe/1/100", "Disk"},
    {"GET", "ClientsConfigDump", "[ClientConfigStatus]"},
    {"GET", "ClientConfigWait/2", "[ClientConfigStatus]"},
    {"GET", "ClientActiveRequests/2", "ClientActiveRequests"},
    {"GET", "DisksList", "{0..4095:UpDiskSummary|DownDiskSummary}"},
    {"GET", "DiskDescribe/100", "Disk"},
    {"POST", "DiskEject/301", "ApiOk"},
    {"POST", "DiskForget/100", "ApiOk"},
    {"POST", "DiskIgnore/100", "ApiOk"},
    {"POST", "DiskSoftEject/100", "ApiOk"},
    {"POST", "DiskSoftEjectPause/100", "ApiOk"},
    {"POST", "DiskSoftEjectCancel/100", "ApiOk"},
    {"POST", "DiskSetDescription/100", "ApiOk", R"({"description":"top"})"},
    {"GET", "DiskActiveRequests/100", "DiskActiveRequests"},
    {"POST", "DiskScrubStart/100", "ApiOk"},
    {"POST", "DiskScrubPause/100", "ApiOk"},
    {"POST", "DiskScrubContinue/100", "ApiOk"},
    {"POST", "DiskRetrim/100", "notSupported"},
    {"GET", "VolumesList", "[VolumeSummary]"},
    {"GET", "VolumesGetStatus", "{snapshot:SnapshotStatus|VolumeStatus}"},
    {"GET", "VolumesGetStatusQuick", "{snapshot:SnapshotStatusQuick|VolumeStatusQuick}"},
    {"GET", "VolumesSpace", "[VolumeSpace]"},
    {"GET", "Volume/beta", "[VolumeSummary]"},
    {"GET", "VolumeDescribe/beta", "Volume"},
    {"GET", "VolumeGetInfo/beta", "VolumeInfo"},
    {"GET", "VolumeListSnapshots/beta", "[SnapshotSummary]"},
    {"POST", "VolumeCreate", "ApiOkVolumeCreate", R"({"template":"t3","size":512})"},
    {"POST", "VolumeUpdate/beta", "ApiOk", R"({"sizeAdd":512})"},
    {"POST", "VolumeFreeze/beta", "ApiOk"},
    {"POST", "VolumeRebase/beta", "ApiOk"},
    {"POST", "VolumeAbandonDisk/beta", "ApiOk", R"({"diskId":100})"},
    {"POST", "VolumeDelete/beta", "ApiOk"},
    {"POST", "VolumeAcquire/beta", "ApiOk"},
    {"POST", "VolumeRevert/beta", "ApiOk", R"({"toSnapshot":"shot"})"},
    {"GET", "SnapshotsList", "[SnapshotSummary]"},
    {"GET", "SnapshotsSpace", "[SnapshotSpace]"},
    {"GET", "Snapshot/shot", "[SnapshotSummary]"},
    {"GET", "SnapshotDescribe/shot", "Snapshot"},
    {"GET", "SnapshotGetInfo/shot", "SnapshotInfo"},
    {"POST", "VolumeSnapshot/beta", "ApiOkSnapshotCreate"},
    {"POST", "SnapshotUpdate/shot", "ApiOk", R"({"bw":1000})"},
    {"POST", "SnapshotRebase/shot", "operationRefused", R"({"parentName":"shot"})"},
    {"POST", "VolumeAbandonDisk/shot", "ApiOk", R"({"diskId":100})"},
    {"POST", "SnapshotDelete/shot", "ApiOk"},
    {"POST", "SnapshotDeleteById/ID", "ApiOk"},
    {"POST", "VolumesGroupSnapshot", "GroupSnapshotsResult", R"({"volumes":[{"volume":"beta"}]})"},
    {"GET", "AttachmentsList", "[AttachmentDesc]"},
    {"POST", "VolumesReassign", "ApiOk", R"([{"volume":"beta","rw":[1]}])"},
    {"POST", "VolumesReassignWait", "ApiOk",
     R"({"reassign":[{"volume":"beta","rw":[1]}],"attachTimeout":0})"},
    {"GET", "PlacementGroupsList", "{placement:PlacementGroup}"},
    {"GET", "PlacementGroupDescribe/ssd", "PlacementGroup"},
    {"POST", "PlacementGroupUpdate/ssd", "ApiOk", R"({"rmDisks":[301]})"},
    {"POST", "PlacementGroupDelete/spare", "ApiOk"},
    {"GET", "FaultSetsList", "{placement:FaultSet}"},
    {"GET", "VagList/1", "Vag"},
    {"POST", "VolumeUpdateVag/beta", "ApiOk", R"({"vagId":2})"},
    {"POST", "SnapshotUpdateVag/shot", "notSupported", R"({"vagId":2})"},
    {"POST", "VagUpdate", "notSupported", R"({"vagId":"1","targetsCount":8})"},
    {"GET", "VolumeTemplatesList", "[VolumeTemplateDesc]"},
    {"GET", "VolumeTemplatesStatus", "[VolumeTemplateStatusDesc]"},
    {"GET", "VolumeTemplateDescribe/t2", "VolumeTemplateDesc"},
    {"POST", "VolumeTemplateCreate", "ApiOk", R"({"name":"t","placeAll":"ssd"})"},
    {"POST", "VolumeTemplateUpdate/t2", "ApiOk", R"({"iops":5})"},
    {"POST", "VolumeTemplateDelete/t2", "ApiOk"},
    {"GET", "VolumeRelocatorStatus", "VolumeRelocatorStatus"},
    {"GET", "VolumeRelocatorDisksList", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeRelocatorVolumeDisks/beta", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeRelocatorSnapshotDisks/shot", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeBalancerStatus", "VolumeBalancerStatus"},
    {"POST", "VolumeBalancerStatus", "ApiOkSets", R"({"cmd":"stop"})"},
    {"GET", "VolumeBalancerVolumesStatus", "[VolumeBalancerVolumeStatus]"},
    {"GET", "VolumeBalancerDisksList", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeBalancerVolumeDisks/beta", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeBalancerSnapshotDisks/shot", "{0..4095:UpDiskTarget|DownDiskTarget}"},
    {"GET", "VolumeBalancerVolumeDiskSets/beta", "VolumeBalancerVolumeDiskSets"},
    {"GET", "VolumeBalancerSnapshotDiskSets/shot", "VolumeBalancerVolumeDiskSets"},
    {"GET", "iSCSIConfig", "iSCSIConfig"},
    {"POST", "iSCSIConfig", "ApiOk", R"({"commands":[{"createPortalGroup":{"name":"san"}}]})"},
    {"GET", "iSCSISessionsInfo", "iSCSISessionsInfo"},
    {"GET", "iSCSInterfacesInfo", "iSCSIControllersInfo"},
    {"GET", "MaintenanceList", "MaintenanceNodesList"},
    {"POST", "MaintenanceSet", "ApiOk", R"({"nodeId":3,"duration":60,"description":"fan"})"},
    {"POST", "MaintenanceComplete", "ApiOk", R"({"nodeId":3})"},
    {"GET", "KV", "KeyValueBucketsList"},
    {"GET", "KV/List/conf", "KeyValueBucket"},
    {"GET", "KV/Get/conf/a", "KeyValueBucket"},
    {"POST", "KV/Create/new", "ApiOk"},
    {"POST", "KV/Delete/conf", "ApiOk"},
    {"POST", "KV/Set/conf", "ApiOk", R"({"set":{"a":"2"}})"}};

// What they do is tested with other sites. Here there is none, and no request says anything.
constexpr KnownCall calls_of_other_sites[] = {{"POST", "VolumeBackup"},
                                              {"POST", "VolumesGroupBackup"},
                                              {"POST", "VolumeMoveToRemote/beta"},
                                              {"POST", "VolumeExport/beta"},
                                              {"POST", "VolumeFromRemote"},
                                              {"POST", "SnapshotFromRemote"},
                                              {"POST", "SnapshotMoveToRemote/shot"},
                                              {"POST", "SnapshotExport"},
                                              {"POST", "SnapshotUnexport"},
                                              {"GET", "ExportsList"},
                                              {"GET", "VolumeExportsList"},
                                              {"GET", "SnapshotsRemoteList"},
                                              {"GET", "VolumesRemoteList"},
                                              {"POST", "SnapshotsRemoteUnexport"},
                                              {"GET", "LocationsList"},
                                              {"POST", "LocationAdd"},
                                              {"POST", "LocationRemove"},
                                              {"POST", "LocationUpdate"},
                                              {"POST", "LocationRename"},
                                              {"GET", "ClustersList"},
                                              {"POST", "ClusterAdd"},
                                              {"POST", "ClusterRemove"},
                                              {"POST", "ClusterRename"},
                                              {"GET", "RemoteBridgesList"},
                                              {"POST", "RemoteBridgeAdd"},
                                              {"POST", "RemoteBridgeRemove"}};

static_assert(std::size(calls_of_this_site) + std::size(calls_of_other_sites) == 122);

// A write of client 2 to "alpha" waits at the server of disk 100 for disk 300.
void report_requests(Bench& bench) {
  const map::Map& map = bench.member.row;
  for (const auto& [id, service] : map.services) {
    auto& news =
        bench.member.report_list.emplace_back(member::ServiceReport{id}).report.news.requests;
    news.is_told = true;
    const bool is_client = id == service_of_client(2);
    if (!is_client && id != map.disks.at(100).server) continue;
    wire::OpenRequest& row = *news.add(is_client ? 3'000'000'000 : 2'000'000'000);
    row.kind = wire::RequestKind::write;
    row.client = 2, row.volume = bench.member.named("alpha"), row.offset = 8192, row.size = 4096;
    row.disk = is_client ? 0 : 100;
    row.peers.push_back(is_client ? 100 : 300);
  }
}

// What the agreed state demands before it accepts this call.
void prepare_for(std::string_view path, map::Map& map) {
  map.maintenance[3] = {3, "fan", 0, 1000};
  map.placement_groups["spare"].name = "spare";
  if (path.starts_with("DiskSoftEjectPause")) map.disk_care[100] = {100, map::Drain::on};
  if (path.starts_with("DiskForget") || path.starts_with("DiskIgnore") ||
      path.starts_with("VolumeAbandonDisk"))
    REQUIRE(apply_really(map, map::DiskFailed{.disk = 100, .start_id = 7, .why = "broken"}).ok());
}

// These succeed because what they ask for is so already.
bool needs_no_change(std::string_view path) {
  return path.starts_with("VolumeAcquire") || path == "VolumeBalancerStatus";
}

}  // namespace

TEST_CASE("every call that clients know acts, or says why not") {
  for (const char* prefix : {"", "MultiCluster/"}) {
    for (const KnownCall& call : calls_of_this_site) {
      DriverBench bench;
      if (call.path.find("ActiveRequests") != std::string_view::npos) report_requests(bench);
      const Value taken = bench.data("POST", "VolumeSnapshot/beta", R"({"name":"shot"})");
      prepare_for(call.path, bench.member.row);
      std::string path = prefix + std::string(call.path);
      if (path.ends_with("/ID"))
        path.replace(path.size() - 2, 2, taken["snapshotGlobalId"].text_or_empty());
      CAPTURE(path);
      const std::string method(call.method), json(call.json);
      const size_t before = bench.member.commands.size();
      const bool refused = call.answer == "notSupported" || call.answer == "operationRefused";
      if (refused)
        CHECK(bench.error(method, path, json) == call.answer);
      else
        CHECK(differs(bench.data(method, path, json), call.answer) == "");
      const bool changes = method == "POST" && !refused && !needs_no_change(call.path);
      CHECK((bench.member.commands.size() > before) == changes);
    }
  }
}

TEST_CASE(
    "a request that hangs is found at its client, its primary and the disk that it waits for") {
  DriverBench bench;
  report_requests(bench);
  const auto only = [&](const std::string& call) {
    const Value data = bench.data("GET", call);
    REQUIRE(data["requests"].elements().size() == 1);
    return Value(data["requests"].elements().front());
  };
  const Value of_client = only("ClientActiveRequests/2");
  CHECK(of_client["volume"].text_or_empty() == "alpha");
  CHECK(of_client["msecActive"].integer_or_zero() == 3000);
  CHECK(of_client["address"].integer_or_zero() == 8192);
  for (const std::string disk : {"100", "300"})
    CHECK(only("DiskActiveRequests/" + disk)["requestId"].text_or_empty() ==
          of_client["requestId"].text_or_empty());
  CHECK(bench.data("GET", "DiskActiveRequests/200")["requests"].elements().empty());
  const Value all = bench.data("GET", "AllPeersActiveRequests");
  CHECK(all["requests"].elements().back()["usecActive"].integer_or_zero() == 2'000'000);
  // An empty list would say that nothing waits.
  for (auto& report : bench.member.report_list) report.report.news.requests = {};
  CHECK(bench.error("GET", "ClientActiveRequests/2") == "operationRefused");
  bench.member.report_list.clear();
  CHECK(bench.error("GET", "DiskActiveRequests/100") == "tryAgain");
  CHECK(bench.error("GET", "ClientActiveRequests/9") == "objectDoesNotExist");
}

TEST_CASE("without other sites their calls list nothing, and do nothing") {
  for (const KnownCall& call : calls_of_other_sites) {
    DriverBench bench;
    const std::string path(call.path);
    CAPTURE(path);
    if (call.method == "GET") {
      const Value lists = bench.data("GET", path);
      REQUIRE(lists.members().size() == 1);
      CHECK(differs(lists.members()[0].second, "[null]") == "");
    } else {
      const std::string name = bench.error("POST", path, "{}");
      CHECK((name == "invalidParam" || name == "notSupported" || name == "objectDoesNotExist"));
    }
    CHECK(bench.member.commands.empty());
  }
}

TEST_CASE("the list of volumes and snapshots has the shape that drivers expect") {
  DriverBench bench;
  bench.data("POST", "VolumeSnapshot/beta");
  CHECK(differs(bench.data("GET", "VolumesAndSnapshotsList"), "VolumesAndSnapshots") == "");
}
