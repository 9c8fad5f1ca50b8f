// TwoSites: Berlin and Rome as ModelSites that send all points to each other, and the steps that an
// administrator takes with a plan of sp-dr(8). Each step without a result has to succeed.
#pragma once
#include <string>

#include "model/year/model_site.h"
#include "tools/dr/verbs.h"

namespace sp::year {

class TwoSites {
  Calendar calendar_{1};
  cli::Options options_{"two-sites", ""};
  cli::Remote remote_{options_};

 public:
  // `groups`: of Berlin's policies; empty: the default, as in Rome.
  explicit TwoSites(const std::string& selectors, const std::string& groups = "");

  void set_plan(const std::string& name, const std::string& selectors);
  void post(ModelSite& site, const std::string& path, const std::string& json = "");
  void store(ModelSite& site, const std::string& bucket, const care::Tags& pairs);
  // `tags`: the members of a JSON object.
  void create(ModelSite& site, const std::string& volume, const std::string& tags = "");
  void write(ModelSite& site, const std::string& volume, uint64_t stamp);
  // The stamp of a volume or snapshot; 0: there is none of that name.
  static uint64_t read(ModelSite& site, const std::string& name);
  void pass(std::chrono::seconds time) { calendar_.leapt_ms += 1000 * time.count(); }
  std::string take_points(ModelSite& at);  // of everything; returns their slot
  Status send(ModelSite& from);
  std::string send_points(ModelSite& from);  // an hour later, both of these
  static Status revert(ModelSite& at, const std::string& entity, const std::string& point);

  Status fail_over(ModelSite& at, dr::Values values = {});
  Status rehearse(ModelSite& at, dr::Values values = {});
  Status rejoin(ModelSite& at);
  Status switch_to(ModelSite& to, ModelSite& at, dr::Values values = {});  // one half
  void switch_to(ModelSite& to);                                           // both

  ModelSite berlin, rome;
  ModelSite potsdam;  // another member of the system that Rome knows as Berlin; it has no plan
  std::string plan;

 private:
  ModelSite& other_than(const ModelSite& site) { return &site == &rome ? berlin : rome; }
  Status run(Status (*verb)(vcctl::Cluster&, const dr::Values&), ModelSite& at, dr::Values values);
};

// Empty for success, so that a failed check shows the reason.
std::string trouble(const Status& status);
bool fails_with(const Status& status, const std::string& words);

}  // namespace sp::year
