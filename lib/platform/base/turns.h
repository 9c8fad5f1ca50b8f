// Turns: a queue whose users are served by turns: one item of each, again and again, and the items
// of one in the order in which they came. So who puts in many delays the others by one each. As
// Nagle's "On packet switches with infinite storage" (RFC 970). Plain data.
#pragma once
#include <cstddef>
#include <deque>
#include <map>
#include <utility>

namespace sp {

template <class User, class Item>
class Turns {
 public:
  void push(const User& user, Item item) {
    std::deque<Item>& queue = queues_[user];
    if (queue.empty()) turns_.push_back(user);
    queue.push_back(std::move(item));
    ++size_;
  }
  Item pop() {  // not empty
    const User user = turns_.front();
    turns_.pop_front();
    const auto queue = queues_.find(user);
    Item item = std::move(queue->second.front());
    queue->second.pop_front();
    --size_;
    if (queue->second.empty())
      queues_.erase(queue);
    else
      turns_.push_back(user);
    return item;
  }
  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  std::map<User, std::deque<Item>> queues_;  // none is empty
  std::deque<User> turns_;                   // each of them once
  size_t size_ = 0;
};

}  // namespace sp
