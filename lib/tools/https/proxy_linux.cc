#include <fmt/format.h>

#include <numeric>

#include "api/client_forward.h"
#include "api/errors.h"
#include "api/http_front.h"
#include "api/request.h"
#include "platform/io/linux/real_host.h"
#include "tools/https/files_linux.h"
#include "tools/https/proxy.h"
#include "tools/https/survey_linux.h"
#include "tools/https/ticker_linux.h"

namespace sp::https {

namespace {

using namespace std::chrono_literals;
using Outcome = api::HttpAnswer::Outcome;

constexpr auto trust_interval = 10s;
constexpr auto successor_within = 10s;
constexpr auto search_pause = 200ms;
constexpr auto present_within = 2s;

api::HttpAnswer own_error(std::string_view name, const std::string& description) {
  const api::ErrorKind& kind = *api::error_kind(name);
  return {Outcome::answered, kind.http_status,
          api::error_body(kind, "sp-api-proxy: " + description)};
}

void put(api::HttpAnswer answer, httplib::Response& response) {
  response.status = answer.status;
  if (const std::string word(api::reason_word(answer.reason)); !word.empty())
    response.set_header(api::reason_header, word);
  response.set_header("Content-Type", "application/json");
  response.body = std::move(answer.body);
}

// The trust list of this host, or a newer one that a trusted management service has sent.
class FollowedTrust {
 public:
  FollowedTrust(const cli::Config& config, NodeId node, std::string state_file)
      : config_(config), node_(node), state_file_(std::move(state_file)) {
    if (const auto kept = cli::read_trust_file(config, state_file_); kept.ok()) fetched_ = *kept;
  }

  Result<wire::TrustList> newest() {
    auto given = cli::host_trust(config_, node_);
    const std::lock_guard lock(mutex_);
    if (!given.ok()) return fetched_.cluster != 0 ? fetched_ : given;
    // A cluster that was created again under the same id counts its versions from the start.
    const bool is_another = given->cluster != 0 && given->era_number == fetched_.era_number &&
                            given->era_id != fetched_.era_id;
    if (is_another) fetched_ = {};
    return cli::is_newer(fetched_, *given) ? fetched_ : given;
  }

  void refresh(const std::shared_ptr<api::Transport>& transport) {
    const Status status = fetch(transport);
    const std::string trouble = status.ok() ? "" : status.error().message();
    if (std::exchange(trouble_, trouble) != trouble && !status.ok())
      fmt::print(stderr, "sp-api-proxy: cannot update the trust list: {}\n", trouble);
  }

 private:
  Status fetch(const std::shared_ptr<api::Transport>& transport) {
    SP_TRY(wire::TrustList list, fetch_trust(config_, transport));
    {
      const std::lock_guard lock(mutex_);
      // A rebuilt cluster has no keys for a moment. With that list, no other could be fetched.
      if (cli::is_newer(fetched_, list) || !has_management(list)) return {};
      fetched_ = list;
    }
    return state_file_.empty() ? Status()
                               : update_file(state_file_, list.text(), cli::Secrecy::open);
  }

  bool has_management(const wire::TrustList& list) const {
    return std::ranges::any_of(list.nodes, [this](const auto& row) {
      const auto node = config_.nodes.find(row.first);
      return node != config_.nodes.end() && node->second.mgmt && !row.second.keys.empty();
    });
  }

  const cli::Config config_;
  const NodeId node_;
  const std::string state_file_;
  std::string trouble_;
  std::mutex mutex_;
  wire::TrustList fetched_;
};

class Proxy {
 public:
  Proxy(const cli::Config& config, NodeId node, const std::string& state_file)
      : addresses_(cli::mgmt_addresses(config)),
        trust_(config, node, state_file),
        transport_(std::make_shared<api::Transport>(
            std::make_shared<api::Keyring>(
                api::Keyring::Sources{[this] { return trust_.newest(); }}),
            api::Purpose::api, api::Transport::Clear::never)),
        refresher_(trust_interval, [this] { trust_.refresh(transport_); }) {}

  ~Proxy() {
    stopping_ = true;
    server_.close();
  }

  Result<io::Address> listen(const io::Address& address, api::HttpLobby::Ended ended) {
    server_.set_pre_routing_handler(refuse_unread);
    server_.Get(".*", [this](const httplib::Request& request, httplib::Response& response) {
      put(pass_on(question_of(request, std::nullopt)), response);
    });
    server_.Post(".*", [this](const httplib::Request& request, httplib::Response& response,
                              const httplib::ContentReader& read) {
      std::string body;
      const bool is_complete = read([&](const char* data, size_t size) {
        return body.append(data, size).size() <= limits::api_json_bytes_max;
      });
      if (body.size() > limits::api_json_bytes_max)
        put(own_error(api::names::too_large,
                      fmt::format("a body has at most {} bytes", limits::api_json_bytes_max)),
            response);
      else if (!is_complete)
        put(own_error(api::names::invalid_param, "the body could not be read"), response);
      else
        put(pass_on(question_of(request, std::move(body))), response);
    });
    return server_.open(address, {.threads = limits::api_http_threads,
                                  .body_bytes_max = 2 * limits::api_json_bytes_max,
                                  .ended = std::move(ended)});
  }

