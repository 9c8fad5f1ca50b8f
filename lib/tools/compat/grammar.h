// The grammar of storpool(8): a command line as calls of the control API. An object, its name,
// then a verb and pairs of key and value in any order. Pure; plain values.
#pragma once
#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "platform/base/result.h"

namespace sp::compat {

struct ApiCall {
  std::string path;                 // behind /ctrl/1.0/
  std::optional<std::string> json;  // of a POST
};

struct Translation {
  ApiCall call;
  std::optional<ApiCall> if_absent;  // made instead when `call` answers objectDoesNotExist
  std::chrono::seconds waits{0};     // what the service may take on purpose
  const char* columns = nullptr;     // for people, as in cli/columns.h; without them OK, or JSON
  bool upright = false;              // one object
};

struct Caller {
  std::string own_id;          // SP_OURID, the client that `here` means; empty: it is not set
  bool multi_cluster = false;  // -M
};

// An argument that stands where a verb or key is due may hold several words: drivers pass
// "tag a=b tag c=d " as one. A name or a value is never split. Code::invalid says what would fit.
Result<Translation> translate(const std::vector<std::string>& arguments, const Caller& caller);

// The call of storpool_req(8): `words` are its name and arguments.
Result<ApiCall> plain_call(const std::vector<std::string>& words, const std::string& json,
                           bool post, bool multi_cluster);

}  // namespace sp::compat
