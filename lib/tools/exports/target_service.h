// What sp-nvmf and sp-iscsi share: their options, and running a target::Service.
#pragma once
#include "access/target/front.h"
#include "cluster/map/target.h"
#include "tools/cli/options.h"

// The exit code.
int run_target_service(sp::cli::Options& options, sp::map::Protocol protocol,
                       const sp::target::MakeFront& make_front, int argc, char** argv);
