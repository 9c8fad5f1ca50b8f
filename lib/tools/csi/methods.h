// Methods: the calls that a process answers, as functions from bytes to bytes. They know nothing of
// gRPC. Thread rule: fill the table first; then each call runs on a thread of its own, and may
// block.
#pragma once
#include <functional>
#include <map>
#include <string>

#include "csi.pb.h"
#include "platform/base/result.h"

namespace sp::csi {

namespace method {
#define SP_METHOD(service, name, request, answer)         \
  struct name {                                           \
    static constexpr char path[] = "/" service "/" #name; \
    using Request = pb::request;                          \
    using Answer = pb::answer;                            \
  };
#include "tools/csi/methods.def"
#undef SP_METHOD
}  // namespace method

struct Methods {
  using Handler = std::function<Result<std::string>(const std::string& request)>;
  std::map<std::string, Handler> by_path;

  // The call runs `function(context, request)`. `context` must outlive this table.
  template <class Method, class Context, class Function>
  void add(Context& context, Function function) {
    by_path[Method::path] = [&context, function](const std::string& bytes) -> Result<std::string> {
      typename Method::Request request;
      if (!request.ParseFromString(bytes)) return Error(Code::invalid, "the request is malformed");
      SP_TRY(const typename Method::Answer answer, function(context, request));
      return answer.SerializeAsString();
    };
  }
  template <class Method>
  void add_constant(const typename Method::Answer& answer) {
    add_bytes(Method::path, answer.SerializeAsString());
  }

 private:
  void add_bytes(const char* path, std::string answer);
};

pb::Features features_of(std::initializer_list<int> numbers);
void add_identity_methods(Methods& methods);

}  // namespace sp::csi
