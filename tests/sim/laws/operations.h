// The table of operations: each way to change a volume, or who holds it.
#pragma once
#include "sim/laws/stage.h"

namespace sp::sim::laws {

// What the user of an operation is told.
struct Reply {
  enum class Kind {
    done,
    refused,  // nothing has changed
    later,    // likewise, and it is to be repeated
    unknown,  // all of it, a part or nothing has happened, and it is to be repeated
    perhaps,  // all of it or nothing
  };
  Kind kind = Kind::done;
  std::string text{};
};

struct Operation {
  using Told = std::function<void(const Reply&)>;
  using Start = std::function<void(Stage&, const Told&)>;

  std::string name;
  Start start;
  std::function<void(Picture&)> effect;  // once it is done
  // It comes first on a volume that each of these operations has been through. "": none.
  std::vector<std::string> after{"", "attach"};
  bool needs_holder = false;  // so `after` also counts when it comes second
  // The moment at which it is held. Null: the cluster has agreed on its first change.
  std::function<bool(const map::Map&)> is_halfway{};
  bool takes_holders_first = false;  // and then deletes, so another operation fits in between
  bool is_only_first = false;        // as the second, it would repeat another row or do nothing
  bool needs_targets = false;
};

const std::vector<Operation>& operations();

}  // namespace sp::sim::laws
