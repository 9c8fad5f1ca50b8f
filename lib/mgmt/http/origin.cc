#include "mgmt/http/origin.h"

#include <fmt/format.h>
#include <unistd.h>

#include "api/client_forward.h"
#include "api/http_front.h"
#include "mgmt/http/member_links.h"
#include "mgmt/requests/gate.h"

namespace sp::mgmt {

namespace {

constexpr size_t stated_address_bytes_max = 64;
constexpr char local_socket_name[] = "local socket";

bool is_ip(const std::string& text) {
  return !text.starts_with('/') && io::Address::parse(io::Address{text, 1}.text()).ok();
}

bool is_root_or_self(int socket) {
  ucred peer{};
  socklen_t size = sizeof peer;
  return ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0 &&
         (peer.uid == 0 || peer.uid == ::geteuid());
}

Request from_member(Request asked, const httplib::Request& request, const Gate& gate) {
  const x509_st* const certificate = HttpFront::visitor().channel.peer_certificate();
  MemberClaim& claim = asked.member.emplace(read_claim(request.get_header_value(member_header)));
  claim.is_proven = certificate != nullptr &&
                    vouching_node(*certificate, Purpose::api, gate.trust_in_member(claim.cluster));
  asked.is_encrypted = claim.is_proven;
  const std::string stated = request.get_header_value(passed_on_header);
  if (!claim.is_proven || !is_ip(stated)) return asked;
  asked.from = fmt::format("{} by way of {}", stated, request.remote_addr);
  asked.relay = std::exchange(asked.source, stated);
  return asked;
}

}  // namespace

Request origin_of(const httplib::Request& request, Keyring* keyring, const Gate* gate) {
  const HttpVisitor& visitor = HttpFront::visitor();
  Request asked{.method = request.method, .path = request.path, .token = token_of(request)};
  if (visitor.peer.ss_family == AF_UNIX) {
    asked.from = local_socket_name;
    asked.is_encrypted = true;  // it has crossed no network
    asked.is_local_root = asked.token.empty() && is_root_or_self(visitor.socket);
    return asked;
  }
  asked.from = asked.source = request.remote_addr;
  if (gate != nullptr && request.has_header(member_header))
    return from_member(std::move(asked), request, *gate);
  if (!request.has_header(passed_on_header)) {
    asked.is_encrypted = visitor.channel.is_encrypted();
    return asked;
  }
  const std::string stated =
      request.get_header_value(passed_on_header).substr(0, stated_address_bytes_max);
  asked.from = fmt::format("{} by way of {}", stated, request.remote_addr);
  const x509_st* const certificate = visitor.channel.peer_certificate();
  if (certificate == nullptr) return asked;
  const auto trust = keyring->trust();
  const bool is_relay = vouching_node(*certificate, Purpose::api, *trust).has_value();
  const bool checks_token =
      asked.path == who_am_i_path && vouching_node(*certificate, Purpose::metrics, *trust);
  if (!is_relay && !checks_token) return asked;
  const bool is_local = is_relay && stated == local_socket_name;
  if (!is_local && !is_ip(stated)) return asked;
  const std::string hop = request.get_header_value(first_hop_header);
  asked.relay = request.remote_addr;
  asked.source = is_local ? "" : stated;
  asked.is_local_root = is_relay && hop == hop_of_root;
  asked.is_encrypted = asked.is_local_root || hop == hop_by_tls;
  return asked;
}

}  // namespace sp::mgmt
