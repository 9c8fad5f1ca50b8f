// Statistics: asks every server that is up what it has done, and what its disks have been asked.
// Thread rule: one reactor; the callback runs in a later turn, once, when all have answered or
// given up.
#pragma once
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "access/client/volume.h"
#include "cluster/wire/data_messages.h"
#include "cluster/wire/log_messages.h"

namespace sp::client {

struct ServerStatistics {
  ServiceId server;
  std::string error;  // not empty: it did not answer, and why
  wire::StatisticsReply reply;
  std::vector<wire::DiskLog> logs{};  // empty: the server is too old to say
};

// `member` has a map. In order of ServiceId.
void ask_statistics(io::Host& host, member::Member& member, Servers& servers,
                    Callback<void(std::vector<ServerStatistics>)> done);

// Asks one server. Code::refused: it is too old to say.
void ask_logs(Servers& servers, const map::Service& server, const wire::AskLogs& question,
              std::function<void(Result<wire::LogsReply>)> done);

}  // namespace sp::client
