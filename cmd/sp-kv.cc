// sp-kv: the cluster's key-value store, for small settings of scripts and tools.
//   sp-kv list [BUCKET] | get BUCKET KEY | set BUCKET KEY VALUE | unset BUCKET KEY | create BUCKET
//   | delete BUCKET BUCKET
// Exit codes: sp(7); 4 also when --if-version does not match.
#include <fmt/format.h>

#include <cstdio>

#include "api/calls/buckets.h"
#include "api/utf8.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/remote.h"

using namespace sp;

namespace {

struct Values {
  std::string bucket, key, value;
  std::optional<uint64_t> if_version;
  cli::Confirmation confirmation;

  std::string call(const char* name_of_call) const {
    return std::string(name_of_call) + "/" + api::path_part(bucket);
  }
};

int list_buckets(cli::Remote& remote) {
  const auto data = remote.get("KV");
  return data.ok() ? remote.print_pairs((*data)["buckets"], "name", "version")
                   : remote.failed(data.error());
}

int list_pairs(cli::Remote& remote, const Values& v) {
  const auto data = remote.get(v.call("KV/List"));
  return data.ok() ? remote.print_pairs((*data)["pairs"], "key", "value")
                   : remote.failed(data.error());
}

int get(cli::Remote& remote, const Values& v) {
  const auto data = remote.get(v.call("KV/Get") + "/" + api::path_part(v.key));
  if (!data.ok()) return remote.failed(data.error());
  if (remote.output.format == cli::Format::json) return remote.print(*data, "");
  std::fputs(((*data)["pairs"][v.key].text_or_empty() + "\n").c_str(), stdout);
  return cli::exit_done;
}

int set(cli::Remote& remote, const Values& v) {
  const std::map<std::string, std::string> pairs{{v.key, v.value}};
  return remote.change(api::BucketSet{v.bucket, pairs, v.if_version},
                       fmt::format("{} {}", v.key, v.value.empty() ? "unset" : "set"));
}

}  // namespace

int main(int argc, char** argv) {
  Values v;
  cli::Options options("sp-kv", "Read and change the key-value store of the cluster.");
  cli::Remote remote(options);
  const auto verb = [&](const char* name, const char* help) -> cli::Options& {
    return options.verb(name, help).argument("BUCKET", v.bucket, "Name of the bucket.");
  };
  auto& listing = options.verb("list", "List all buckets, or all keys and values of one bucket.")
                      .optional_argument("BUCKET", v.bucket, "Name of the bucket.");
  listing.run([&] { return v.bucket.empty() ? list_buckets(remote) : list_pairs(remote, v); });
  verb("get", "Print the value of a key.").argument("KEY", v.key, "Name of the key.").run([&] {
    return get(remote, v);
  });
  auto& setting = verb("set", "Set the value of a key.")
                      .argument("KEY", v.key, "Name of the key.")
                      .argument("VALUE", v.value, "New value.");
  setting.number("--if-version", 0, INT64_MAX, v.if_version,
                 "Make the change only if the bucket still has this version.");
  setting.check([&v]() -> Status {
    if (api::is_utf8(v.key) && api::is_utf8(v.value)) return {};
    return Error(Code::invalid, "KEY and VALUE must be UTF-8; convert them with iconv or base64");
  });
  remote.changing(setting).run([&] { return set(remote, v); });
  auto& unsetting = verb("unset", "Remove a key.").argument("KEY", v.key, "Name of the key.");
  unsetting.number("--if-version", 0, INT64_MAX, v.if_version,
                   "Make the change only if the bucket still has this version.");
  remote.changing(unsetting).run([&] { return set(remote, v); });
  remote.creating(verb("create", "Create an empty bucket.")).run([&] {
    return remote.change(api::BucketCreate{v.bucket}, fmt::format("bucket {} created", v.bucket));
  });
  auto& deleting = verb("delete", "Delete a bucket with all its keys.");
  v.confirmation.add(deleting, remote, v.bucket);
  deleting.run([&] {
    return remote.change(api::BucketDelete{v.bucket}, fmt::format("bucket {} deleted", v.bucket));
  });
  return options.execute(argc, argv);
}
