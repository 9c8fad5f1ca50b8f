// The verbs of sp-cert(8). `node`: of --node, or 0. They print their results, and they block.
#pragma once
#include "tools/cli/output.h"

namespace sp::https {

Status list_certificates(const cli::Config& config, NodeId node, const cli::OutputOptions& output);
Status print_trust(const cli::Config& config, NodeId node);
Status print_authorities(const cli::Config& config, NodeId node, bool of_metrics);
Status write_scraper_files(const cli::Config& config, NodeId node, const std::string& directory);

}  // namespace sp::https
