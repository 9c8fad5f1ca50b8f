#include "tools/compat/grammar.h"

#include <doctest/doctest.h>

#include <algorithm>

using namespace sp;

namespace {

// Arguments stand between blanks; '_' inside one is a blank.
std::vector<std::string> arguments_of(std::string_view line) {
  std::vector<std::string> arguments;
  while (!line.empty()) {
    const size_t end = std::min(line.find(' '), line.size());
    std::string& argument = arguments.emplace_back(line.substr(0, end));
    std::replace(argument.begin(), argument.end(), '_', ' ');
    line.remove_prefix(std::min(end + 1, line.size()));
  }
  return arguments;
}

std::string text_of(const compat::ApiCall& call) {
  std::string text = call.path + (call.json ? " " + *call.json : "");
  std::replace(text.begin(), text.end(), '"', '\'');
  return text;
}

// "PATH" of a GET, "PATH JSON" of a POST, " else " and a second call, or the error.
std::string calls_of(std::string_view line, const compat::Caller& caller = {"7"}) {
  const auto made = compat::translate(arguments_of(line), caller);
  if (!made.ok()) return "wrong: " + made.error().message();
  return text_of(made->call) + (made->if_absent ? " else " + text_of(*made->if_absent) : "");
}

std::string reassign(const std::string& item, int seconds = 60) {
  return "VolumesReassignWait {'attachTimeout':" + std::to_string(seconds) + ",'reassign':[" +
         item + "]}";
}

using Lines = std::vector<std::pair<std::string, std::string>>;

void check_lines(const Lines& lines, const compat::Caller& caller = {"7"}) {
  for (const auto& line : lines) {
    CAPTURE(line.first);
    CHECK(calls_of(line.first, caller) == line.second);
  }
}

}  // namespace

TEST_CASE("the lists that drivers and monitors read") {
  check_lines({{"volume list", "VolumesList"},
               {"volume status", "VolumesGetStatus"},
               {"volume quickStatus", "VolumesGetStatusQuick"},
               {"volume usedSpace", "VolumesSpace"},
               {"snapshot list", "SnapshotsList"},
               {"snapshot space", "SnapshotsSpace"},
               {"attach list", "AttachmentsList"},
               {"template list", "VolumeTemplatesList"},
               {"template status", "VolumeTemplatesStatus"},
               {"placementGroup list", "PlacementGroupsList"},
               {"disk list", "DisksList"},
               {"service list", "ServicesList"},
               {"volume v info", "VolumeGetInfo/v"},
               {"volume usedSpace info", "VolumeGetInfo/usedSpace"},
               {"snapshot v@1 info", "SnapshotGetInfo/v%401"}});
}

TEST_CASE("what OpenNebula's add-on says of volumes") {
  check_lines({
      {"volume v size 512M template t create",
       "VolumeCreate {'name':'v','size':536870912,'template':'t'}"},
      {"volume v size 1G create", "VolumeCreate {'name':'v','size':1073741824}"},
      {"volume v baseOn b template t create",
       "VolumeCreate {'baseOn':'b','name':'v','template':'t'}"},
      {"volume v parent s create", "VolumeCreate {'name':'v','parent':'s'}"},
      {"volume v size 2048M update", "VolumeUpdate/v {'size':2147483648}"},
      {"volume v size 1M shrinkOk update", "VolumeUpdate/v {'shrinkOk':true,'size':1048576}"},
      {"volume v rename w update", "VolumeUpdate/v {'rename':'w'}"},
      {"volume v rename w", "VolumeUpdate/v {'rename':'w'}"},
      {"volume v rename w template t tag del=y update",
       "VolumeUpdate/v {'rename':'w','tags':{'del':'y'},'template':'t'}"},
      {"volume v template t update", "VolumeUpdate/v {'template':'t'}"},
      {"volume v tag vc-policy=daily update", "VolumeUpdate/v {'tags':{'vc-policy':'daily'}}"},
      {"volume v update tag nloc=one tag virt=one",
       "VolumeUpdate/v {'tags':{'nloc':'one','virt':'one'}}"},
      {"volume v tag_nvm=5_tag_qc=_ update", "VolumeUpdate/v {'tags':{'nvm':'5','qc':''}}"},
      {"volume v template t size 1M",
       "VolumeUpdate/v {'size':1048576,'template':'t'} else "
       "VolumeCreate {'name':'v','size':1048576,'template':'t'}"},
      {"volume v snapshot s", "VolumeSnapshot/v {'name':'s'}"},
      {"volume v snapshot deleteAfter 48h", "VolumeSnapshot/v {'deleteAfter':172800}"},
      {"volume v freeze", "VolumeFreeze/v {}"},
      {"volume v delete v", "VolumeDelete/v {}"},
      {"volume v backup rome", "VolumeBackup {'location':'rome','volume':'v'}"},
      {"volume v backup rome tag del=y",
       "VolumeBackup {'location':'rome','tags':{'del':'y'},'volume':'v'}"},
  });
}

