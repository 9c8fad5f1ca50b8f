// Site: one plan at the site where the command runs, and the steps that its verbs have in common.
// A site acts on itself alone: the other one learns terms, and nothing runs there on our word.
//
// Thread rule: the command's. The Cluster outlives it.
#pragma once
#include <functional>
#include <string>
#include <vector>

#include "backup/sites/dr_gate.h"
#include "tools/dr/choice.h"
#include "tools/dr/hooks.h"
#include "tools/dr/peer.h"
#include "tools/vcctl/cluster.h"

namespace sp::dr {

class Site {
 public:
  static Result<Site> open(vcctl::Cluster& cluster, const std::string& plan,
                           DialPeer dial = dial_by_station);

  vcctl::Cluster& cluster() { return *cluster_; }
  const Ledger& ledger() const { return ledger_; }
  const std::string& name() const { return ledger_.plan.name; }
  const vcctl::Bucket& bucket() const { return bucket_; }
  int64_t now_s() const { return cluster_->wall_ms() / 1000; }
  Status read();
  // Code::transient when term or work are not those any more that this Site has read.
  Status write(const care::Tags& pairs);
  Status write_step(const sites::Work& work, const std::optional<sites::Term>& term = std::nullopt);
  // One command at a time works on a plan. With `dry_run` nothing is locked.
  Status locked(bool dry_run, const std::function<Status()>& work);
  void pause(io::Duration length);

  // Calls the other site, talks of terms, does `work`, and reads the ledger anew.
  // Code::unreachable.
  using PeerWork = std::function<Status(Peer&)>;
  Status call_peer(const PeerWork& work = nullptr);

  // Of members that are alive. It changes nothing at either site. Code::unreachable.
  Result<sites::Objections> ask_obstacles(const Members& members);

  Status check_hook(const std::string& hook);  // empty: there is none, which is well
  Status check_vm_hook();                      // also that it declares its interface
  Result<Hook> hook(const std::string& name);  // a call of it, without arguments
  HookRules hook_rules();                      // for one call at a time
  Status run_hook(const std::string& name, std::vector<std::string> arguments);

  // Gives the volumes the gates that the ledger asks for.
  Status set_gates();
  // Sets or clears the tag that keeps sp-vcctl from entities that are half way.
  Status mark(const Members& members, bool half_way);
  // An empty value removes the tag.
  Status tag_volumes(const care::Entity& entity, const char* key, const std::string& value);
  // Retention keeps these points, and no others for this plan, as bases of the way back. With
  // `adding`, those that have this value already stay as well.
  std::string pin_tag() const;
  Status pin(const care::Estate& estate, const std::vector<const care::Point*>& points,
             const std::string& value, bool adding);

 private:
  Site(vcctl::Cluster& cluster, std::string plan) : cluster_(&cluster), plan_(std::move(plan)) {}

  vcctl::Cluster* cluster_;
  std::string plan_;
  DialPeer dial_;
  vcctl::Bucket bucket_;
  Ledger ledger_;
};

Result<sites::Outages> outages_of(vcctl::Cluster& cluster);  // Code::unreachable: no quorum
// sites::check_hook_interface() for the hook `vm` of this computer, if it has one.
Status check_vm_interface(vcctl::Cluster& cluster, const sites::DrPlan& plan);
Status remove_gates(vcctl::Cluster& cluster, const std::string& plan);

// Code::refused, with one reason on each line.
Error refusal(const std::vector<std::string>& reasons, const std::string& advice);
void warn(const std::string& text);            // to standard error
std::string state_text(const Ledger& ledger);  // one word

}  // namespace sp::dr
