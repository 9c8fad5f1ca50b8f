// Sends the request of another client to a management service, for the relay and for sp-api-proxy.
// Thread rule: any thread. It blocks.
#pragma once
#include <atomic>

#include "api/client_transport.h"

namespace sp::api {

// The address of the client, and how its request came (mgmt/http/origin.h).
inline constexpr char passed_on_header[] = "Sp-Passed-On-For", first_hop_header[] = "Sp-First-Hop";
inline constexpr char hop_in_clear[] = "clear", hop_by_tls[] = "tls", hop_of_root[] = "root";
inline constexpr char who_am_i_path[] = "/ctrl/1.0/SpWhoAmI";

// Waits as long as any call may take. Gives up earlier if the service hangs, or with `stopping`.
HttpAnswer forward(const std::shared_ptr<Transport>& transport, const io::Address& address,
                   HttpQuestion question, const std::atomic<bool>& stopping);

// The name of the API's error in the answer (errors.h), or an empty text.
std::string error_name_in(const HttpAnswer& answer);

}  // namespace sp::api
