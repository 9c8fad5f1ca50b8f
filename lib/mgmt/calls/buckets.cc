// Calls of the key-value store.
#include "api/calls/buckets.h"

#include <fmt/format.h>

#include "mgmt/planning/settings.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

namespace {

constexpr size_t key_bytes_max = 1023;

Result<const map::KeyValueBucket*> find_bucket(const map::Map& map, const std::string& name) {
  const auto at = map.buckets.find(name);
  if (at != map.buckets.end()) return &at->second;
  return Error(Code::not_found, fmt::format("bucket '{}' does not exist", name.substr(0, 200)));
}

Reply buckets_list(Context& context) {
  Json json;
  json.begin_object().key("buckets").begin_object();
  for (const auto& [name, bucket] : context.map().buckets) json.put_number(name, bucket.version);
  return json.end_object().end_object().take();
}

Reply bucket_list(Context& context, BucketList request) {
  SP_TRY(const auto* bucket, find_bucket(context.map(), request.bucket));
  return encode(Bucket{bucket->name, bucket->version, bucket->pairs});
}

Reply bucket_get(Context& context) {
  SP_TRY(const auto* bucket, find_bucket(context.map(), context.argument(0)));
  const std::string& key = context.argument(1);
  const auto pair = bucket->pairs.find(key);
  if (pair != bucket->pairs.end()) return encode(Bucket{bucket->name, bucket->version, {*pair}});
  return Error(Code::not_found,
               fmt::format("bucket '{}' has no key '{}'", bucket->name, key.substr(0, 200)));
}

Reply bucket_create(Context& context, BucketCreate request) {
  if (const std::string why = check_name(NameKind::bucket, request.bucket); !why.empty())
    return Error(Code::invalid, why);
  return context.commit(map::CreateBucket{request.bucket});
}

Reply existing_bucket(Context& context, BucketCreate request) {
  return context.map().buckets.contains(request.bucket) ? context.ok() : nothing_exists;
}

Reply bucket_delete(Context& context, BucketDelete request) {
  SP_CHECK(find_bucket(context.map(), request.bucket));
  return context.commit(map::DeleteBucket{request.bucket});
}

Reply create_with_pairs(Context& context, map::SetBucket set) {
  SP_AWAIT_CHECK(context.put_pairs(set.name, set.set));
  co_return context.ok();
}

Reply bucket_set(Context& context, BucketSet request, Fields& faults) {
  const auto bucket = find_bucket(context.map(), request.bucket);
  // So that one command changes a setting.
  if (request.bucket != settings_bucket || request.run_if_version_is) SP_CHECK(bucket);
  map::SetBucket set{request.bucket, request.run_if_version_is, {}};
  const Value& pairs = request.set.received;
  if (!pairs.is_null() && pairs.object() == nullptr) faults.wrong("set", "an object of texts");
  size_t bytes = 0;
  for (const auto& [key, value] : pairs.members()) {
    const std::string* text = value.text();
    if (key.empty() || key.size() > key_bytes_max)
      faults.fault(fmt::format("a key must have 1 to {} bytes", key_bytes_max));
    else if (text == nullptr)
      faults.fault(fmt::format("set.{} must be a text", key.substr(0, 64)));
    else
      set.set.emplace(key, *text), bytes += key.size() + text->size() + 16;
  }
  if (request.bucket == settings_bucket)
    for (const auto& [key, value] : set.set) SP_CHECK(check_setting(context.map(), key, value));
  // One change is one entry of the log.
  if (bytes + 1024 > limits::raft_command_bytes_max)
    faults.fault(fmt::format("set: {} bytes in one request, at most {}", bytes,
                             limits::raft_command_bytes_max - 1024));
  SP_CHECK(faults.finish());
  if (!bucket.ok()) return create_with_pairs(context, set);
  if (!context.careful()) context.name_stale(names::other_version);
  return context.commit(set);
}

}  // namespace

CallRows bucket_calls() {
  return {
      {{"GET", "KV", "List the buckets and their versions.", needs(Role::viewer)}, buckets_list},
      bucket_list,
      {{"GET", "KV/Get/{bucket}/{key...}", "Return one key and its value.", needs(Role::viewer)},
       bucket_get},
      Call(bucket_create).or_existing(existing_bucket),
      bucket_delete,
      bucket_set};
}

}  // namespace sp::mgmt
