#include "mgmt/planning/cures.h"

#include <fmt/format.h>

#include "api/calls/disks.h"
#include "api/calls/nodes.h"
#include "api/calls/templates.h"

namespace sp::mgmt::cures {

namespace {

using Kind = api::Cure::Kind;

template <class Request>
api::Cure cure_by(Kind kind, std::string command, Request request) {
  api::EncodedCall call = api::encode_call(std::move(request));
  return {kind, std::move(command), std::move(call.path),
          call.json.empty() ? "{}" : std::move(call.json)};
}

}  // namespace

api::Cure retest(DiskId disk) {
  return {Kind::repair, fmt::format("sp-disk retest {}", disk),
          fmt::format("SpDiskRetest/{}", disk)};
}

api::Cure use_journal(DiskId disk, const std::string& path) {
  return cure_by(Kind::repair, fmt::format("sp-disk journal {} {}", disk, path),
                 api::SpDiskJournal{std::to_string(disk), path});
}

api::Cure let_vote(NodeId node) {
  return cure_by(Kind::choice, fmt::format("sp-node voting {} yes", node),
                 api::SpNodeSetVoting{std::to_string(node), true});
}

api::Cure take_vote(NodeId node) {
  return cure_by(Kind::choice, fmt::format("sp-node voting {} no", node),
                 api::SpNodeSetVoting{std::to_string(node), false});
}

api::Cure keep_copies(const std::string& template_name, uint64_t copies) {
  api::VolumeTemplateUpdate update{template_name};
  update.settings.copies = copies;
  return cure_by(Kind::choice,
                 fmt::format("sp-template update {} --copies {}", template_name, copies),
                 std::move(update));
}

api::Cure accept_outdated() { return {Kind::loss, "sp-disk accept-outdated", "SpOutdatedAccept"}; }

// The command also forgets the disk.
api::Cure accept_loss(DiskId disk) {
  return cure_by(Kind::loss, fmt::format("sp-disk forget {0} {0} --accept-loss", disk),
                 api::DiskIgnore{std::to_string(disk)});
}

std::string preview_of(const api::Cure& loss) {
  const size_t disk = loss.path.find('/');
  return disk == std::string::npos ? "SpOutdatedRanges" : "DiskLosses" + loss.path.substr(disk);
}

api::Cure allow_reads(DiskId disk) {
  return {Kind::choice, fmt::format("sp-disk allow-reads {}", disk),
          fmt::format("SpDiskAllowReads/{}", disk)};
}

api::Cure forget(DiskId disk) {
  return cure_by(Kind::choice, fmt::format("sp-disk forget {0} {0}", disk),
                 api::DiskForget{std::to_string(disk)});
}

api::Cure cancel_drain(DiskId disk) {
  return cure_by(Kind::choice, fmt::format("sp-disk drain {} --cancel", disk),
                 api::DiskSoftEjectCancel{std::to_string(disk)});
}

api::Cure end_network_drain(uint32_t network) {
  return cure_by(Kind::choice, fmt::format("sp-node drain-network {} --end", network),
                 api::SpNetworkDrain{network, true});
}

api::Cure need_copies(const std::string& template_name, uint64_t min_copies) {
  api::VolumeTemplateUpdate update{template_name};
  update.settings.min_copies = min_copies;
  return cure_by(Kind::choice,
                 fmt::format("sp-template update {} --min-copies {}", template_name, min_copies),
                 std::move(update));
}

}  // namespace sp::mgmt::cures
