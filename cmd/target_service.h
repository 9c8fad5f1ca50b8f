// What sp-nvmf and sp-iscsi share: their options, and running a target::Service.
#pragma once
#include "cli/options.h"
#include "map/target.h"
#include "target/front.h"

// The exit code.
int run_target_service(sp::cli::Options& options, sp::map::Protocol protocol,
                       const sp::target::MakeFront& make_front, int argc, char** argv);
