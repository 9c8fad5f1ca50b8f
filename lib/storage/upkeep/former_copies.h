// FormerCopies: decides when a disk may remove its copy of a set whose row names it no more.
//
// A copy that takes its place gets each block intact, or durably marked as lost. So the former copy
// asks all acting copies for their lost blocks, under one revision of the row. It stays while it
// has one of these intact, in the same version and with the same checksum.
//
// Only a rebuild finds damage that nobody has read yet. So the former copy also stays while one
// copy acts alone, and while a rebuild runs. If two copies act, it does not wait for a rebuild that
// has not begun, or on a disk that is nearly full: that rebuild may need its space.
//
// This class also answers these questions, and lets repairs fetch blocks from the disk that asks.
// Owned by the server. Thread rule: one reactor.
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "cluster/wire/lost_messages.h"
#include "platform/base/lifetime.h"
#include "storage/upkeep/serving.h"

namespace sp::upkeep {

class FormerCopies {
 public:
  // `remove` is called for a copy that the set does not need by the present map.
  FormerCopies(Context& context, std::function<void(LocalDisk&, SetId)> remove);

  // Call it again and again, for as long as the disk has a copy outside this row.
  void consider(const LocalDisk& disk, const map::DiskSet& row);
  void tick();

 private:
  struct Inquiry;
  using InquiryPtr = std::shared_ptr<Inquiry>;
  struct Copy {
    std::weak_ptr<Inquiry> inquiry;  // its callbacks own it
    uint64_t kept_revision = 0;      // of the row under which it was found to be needed
    io::Instant again_at;
  };

  void ask(const InquiryPtr& inquiry);
  void compare(const InquiryPtr& inquiry);
  void conclude(const Inquiry& inquiry);
  void answer(const wire::ListLost& request, const Exchange::Answer<wire::ListLost>& reply);

  Context& context_;
  std::function<void(LocalDisk&, SetId)> remove_;
  std::map<std::pair<DiskId, SetId>, Copy> copies_;
  uint32_t started_ = 0;  // since the last tick
  Lifetime lifetime_;
};

}  // namespace sp::upkeep
