#include "tools/volume/source_size_linux.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <vector>

#include "backup/stream/fd_stream_linux.h"
#include "backup/stream/fit.h"
#include "backup/stream/zeros.h"
#include "platform/io/waits.h"

namespace sp::replicate {

// The import itself reports a file that cannot be read.
Task<uint64_t> least_bytes_of_image(io::Reactor& reactor, std::string path, uint64_t free_bytes) {
  constexpr uint64_t stat_block_bytes = 512;
  constexpr off_t block = limits::block_bytes;
  uint64_t bytes = 0;
  struct stat facts {};
  if (path == "-" || stat(path.c_str(), &facts) != 0 || !S_ISREG(facts.st_mode) ||
      static_cast<uint64_t>(facts.st_blocks) * stat_block_bytes <= free_bytes)
    co_return bytes;
  const OwnFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  std::vector<std::byte> piece(limits::io_bytes_max);
  for (off_t at = lseek(file.number(), 0, SEEK_DATA); at >= 0;) {
    at -= at % block;
    const ssize_t size = pread(file.number(), piece.data(), piece.size(), at);
    if (size < block) break;
    for (off_t inside = 0; inside + block <= size; inside += block)
      if (!is_zero(Bytes(piece).subspan(static_cast<size_t>(inside), block))) bytes += block;
    at = lseek(file.number(), at + size, SEEK_DATA);
    SP_AWAIT_DONE(io::next_turn(reactor));
  }
  co_return bytes;
}

uint64_t least_bytes_of_input() {
  struct stat facts {};
  if (fstat(STDIN_FILENO, &facts) != 0 || !S_ISREG(facts.st_mode)) return 0;
  const off_t at = lseek(STDIN_FILENO, 0, SEEK_CUR);
  return at < 0 || at > facts.st_size ? 0
                                      : least_content_of(static_cast<uint64_t>(facts.st_size - at));
}

}  // namespace sp::replicate
