// The options that choose the rows of a list: --tenant, --no-tenant, --machine, --template, --tag.
// The management service does the filtering. Plain values.
#pragma once
#include <string>
#include <vector>

#include "api/calls/list_filter.h"
#include "tools/cli/options.h"

namespace sp::cli {

struct FilterOptions {
  std::string tenant;
  bool no_tenant = false;
  std::vector<std::string> tags;

  // The checks of the verb fill in `into`. It and this object outlive the verb's run.
  void add(Options& verb, api::ListFilter& into);
};

class Remote;
// A list would only be empty. Another member of a system may know the name, so this is no error.
void note_unknown_names(Remote& remote, const api::ListFilter& filter);

}  // namespace sp::cli
