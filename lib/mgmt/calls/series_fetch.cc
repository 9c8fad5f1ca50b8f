#include "mgmt/calls/series_fetch.h"

#include <fmt/format.h>

#include <array>

namespace sp::mgmt {

namespace {

struct SeriesConnection {
  std::unique_ptr<io::Net::Attempt> attempt;
  std::unique_ptr<io::Socket> socket;
};

// The callbacks own the memory that the kernel uses, because the task may be cancelled.
Task<Result<std::string>> send_and_read_all(io::Net& net, SeriesConnection& connection,
                                            io::Address address, std::string request) {
  SP_AWAIT(connection.socket,
           Task<Result<std::unique_ptr<io::Socket>>>::from_callback([&](auto done) {
             connection.attempt = net.connect(address, series_patience, done);
           }));
  SP_AWAIT_CHECK(Task<Status>::from_callback([&](auto done) {
    auto text = std::make_shared<std::string>(std::move(request));
    const Bytes parts[] = {std::as_bytes(std::span(*text))};
    connection.socket->send(parts, [done, text](Status sent) { done(std::move(sent)); });
  }));
  auto piece = std::make_shared<std::array<char, 64u << 10>>();
  const auto receive = [&](Resolver<Result<size_t>> done) {
    connection.socket->receive(std::as_writable_bytes(std::span(*piece)),
                               [done, piece](Result<size_t> got) { done(std::move(got)); });
  };
  std::string answer;
  while (answer.size() <= series_bytes_max) {
    SP_AWAIT(const size_t size, Task<Result<size_t>>::from_callback(receive));
    if (size == 0) co_return answer;
    answer.append(piece->data(), size);
  }
  co_return Error(Code::invalid, "too long an answer");
}

}  // namespace

Task<Result<std::string>> fetch_series(Core& core, io::Address address, std::string target) {
  std::string head = fmt::format("GET {} HTTP/1.0\r\nHost: {}\r\n", target, address.text());
  const auto& authorization = core.options.series.authorization;
  if (const std::string value = authorization ? authorization() : ""; !value.empty())
    head += fmt::format("Authorization: {}\r\n", value);
  SeriesConnection connection;
  auto deadline = core.delay(series_patience);
  auto exchange = send_and_read_all(core.host.net, connection, address, head + "\r\n");
  SP_AWAIT_DONE(io::first_of(deadline, exchange));
  if (!exchange.is_done())
    co_return Error(Code::timed_out, fmt::format("no answer within {} s", series_patience.count()));
  // The socket must not be destroyed inside one of its completions.
  SP_AWAIT_DONE(io::next_turn(core.host.reactor));
  SP_CO_TRY(const std::string answer, exchange.take());
  const size_t head_end = answer.find("\r\n\r\n");
  if (!answer.starts_with("HTTP/1.") || head_end == std::string::npos)
    co_return Error(Code::invalid, "the answer is not HTTP");
  if (answer.compare(8, 4, " 401") == 0)
    co_return Error(Code::refused, "they need the password of series.password: see sp-watch(8)");
  co_return answer.substr(head_end + 4);
}

}  // namespace sp::mgmt
