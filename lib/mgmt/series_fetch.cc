#include "mgmt/series_fetch.h"

#include <fmt/format.h>

#include <array>

namespace sp::api {

namespace {

class SeriesFetch {
 public:
  SeriesFetch(Core& core, uint64_t number, std::function<void(Result<std::string>)> done)
      : core_(core), number_(number), done_(std::move(done)), deadline_(core.host.reactor) {}

  void start(const io::Address& address, const std::string& target) {
    lent_->request = fmt::format("GET {} HTTP/1.0\r\nHost: {}\r\n", target, address.text());
    const auto& authorization = core_.options.series.authorization;
    if (const std::string value = authorization ? authorization() : ""; !value.empty())
      lent_->request += fmt::format("Authorization: {}\r\n", value);
    lent_->request += "\r\n";
    deadline_.arm(series_patience, [this] {
      end(Error(Code::timed_out, fmt::format("no answer within {} s", series_patience.count())));
    });
    attempt_ = core_.host.net.connect(address, series_patience, [this](auto socket) {
      if (!socket.ok()) return end(std::move(socket).error());
      socket_ = std::move(socket).value();
      const Bytes parts[] = {std::as_bytes(std::span(lent_->request))};
      socket_->send(parts, [this, lent = lent_](Status sent) {
        sent.ok() ? receive() : end(std::move(sent).error());
      });
    });
  }

 private:
  struct Lent {  // to the kernel
    std::string request;
    std::array<char, 64u << 10> piece;
  };

  void receive() {
    const MutableBytes into = std::as_writable_bytes(std::span(lent_->piece));
    socket_->receive(into, [this, lent = lent_](Result<size_t> got) {
      if (!got.ok()) return end(std::move(got).error());
      answer_.append(lent->piece.data(), *got);
      if (answer_.size() > series_bytes_max) return end(Error(Code::invalid, "too long an answer"));
      if (*got != 0) return receive();
      const size_t head = answer_.find("\r\n\r\n");
      if (!answer_.starts_with("HTTP/1.") || head == std::string::npos)
        return end(Error(Code::invalid, "the answer is not HTTP"));
      if (answer_.compare(8, 4, " 401") == 0)
        return end(
            Error(Code::refused, "they need the password of series.password: see sp-watch(8)"));
      end(answer_.substr(head + 4));
    });
  }

  // It is destroyed in a turn of its own, not within a completion of its socket.
  void end(Result<std::string> answer) {
    if (!done_) return;
    deadline_.cancel();
    core_.host.reactor.post(
        [core = core_.shared_from_this(), number = number_] { core->fetches.erase(number); });
    std::exchange(done_, nullptr)(std::move(answer));
  }

  Core& core_;
  uint64_t number_;
  std::function<void(Result<std::string>)> done_;
  std::shared_ptr<Lent> lent_ = std::make_shared<Lent>();
  std::string answer_;
  io::Timer deadline_;
  std::unique_ptr<io::Net::Attempt> attempt_;
  std::unique_ptr<io::Socket> socket_;
};

}  // namespace

void fetch_series(Core& core, const io::Address& address, const std::string& target,
                  std::function<void(Result<std::string>)> done) {
  const uint64_t number = ++core.fetches_begun;
  const auto fetch = std::make_shared<SeriesFetch>(core, number, std::move(done));
  core.fetches[number] = fetch;
  fetch->start(address, target);
}

}  // namespace sp::api
