// Where a request comes from, and how it came. A relay states this in headers. They count only if
// the connection has shown the certificate of a trusted management service. Any other request with
// such headers counts as clear text from its peer. An sp-stat may state the origin of SpWhoAmI.
// Another member of the system states its caller, and proves a key of the member list.
// Thread rule: origin_of() runs in a handler of an HttpFront.
#pragma once
#include "api/http_keyring.h"
#include "api/request.h"
#include "mgmt/planning/api_names.h"

namespace httplib {
struct Request;
}

namespace sp::mgmt {

class Gate;

// The method, the path, the token and the origin. `keyring` and `gate` may be null.
Request origin_of(const httplib::Request& request, Keyring* keyring, const Gate* gate);

}  // namespace sp::mgmt