TEST_CASE("what it says of snapshots, attachments and templates") {
  check_lines({
      {"snapshot s delete s", "SnapshotDelete/s {}"},
      {"snapshot s tag_nvm=5_tag_virt=one_", "SnapshotUpdate/s {'tags':{'nvm':'5','virt':'one'}}"},
      {"attach volume v mode rw client_3 timeout 20", reassign("{'rw':[3],'volume':'v'}", 20)},
      {"attach snapshot s mode ro here timeout 20", reassign("{'ro':[7],'snapshot':'s'}", 20)},
      {"attach volume v here", reassign("{'rw':[7],'volume':'v'}")},
      {"detach volume v here", reassign("{'detach':[7],'volume':'v'}")},
      {"detach volume v all force yes", reassign("{'detach':'all','force':true,'volume':'v'}")},
      {"detach snapshot s client 2", reassign("{'detach':[2],'snapshot':'s'}")},
      {"detach volume v client 2 force yes", reassign("{'detach':[2],'force':true,'volume':'v'}")},
      {"template t replication 3 placeAll a placeTail b iops - bw 100M propagate yes",
       "VolumeTemplateUpdate/t {'bw':104857600,'iops':'-','placeAll':'a','placeTail':'b',"
       "'propagate':true,'replication':3} else VolumeTemplateCreate {'bw':104857600,'iops':'-',"
       "'name':'t','placeAll':'a','placeTail':'b','replication':3}"},
      {"template t placeHead h iops 500", "VolumeTemplateUpdate/t {'iops':500,'placeHead':'h'}"},
      {"template t propagate yes", "VolumeTemplateUpdate/t {'propagate':true}"},
      {"template t propagate", "VolumeTemplateUpdate/t {'propagate':true}"},
  });
}

TEST_CASE("what CloudStack's agents say") {
  const std::string across = "MultiCluster/";
  check_lines({{"attach volume ~a.b.c here onRemoteAttached export",
                across + reassign("{'onRemoteAttached':'export','rw':[7],'volume':'~a.b.c'}")},
               {"attach snapshot ~a.b.c here onRemoteAttached export",
                across + reassign("{'ro':[7],'snapshot':'~a.b.c'}")},
               {"detach volume ~a.b.c here", across + reassign("{'detach':[7],'volume':'~a.b.c'}")},
               {"volume ~a.b.c update size 4096 shrinkOk",
                across + "VolumeUpdate/~a.b.c {'shrinkOk':true,'size':4096}"},
               {"snapshot ~a.b.c delete ~a.b.c", across + "SnapshotDelete/~a.b.c {}"}},
              {"7", true});
}

TEST_CASE("what people say") {
  check_lines({
      {"volume v size +1G", "VolumeUpdate/v {'sizeAdd':1073741824}"},
      {"volume v parent s", "VolumeCreate {'name':'v','parent':'s'}"},
      {"volume ~a.b.c size 1000", "VolumeUpdate/~a.b.c {'size':1024}"},
      {"volume v iops 1.5 limitType perGiB", "VolumeUpdate/v {'iops':1.5,'limitType':'perGiB'}"},
      {"volume v bound snapshot", "VolumeSnapshot/v {'bind':true}"},
      {"volume v rebase", "VolumeRebase/v {}"},
      {"volume v revertToSnapshot s", "VolumeRevert/v {'toSnapshot':'s'}"},
      {"attach volume v client 1 client 2 noWait", reassign("{'rw':[1,2],'volume':'v'}", 0)},
      {"detach volume v here force no", reassign("{'detach':[7],'force':false,'volume':'v'}")},
      {"placementGroup g addDisk 1 addDisk 2 rmDisk 3",
       "PlacementGroupUpdate/g {'addDisks':[1,2],'rmDisks':[3]}"},
  });
}

