// Command as a value: how it owns, copies and frees what it holds.
#include "cluster/map/command.h"

#include <utility>

#include "cluster/map/command_visit.h"
#include "platform/base/assert.h"

namespace sp::map {

Command::Command() : Command(InitCluster{}) {}

// NOLINTBEGIN(bugprone-macro-parentheses,performance-move-const-arg): one text for all types
#define SP_COMMAND(TYPE, NUMBER, LEVEL) \
  Command::Command(TYPE command) : number_(NUMBER), payload_(new TYPE(std::move(command))) {}
#include "cluster/map/commands.def"
#undef SP_COMMAND
// NOLINTEND(bugprone-macro-parentheses,performance-move-const-arg)

Command::Command(const Command& other) : number_(other.number_), author_(other.author_) {
  if (number_ != 0) payload_ = visit(other, []<class C>(const C& c) -> void* { return new C(c); });
}

Command::Command(Command&& other) noexcept
    : number_(std::exchange(other.number_, uint8_t{0})),
      payload_(std::exchange(other.payload_, nullptr)),
      author_(std::move(other.author_)) {}

Command& Command::operator=(const Command& other) {
  if (this != &other) *this = Command(other);
  return *this;
}

Command& Command::operator=(Command&& other) noexcept {
  Command taken(std::move(other));
  std::swap(number_, taken.number_);
  std::swap(payload_, taken.payload_);
  std::swap(author_, taken.author_);
  return *this;
}

Command::~Command() {
  if (number_ != 0) visit(*this, [](const auto& c) { delete &c; });
}

void Command::set_author(Author author) {
  author_ = std::make_shared<const Author>(std::move(author));
}

const void* Command::payload_of(uint8_t number) const {
  SP_ASSERT(number == number_);
  return payload_;
}

std::vector<uint8_t> command_numbers() {
  return {
#define SP_COMMAND(TYPE, NUMBER, LEVEL) NUMBER,
#include "cluster/map/commands.def"
#undef SP_COMMAND
  };
}

}  // namespace sp::map
