// What sp-nvmf and sp-iscsi share: their options, and running a target::Service.
#pragma once
#include "access/target/front.h"
#include "cluster/map/target.h"
#include "tools/cli/options.h"

namespace sp::cli {

// The exit code.
int run_target_service(Options& options, map::Protocol protocol,
                       const target::MakeFront& make_front, int argc, char** argv);

}  // namespace sp::cli
