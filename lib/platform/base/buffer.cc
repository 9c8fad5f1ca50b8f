#include "platform/base/buffer.h"

#include <array>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <vector>

#include "platform/base/assert.h"
#include "platform/base/buffer_source.h"
#include "platform/base/limits.h"
#include "platform/base/own_pages_linux.h"
#include "platform/base/spoil.h"

namespace sp {

namespace {

constexpr size_t class_count = 9;             // by power-of-two capacity, 4 KiB to 1 MiB
constexpr size_t buffers_kept_per_size = 64;  // free memory kept for reuse, per thread and size
constexpr size_t own_pages_bytes_min = 64 << 10;

size_t class_of(size_t capacity) {
  return static_cast<size_t>(std::bit_width((capacity - 1) / Buffer::alignment));
}

thread_local bool spoils_freed = false;
thread_local BufferSource* thread_source = nullptr;
// Empties this thread's pool, which only Buffer may name. Null while the thread has no pool.
thread_local void (*empty_pool)() = nullptr;

// What a burst of large requests needs beyond the pool must go back to the system. Sizes that the
// pool does not keep stay on the heap, because each of them would cost a new mapping.
BufferSource* source_for(size_t capacity) {
  if (thread_source != nullptr) return thread_source;
  return capacity >= own_pages_bytes_min && class_of(capacity) < class_count ? &own_pages()
                                                                             : nullptr;
}

}  // namespace

void spoil_freed_buffers(bool spoils) { spoils_freed = spoils; }

void set_buffer_source(BufferSource* source) {
  if (empty_pool != nullptr) empty_pool();
  thread_source = source;
}

BufferSource* buffer_source() { return thread_source; }

// Free memory of this thread's source, each piece with its head.
struct Buffer::Pool {
  struct Block : Head {
    BufferOwner* source;      // null: the heap
    bool is_adopted = false;  // the memory may be read-only
  };

  Pool() {
    empty_pool = [] { pool().empty(); };
  }
  ~Pool() {
    empty();
    empty_pool = nullptr;
  }
  void empty() {
    for (auto& list : free) {
      for (Block* block : list) destroy(block);
      list.clear();
    }
  }
  static Block* make(size_t size_bytes, size_t capacity) {
    BufferSource* source = source_for(capacity);
    std::byte* memory = source == nullptr ? nullptr : source->take(capacity);
    if (memory == nullptr) {
      source = nullptr;
      memory = static_cast<std::byte*>(std::aligned_alloc(alignment, capacity));
      SP_ASSERT(memory != nullptr);
    }
    return new Block{{memory, size_bytes, capacity, 1}, source};
  }
  static void destroy(Block* block) {
    if (block->source != nullptr)
      block->source->give_back(block->memory, block->capacity);
    else
      std::free(block->memory);
    delete block;
  }

  std::array<std::vector<Block*>, class_count> free;
};

Buffer::Pool& Buffer::pool() {
  thread_local Pool instance;
  return instance;
}

Buffer Buffer::allocate(size_t size_bytes) {
  SP_ASSERT_OP(size_bytes, <=, limits::buffer_bytes_max);
  const size_t index = size_bytes == 0 ? 0 : class_of(size_bytes);
  if (index < class_count) {
    auto& free = pool().free[index];
    if (!free.empty()) {
      Head* const head = free.back();
      free.pop_back();
      head->size = size_bytes;
      head->references = 1;
      return Buffer(head);
    }
  }
  return Buffer(Pool::make(size_bytes, alignment << index));
}

Buffer Buffer::zeroed(size_t size_bytes) {
  Buffer buffer = allocate(size_bytes);
  std::memset(buffer.data(), 0, size_bytes);
  return buffer;
}

Buffer Buffer::copy_of(Bytes bytes) {
  Buffer buffer = allocate(bytes.size());
  if (!bytes.empty()) std::memcpy(buffer.data(), bytes.data(), bytes.size());
  return buffer;
}

Buffer Buffer::adopt(MutableBytes memory, BufferOwner& owner) {
  return Buffer(new Pool::Block{{memory.data(), memory.size(), memory.size(), 1}, &owner, true});
}

void Buffer::give_back(Head* head) noexcept {
  auto* const block = static_cast<Pool::Block*>(head);
  if (block->is_adopted) return Pool::destroy(block);
  if (spoils_freed) std::memset(head->memory, 0xdb, head->size);
  const size_t index = class_of(block->capacity);
  if (index < class_count && block->source == source_for(block->capacity)) {
    auto& free = pool().free[index];
    if (free.size() < buffers_kept_per_size) {
      free.push_back(block);
      return;
    }
  }
  Pool::destroy(block);
}

}  // namespace sp