 private:
  using Handled = httplib::Server::HandlerResponse;

  static Handled refuse_unread(const httplib::Request& request, httplib::Response& response) {
    if (!request.path.starts_with("/ctrl/"))
      put(own_error(api::names::no_such_call, "only calls below /ctrl/ are passed on"), response);
    else if (api::token_of(request).empty())
      put(own_error(api::names::not_authorised,
                    "send the header 'Authorization: Storpool v1:TOKEN'"),
          response);
    else if (request.method != "GET" && request.method != "POST")
      put(own_error(api::names::wrong_method, "calls are made by GET and POST"), response);
    else if (request.is_multipart_form_data())
      put(own_error(api::names::invalid_param, "the body is a multipart form: send JSON as it is"),
          response);
    else
      return Handled::Unhandled;
    response.set_header("Connection", "close");
    return Handled::Handled;
  }

  // Both User-Agent and Sp-Rules decide which rules the request gets.
  static api::HttpQuestion question_of(const httplib::Request& request,
                                       std::optional<std::string> json) {
    api::HttpQuestion question{request.target, std::move(json), api::token_of(request)};
    question.headers = {{api::forward_header, "no"}, {"User-Agent", "sp-api-proxy"}};
    for (const char* const name : {"User-Agent", api::rules_header}) {
      if (request.has_header(name)) question.headers[name] = request.get_header_value(name);
    }
    return question;
  }

  api::HttpAnswer pass_on(const api::HttpQuestion& question) {
    const auto until = std::chrono::steady_clock::now() + successor_within;
    api::HttpAnswer refusal =
        own_error(api::names::try_again, "no management service answers: start sp-mgmt");
    while (!stopping_ && std::chrono::steady_clock::now() < until) {
      if (auto answer = ask_each(question, refusal)) return std::move(*answer);
      std::this_thread::sleep_for(search_pause);
    }
    return refusal;
  }

  // Nothing: no service has taken the request, and `refusal` has the last reason.
  std::optional<api::HttpAnswer> ask_each(const api::HttpQuestion& question,
                                          api::HttpAnswer& refusal) {
    std::vector<size_t> order(addresses_.size());
    std::iota(order.begin(), order.end(), 0);
    std::swap(order.front(), order[active_]);
    while (!order.empty() && !stopping_) {
      const auto index = api::Lookout(addresses_, "", present_within, transport_).find(order);
      if (!index) break;
      std::erase(order, *index);
      const io::Address& address = addresses_[*index];
      api::HttpAnswer answer = api::forward(transport_, address, question, stopping_);
      const std::string error = api::error_name_in(answer);
      if (error == api::names::not_active || error == api::names::no_quorum) {
        refusal = std::move(answer);
      } else if (answer.ok()) {
        active_ = *index;
        return answer;
      } else if (answer.outcome == Outcome::lost && question.json) {
        return own_error(api::names::timeout,
                         fmt::format("the answer of {} was lost: the change may have been made; "
                                     "look before you repeat it",
                                     address.text()));
      } else {
        refusal = own_error(api::names::try_again, address.text() + ": " + answer.failure());
      }
    }
    return std::nullopt;
  }

  const std::vector<io::Address> addresses_;
  FollowedTrust trust_;
  const std::shared_ptr<api::Transport> transport_;
  std::atomic<size_t> active_ = 0;  // the address that answered last
  std::atomic<bool> stopping_ = false;
  api::HttpFront server_;
  Ticker refresher_;
};

}  // namespace

Result<std::shared_ptr<void>> start_proxy(cli::Daemon& daemon, const cli::ClusterOptions& cluster,
                                          const io::Address& listen,
                                          const std::string& state_file) {
  SP_TRY(const cli::Config config, cluster.load());
  if (cli::mgmt_addresses(config).empty())
    return Error(Code::invalid, fmt::format("no node of {} has mgmt = true", config.path));
  auto proxy =
      std::make_shared<Proxy>(config, static_cast<NodeId>(cluster.node.value_or(0)), state_file);
  const auto ended = [&daemon](Error why) {
    daemon.real().post_from_other_thread(
        [&daemon, why = std::make_shared<Error>(std::move(why))] { daemon.finish(*why); });
  };
  SP_TRY(const io::Address bound, proxy->listen(listen, ended));
  daemon.ready("answers on " + bound.text());
  return std::shared_ptr<void>(std::move(proxy));
}

}  // namespace sp::https
