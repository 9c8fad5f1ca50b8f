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

// Gives one answer to the caller, and blocks while the caller does not read. Code::closed if the
// caller has gone.
template <class Answer>
using Sender = std::function<Status(const Answer&)>;

struct Methods {
  using Handler = std::function<Status(const std::string& request, const Sender<std::string>&)>;
  std::map<std::string, Handler> by_path;

  // The call runs `function(context, request, sender)`. `context` must outlive this table.
  template <class Method, class Context, class Function>
  void add_stream(Context& context, Function function) {
    by_path[Method::path] = [&context, function](const std::string& bytes,
                                                 const Sender<std::string>& send) -> Status {
      using Answer = typename Method::Answer;
      typename Method::Request request;
      if (!request.ParseFromString(bytes)) return Error(Code::invalid, "the request is malformed");
      const Sender<Answer> sender = [&send](const Answer& answer) {
        return send(answer.SerializeAsString());
      };
      return function(context, request, sender);
    };
  }
  // The same for `function(context, request)`, which returns the only answer.
  template <class Method, class Context, class Function>
  void add(Context& context, Function function) {
    using Request = typename Method::Request;
    using Answer = typename Method::Answer;
    add_stream<Method>(
        context,
        [function](Context& own, const Request& request, const Sender<Answer>& send) -> Status {
          SP_TRY(const Answer answer, function(own, request));
          return send(answer);
        });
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
