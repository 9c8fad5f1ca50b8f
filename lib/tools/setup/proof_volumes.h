// The volumes that `sp-setup --prove` creates. For the proof*.cc files only. Pure.
#pragma once
#include "api/value.h"
#include "tools/setup/proof.h"

namespace sp::setup {

// Together they use each disk that any template uses. The first one is also that of the loads.
std::vector<ProofFacts::Template> proof_templates(const ProofFacts& facts);
bool is_in_template(const ProofFacts::Disk& disk, const ProofFacts::Template& row);

inline std::string volume_of_drives(size_t index) {
  return "sp-prove-drives-" + std::to_string(index + 1);
}
inline std::string volume_of_node(NodeId node) { return "sp-prove-node-" + std::to_string(node); }

// The null value if the step has not run, or has printed no JSON.
api::Value result_json(const ProofFacts& facts, const std::string& name);
double number_in(const api::Value& value);  // 0: it is none

}  // namespace sp::setup
