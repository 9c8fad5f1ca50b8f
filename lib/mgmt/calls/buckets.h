// Calls of the key-value store. Rows of the table in calls.cc.
#pragma once
#include "mgmt/calls.h"

namespace sp::api {

void buckets_list(const ContextPtr& context);
void bucket_list(const ContextPtr& context);
void bucket_get(const ContextPtr& context);
void bucket_create(const ContextPtr& context);
void bucket_delete(const ContextPtr& context);
void bucket_set(const ContextPtr& context);

}  // namespace sp::api
