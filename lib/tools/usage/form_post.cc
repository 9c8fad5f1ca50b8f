#include "tools/usage/form_post.h"

#include <httplib.h>

namespace sp::usage {

Result<std::string> post_form(const io::Address& server, const std::string& path, const Form& form,
                              std::chrono::milliseconds patience,
                              const std::string& authorization) {
  httplib::Client client(server.host, server.port);
  client.set_connection_timeout(patience);
  client.set_read_timeout(patience);
  client.set_write_timeout(patience);
  if (!authorization.empty()) client.set_default_headers({{"Authorization", authorization}});
  auto answer = client.Post(path, httplib::Params(form.begin(), form.end()));
  if (!answer)
    return Error(Code::unreachable, "no answer (" + httplib::to_string(answer.error()) + ")");
  if (answer->status == 401)
    return Error(Code::not_authorised,
                 "they need the password of series.password: see sp-watch(8)");
  if (answer->status != 200)
    return Error(Code::failed,
                 "status " + std::to_string(answer->status) + ": " + answer->body.substr(0, 400));
  return std::move(answer->body);
}

}  // namespace sp::usage
