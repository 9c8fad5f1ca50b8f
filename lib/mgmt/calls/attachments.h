// Calls about attachments, and about the clients that have them. Rows of the table in calls.cc.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

// calls/clients.cc
void clients_config_dump(const ContextPtr& context);
void client_config_wait(const ContextPtr& context);
// calls/attachments.cc
void attachments_list(const ContextPtr& context);
void attachments_detailed(const ContextPtr& context);
void volumes_reassign(const ContextPtr& context);
void volumes_reassign_wait(const ContextPtr& context);

// requested, ready, detaching, or gone with its client.
std::string_view attachment_state(const map::Map& map, const map::Attachment& row);

}  // namespace sp::api
