// The only place that reads a meaning from the text of an error. It is for the refusals of the
// beacons, which carry only a code and a text. Pure.
#pragma once
#include "platform/base/reason.h"

namespace sp::api {

// The error's own Reason if it has one. Reason::none for a text that is not known here.
Reason reason_of_released(const Error& error);

// For `notAuthorized`: the service knows the token, and says what is wrong with it.
bool names_known_token(const Error& error);

}  // namespace sp::api
