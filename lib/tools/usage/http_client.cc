#include "tools/usage/http_client.h"

#include <httplib.h>

namespace sp::usage {

namespace {

constexpr size_t page_bytes_max = 64 << 20;

httplib::Client client_for(const io::Address& server, std::chrono::milliseconds patience,
                           const std::string& authorization) {
  httplib::Client client(server.host, server.port);
  client.set_connection_timeout(patience);
  client.set_read_timeout(patience);
  client.set_write_timeout(patience);
  if (!authorization.empty()) client.set_default_headers({{"Authorization", authorization}});
  return client;
}

std::string failure_text(httplib::Error error) {
  if (error == httplib::Error::Connection) return "connection refused, or host unreachable";
  if (error == httplib::Error::Canceled)
    return "more than " + std::to_string(page_bytes_max) + " bytes";
  return "no answer (" + httplib::to_string(error) + ")";
}

}  // namespace

Result<std::string> http_get(const io::Address& server, const std::string& path,
                             std::chrono::milliseconds patience, const std::string& authorization) {
  if (server.host.starts_with('/')) return Error(Code::invalid, server.host + " is not IP:PORT");
  std::string body;
  const auto receive = [&body](const char* data, size_t size) {
    return body.append(data, size).size() <= page_bytes_max;
  };
  const auto answer = client_for(server, patience, authorization).Get(path, receive);
  if (!answer) return Error(Code::unreachable, failure_text(answer.error())).with(server.text());
  if (answer->status == 200) return body;
  const std::string line =
      answer->version + " " + std::to_string(answer->status) + " " + answer->reason;
  return Error(Code::failed, server.text() + " answers '" + line.substr(0, 60) + "'");
}

Result<std::string> post_form(const io::Address& server, const std::string& path, const Form& form,
                              std::chrono::milliseconds patience,
                              const std::string& authorization) {
  httplib::Client client = client_for(server, patience, authorization);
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
