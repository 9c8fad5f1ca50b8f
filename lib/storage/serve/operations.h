// Operations: which client writes the primary of one set knows, so that a retry is answered and not
// applied again.
//
// Per attachment (client, generation): the version of every operation that the client may still
// retry, and the client's oldest open operation, below which nothing is retried any more: such a
// request is a leftover of an earlier connection and must not be applied.
//
// The bound of this memory: the process of a primary forgets nothing that may be retried; another
// process knows what the stores of its copies keep, the newest operations of the set (up to
// limits::set_undecided_max, fewer on small logs), of copies that were there then. A retry that
// nobody remembers is applied a second time. Of a client that alone writes the volume that is no
// harm: it has no other write to those blocks on its way (client/open_writes.h). Where several
// write one volume on purpose, another's write may have come in between. Plain values.
#pragma once
#include <algorithm>
#include <map>
#include <optional>

#include "cluster/wire/data_messages.h"
#include "platform/base/checksum.h"
#include "platform/base/flat_map.h"
#include "platform/base/ids.h"
#include "platform/base/limits.h"

namespace sp::serve {

class Operations {
 public:
  // Those of one attachment.
  class Attachment {
   public:
    // The client process that speaks: a newer one begins to count anew.
    void heard(uint64_t start_id, uint64_t oldest_open);
    bool obsolete(uint64_t operation) const;
    std::optional<Version> find(uint64_t operation) const;
    bool full(size_t count_max) const { return operations_.size() >= count_max; }
    void add(uint64_t operation, Version version);
    void inherit(const Attachment& earlier, Version decided_to);

   private:
    uint64_t start_id_ = 0;
    uint64_t oldest_open_ = 0;
    std::map<uint64_t, Version> operations_;
  };

  // Made if it is new. Valid until another one is made, or keep_if().
  Attachment& of(const wire::AttachmentId& id) { return table_[{id.client, id.generation}]; }
  void add(const wire::AttachmentId& id, uint64_t operation, Version version);  // if of a client
  // Takes over what an earlier leadership of this process knew, as far as it was decided.
  void inherit(const Operations& earlier, Version decided_to);
  using Key = std::pair<ClientId, uint32_t>;  // client and generation: one attachment
  // There are twice as many attachments as were left the last time: to be asked about.
  bool is_crowded() const { return table_.size() >= crowded_; }
  template <class F>
  void keep_if(F valid) {
    for (auto at = table_.begin(); at != table_.end();) {
      if (valid(at->first))
        ++at;
      else
        at = table_.erase(at);
    }
    crowded_ = std::max(least_crowded, 2 * table_.size());
  }

 private:
  struct Hash {
    size_t operator()(const Key& key) const {
      return mix64(uint64_t{key.first} << 32 | key.second);
    }
  };
  static constexpr size_t least_crowded = 16;
  FlatMap<Key, Attachment, Hash> table_;
  size_t crowded_ = least_crowded;
};

}  // namespace sp::serve
