// CopyList: the copies that one leadership speaks to, acting and joining ones. Each has a place,
// which is a bit in masks of copies, and stays where it is until it is removed. A walk visits those
// that are there at the time, also when some come or go meanwhile. Plain values.
#pragma once
#include <bit>
#include <deque>
#include <string>

#include "cluster/wire/copy_messages.h"
#include "platform/base/ids.h"
#include "platform/io/clock.h"

namespace sp::serve {

struct Copy {
  enum class Begin : uint8_t { idle, asked, agreed, unknown };

  DiskId disk = 0;           // 0: a free place
  uint8_t place = 0;         // in the list
  bool counted = false;      // decisions need it
  uint32_t round = 0;        // tells late answers of an earlier user of this place
  Version sent_to;           // everything newer has still to be sent
  uint32_t rewinds = 0;      // how often sent_to was set back
  Version acked_to;          // newest acknowledged
  Version told;              // decided_to as it knows it
  uint32_t told_fences = 0;  // up to where they are settled, likewise
  Begin begin = Begin::idle;
  bool create = false;
  uint32_t begin_round = 0;
  io::Instant begin_since, begin_next;
  io::Instant evict_next;
  wire::BeginEpochReply reply;
  std::string trouble;

  uint32_t bit() const { return 1u << place; }
  // Everything that is not acknowledged is to be sent again.
  void rewind() {
    sent_to = {};
    ++rewinds;
  }

  // What a request remembers of its copy until the reply.
  struct Mark {
    uint8_t place = 0;
    uint32_t round = 0, rewinds = 0;
  };
  Mark mark() const { return {place, round, rewinds}; }
};

class CopyList {
 public:
  static constexpr uint32_t places_max = 32;

  Copy* add(DiskId disk, bool counted);  // nullptr: all places are taken
  void remove(Copy& copy);
  Copy* find(DiskId disk);
  Copy& at(size_t place) { return places_[place]; }  // that was given once; perhaps free by now
  uint32_t counted() const;                          // bits of those that decisions need

  template <class List, class Item>
  struct Walk {
    List* list;
    uint32_t place;
    Item& operator*() const { return list->places_[place]; }
    void operator++() { place = list->next_used(place + 1); }
    bool operator!=(const Walk& other) const { return place != other.place; }
  };
  auto begin() { return Walk<CopyList, Copy>{this, next_used(0)}; }
  auto end() { return Walk<CopyList, Copy>{this, places_max}; }
  auto begin() const { return Walk<const CopyList, const Copy>{this, next_used(0)}; }
  auto end() const { return Walk<const CopyList, const Copy>{this, places_max}; }

 private:
  uint32_t next_used(uint32_t from) const {
    return static_cast<uint32_t>(std::countr_zero(uint64_t{used_} >> from << from | end_bit));
  }
  static constexpr uint64_t end_bit = uint64_t{1} << places_max;

  std::deque<Copy> places_;  // references stay good
  uint32_t used_ = 0;        // bits
};

}  // namespace sp::serve
