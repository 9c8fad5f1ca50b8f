// Which volume a snapshot is of. An id alone does not say it: a cluster that is made again with the
// same cluster id gives out the same ids again. The second of the volume's creation tells the two
// apart. Points of version 0.1.0 lack it. Pure; plain values.
#pragma once
#include <cstdint>
#include <map>
#include <string>

namespace sp::care {

struct VolumeMark {
  std::string key;             // see key_of()
  int64_t born_s = 0;          // 0: not known
  int64_t seen_s = INT64_MAX;  // where `born_s` is not known: the volume existed by then
};
bool is_same(const VolumeMark& a, const VolumeMark& b);

class VolumeSet {
 public:
  void add(const VolumeMark& mark);
  void add(const VolumeSet& other);
  bool has(const VolumeMark& mark) const;
  bool overlaps(const VolumeSet& other) const;
  bool covers(const VolumeSet& other) const;  // it has all of them

 private:
  std::multimap<std::string, VolumeMark> marks_;  // by key
};

}  // namespace sp::care
