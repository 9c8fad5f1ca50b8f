// Calls about NFS shares (sp-share(8)). Rows of the table in calls.cc.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

void shares_list(const ContextPtr& context);
void share_describe(const ContextPtr& context);
void share_create(const ContextPtr& context);
void share_update(const ContextPtr& context);
void share_move(const ContextPtr& context);
void share_delete(const ContextPtr& context);

}  // namespace sp::api
