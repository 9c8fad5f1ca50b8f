// sp-volume sparsify: gives back the place of blocks that hold nothing but zeros.
#include <fmt/format.h>

#include "backup/stream/sparsify.h"
#include "platform/base/units.h"
#include "tools/cli/exit_code.h"
#include "tools/volume/image_verbs.h"
#include "tools/volume/volume_work.h"

namespace sp::replicate {

namespace {

struct Running {
  std::unique_ptr<VolumeWork> work;
  std::unique_ptr<Sparsifying> sparsifying;  // destroyed before it
};

}  // namespace

int sparsify(cli::Remote& remote, const std::string& name) {
  const auto row = remote.get("Volume/" + api::path_part(name));
  if (!row.ok()) return remote.failed(row.error());
  const api::Value& found = row->elements().empty() ? *row : row->elements().front();
  const WorkOptions options{.volume = "~" + found["visibleVolumeId"].text_or_empty(),
                            .rights = map::Rights::read_write,
                            .program = "sp-volume sparsify",
                            .size_bytes = static_cast<uint64_t>(found["size"].integer_or_zero())};
  uint64_t zeros_bytes = 0;
  const int code = run_work("sp-volume", [&](cli::Daemon& daemon) -> Result<std::shared_ptr<void>> {
    auto running = std::make_shared<Running>();
    Running* const raw = running.get();
    auto begin = [raw, &zeros_bytes](client::Standalone& attached) {
      raw->sparsifying =
          std::make_unique<Sparsifying>(raw->work->host(), attached.volume(), attached.volume(),
                                        [raw, &zeros_bytes](Status done) {
                                          zeros_bytes = raw->sparsifying->zeros_bytes();
                                          raw->work->end(std::move(done));
                                        });
    };
    SP_TRY(raw->work, VolumeWork::start(daemon, remote, options, std::move(begin), [raw] {
             return raw->sparsifying ? raw->sparsifying->position() : 0;
           }));
    return std::shared_ptr<void>(std::move(running));
  });
  if (code == cli::exit_done)
    fmt::print("volume {}: {} of zeros take no place any more\n", name, format_size(zeros_bytes));
  return code;
}

}  // namespace sp::replicate
