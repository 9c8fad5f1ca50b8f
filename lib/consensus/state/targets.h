// Exports, shares and portals (map/target.h) while a command is applied.
#pragma once
#include "cluster/map/command.h"
#include "consensus/state/draft.h"
#include "platform/base/result.h"

namespace sp::state {

// What has no owner or holder that is up gets one (map/target_rules.h).
void place_targets(Draft& draft);
// The portals that the service is home to are its own again; of one group, or of all.
void return_portals(Draft& draft, ClientId client, const std::string& group = "");
// Code::refused, with the way out, for a volume that is exported or shared.
Status check_not_exported(const Draft& draft, const std::string& who, VolumeId volume);
// Its export or share, if it has one, with reservations and the attachments of target services.
// An export that has stayed behind a move loses only the mark here.
void drop_export(Draft& draft, VolumeId volume);
// No portal, share or node has this IP.
Status check_ip_is_free(const Draft& draft, const std::string& who, const std::string& ip);
// "IP/PREFIX IP/PREFIX" with these added and removed, each in its one form.
Result<std::string> changed_networks(const std::string& who, const std::string& networks,
                                     const std::vector<std::string>& add,
                                     const std::vector<std::string>& remove);
Error no_target_group(const std::string& name);
Error no_target_host(const std::string& name);

// apply_attachments.cc
std::vector<map::Attachment> attachments_of(const Draft& draft, VolumeId volume);
Result<uint16_t> free_position(const Draft& draft, ClientId client);

}  // namespace sp::state
