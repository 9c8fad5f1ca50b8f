// MemberLinks over HTTPS. Both ends show the certificate of their node (api/http_certificate.h),
// and each checks it against the keys in the member list. No token and no clear text is ever sent.
// Thread rule: the reactor's. Each open request has a thread. Destroying the links ends them.
#pragma once
#include <memory>
#include <optional>

#include "api/http_keyring.h"
#include "mgmt/http/server.h"
#include "mgmt/system/links.h"

namespace sp::mgmt {

// Holds a MemberClaim.
inline constexpr char member_header[] = "Sp-Member";
std::string claim_text(const MemberClaim& claim);
// A malformed text gives a claim that no member list admits.
MemberClaim read_claim(const std::string& text);

std::shared_ptr<MemberLinks> make_member_links(std::shared_ptr<Keyring> keyring,
                                               HttpServer::Post post);

}  // namespace sp::mgmt
