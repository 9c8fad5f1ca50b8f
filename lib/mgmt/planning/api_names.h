// The management service uses the names of the control API without their prefix.
#pragma once

namespace sp::api {}

namespace sp::mgmt {
using namespace api;
}
