// What sp-check needs of the host beside the control API. All of it blocks.
#pragma once
#include <functional>
#include <string>

#include "platform/base/result.h"

namespace sp::check {

Status send_mail(const std::string& sendmail, const std::string& to, const std::string& mail);

Result<std::string> read_state(const std::string& path);  // empty when there is no such file
Status write_state(const std::string& path, const std::string& text);  // all of it or nothing
std::string host_name();

// Monitors take what comes first on either stream for the result, and cron mails any word: so what
// the API's client says while it looks for a service goes nowhere.
void without_notices(const std::function<void()>& work);

}  // namespace sp::check
