// The verbs of sp-snap that compare, send and receive snapshots: their options, and what each does.
#pragma once
#include <chrono>
#include <string>
#include <vector>

#include "backup/stream/catalogue.h"
#include "tools/cli/remote.h"

namespace sp::replicate {

struct StreamValues {
  std::string snapshot, other, token, template_name, file;
  std::vector<std::string> tags;
  std::chrono::milliseconds delete_after{0};
  bool total = false, show_token = false;
};

void add_stream_verbs(cli::Options& options, cli::Remote& remote, StreamValues& values);

// A snapshot, or also a volume as it is now.
Result<Snapshot> find_snapshot(cli::Remote& remote, const std::string& name, bool or_volume);
// Rows for with_identity(). They include all snapshots with this identity; none for an empty one.
Result<api::Value> rows_for_identity(cli::Remote& remote, const std::string& identity);

int diff(cli::Remote& remote, const StreamValues& values);     // snap_diff.cc
int send(cli::Remote& remote, const StreamValues& values);     // stream_send.cc
int receive(cli::Remote& remote, const StreamValues& values);  // stream_receive.cc

}  // namespace sp::replicate