TEST_CASE("a name or a value stays one, whatever is in it") {
  check_lines({{"volume v_delete_v info", "VolumeGetInfo/v%20delete%20v"},
               {"volume ../x?y info", "VolumeGetInfo/..%2Fx%3Fy"},
               {"volume v tag a=b_delete_v", "VolumeUpdate/v {'tags':{'a':'b delete v'}}"},
               {"volume v rename \",\"size", R"(VolumeUpdate/v {'rename':'\',\'size'})"},
               {"volume v snapshot delete", "VolumeSnapshot/v {'name':'delete'}"}});
}

TEST_CASE("the lines of iSCSI are lists of commands") {
  const auto list = [](const std::string& all) { return "iSCSIConfig {'commands':[" + all + "]}"; };
  check_lines(
      {{"iscsi initiator list exports", "iSCSIConfig"},
       {"iscsi sessions list", "iSCSISessionsInfo"},
       {"iscsi config setBaseName iqn.x", list("{'setBaseName':{'name':'iqn.x'}}")},
       {"iscsi config portalGroup g create addNet 10.0.0.9/24",
        list("{'createPortalGroup':{'name':'g'}},"
             "{'portalGroupAddNetwork':{'net':'10.0.0.9/24','portalGroup':'g'}}")},
       {"iscsi config portal create address 10.0.0.1:99 portalGroup g controller 65",
        list("{'createPortal':{'controller':65,'ip':'10.0.0.1','port':99,'portalGroup':'g'}}")},
       {"iscsi config initiator iqn.x:a delete", list("{'deleteInitiator':{'name':'iqn.x:a'}}")},
       {"iscsi config target create v", list("{'createTarget':{'volumeName':'v'}}")},
       {"iscsi config unexport volume v initiator i portalGroup g",
        list("{'exportDelete':{'initiator':'i','portalGroup':'g','volumeName':'v'}}")}});
}

TEST_CASE("a wrong line makes no call, and says what is wrong") {
  const Lines lines = {{"", "begin with one of"},
                       {"volumes list", "begin with one of"},
                       {"disk 101 forget", "disk has only list"},
                       {"volume", "missing after volume"},
                       {"volume v", "say what to do"},
                       {"volume v delete", "repeat 'v'"},
                       {"volume v delete w", "repeat 'v'"},
                       {"volume v create delete v", "exclude each other"},
                       {"volume v size", "missing after size"},
                       {"volume v size big", "size: "},
                       {"volume v size 1G size 2G", "given twice"},
                       {"volume v sise 1G", "'sise' is neither"},
                       {"volume v info size 1G", "size does not go with info"},
                       {"volume v tag a", "NAME=VALUE"},
                       {"volume v iops 1.5,1", "iops: "},
                       {"iscsi", "iscsi takes config"},
                       {"iscsi config export volume v", "each of volume"},
                       {"iscsi config target delete v w", "one name"},
                       {"iscsi config initiator i chap u s", "--secret-file"},
                       {"attach v here", "volume NAME or snapshot NAME"},
                       {"attach volume v", "say where"},
                       {"attach volume v all", "'all' is none of"},
                       {"attach volume v here mode detach", "rw or ro"},
                       {"detach volume v all client 1", "say where"}};
  for (const auto& line : lines) {
    const std::string said = calls_of(line.first);
    CAPTURE(said);
    CHECK((said.starts_with("wrong: ") && said.find(line.second) != std::string::npos));
  }
  CHECK(calls_of("attach volume v here", {}).find("no SP_OURID") != std::string::npos);
}

TEST_CASE("storpool_req puts its words into the path, and its JSON where the method has it") {
  CHECK(text_of(*compat::plain_call({"SnapshotsList"}, "", false, false)) == "SnapshotsList");
  CHECK(text_of(*compat::plain_call({"VolumeUpdate", "#v"}, "{}", true, true)) ==
        "MultiCluster/VolumeUpdate/%23v {}");
  CHECK(text_of(*compat::plain_call({"KV/List", "a/b"}, "{}", false, false)) ==
        "KV/List/a%2Fb?json=%7B%7D");
  CHECK_FALSE(compat::plain_call({"VolumeCreate"}, "{", true, false).ok());
  CHECK_FALSE(compat::plain_call({}, "", false, false).ok());
}
