// The cures of findings (api/findings.h). Each command stands here once, beside its call. Pure.
#pragma once
#include <string>

#include "api/findings.h"

namespace sp::mgmt::cures {

api::Cure retest(DiskId disk);
api::Cure use_journal(DiskId disk, const std::string& path);
api::Cure let_vote(NodeId node);
api::Cure take_vote(NodeId node);
api::Cure keep_copies(const std::string& template_name, uint64_t copies);

api::Cure accept_outdated();
api::Cure accept_loss(DiskId disk);
std::string preview_of(const api::Cure& loss);  // the path of the GET that lists its ranges

api::Cure allow_reads(DiskId disk);
api::Cure forget(DiskId disk);
api::Cure cancel_drain(DiskId disk);
api::Cure end_network_drain(uint32_t network);  // counted from 1
api::Cure need_copies(const std::string& template_name, uint64_t min_copies);

}  // namespace sp::mgmt::cures
