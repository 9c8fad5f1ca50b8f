// FlatMap: a hash table for what is looked up with each request: its entries lie side by side, so a
// look is one place of memory where std::unordered_map has three. Entries move when others come or
// go: what is referred to is kept by pointer. Interface: tsl::robin_map.
#pragma once
#include <tsl/robin_map.h>
#include <tsl/robin_set.h>

namespace sp {

template <class Key, class Value, class Hash = std::hash<Key>>
using FlatMap = tsl::robin_map<Key, Value, Hash>;

// For keys that are pointers: each entry keeps a part of its hash, so a search follows only one.
template <class Key, class Hash, class Equal>
using FlatSet = tsl::robin_set<Key, Hash, Equal, std::allocator<Key>, true>;

}  // namespace sp
