// Calls made for the page (sp-web(7)): answers of a bounded size, however large the cluster is.
#pragma once
#include <string>
#include <string_view>
#include <vector>

#include "api/calls/page.h"
#include "mgmt/requests/context.h"

namespace sp::mgmt {

// Which rows of a list a request wants: its members match, offset and limit.
class Paging {
 public:
  explicit Paging(const PageQuery& query);
  bool wants_all() const { return words_.empty(); }
  // Whether each word of `match` is somewhere in the text, in any case.
  bool matches(std::string text) const;
  // Of so many rows those from the first to before the second. An offset behind the end gives the
  // last page: rows may have gone since it was asked for.
  std::pair<size_t, size_t> range(size_t rows) const;

 private:
  std::vector<std::string> words_;
  size_t offset_, limit_;
};

// As people sort: "vm2" before "vm10", and case counts last.
bool comes_before(std::string_view a, std::string_view b);

}  // namespace sp::mgmt
