// sp-snap diff: the ranges of a snapshot that hold something, or that differ from another one, as
// they are found: however many there are, none is kept.
#include <fmt/format.h>

#include "backup/stream/scan.h"
#include "tools/cli/exit_code.h"
#include "tools/cli/progress.h"
#include "tools/volume/stream_verbs.h"
#include "tools/volume/volume_work.h"

namespace sp::replicate {

namespace {

// Without exceptions: whether it was written is looked at when there is no more.
template <class... Values>
void print(fmt::format_string<Values...> text, Values&&... values) {
  std::fputs(fmt::format(text, std::forward<Values>(values)...).c_str(), stdout);
}

class Printer {
 public:
  Printer(const cli::OutputOptions& output, bool total) : output_(output), total_(total) {
    if (total_) return;
    if (output.format == cli::Format::json) print("[");
    if (output.no_header) return;
    if (output.format == cli::Format::tsv) print("offset\tsize\ttype\n");
    if (output.format == cli::Format::table) print("{:>16}  {:>10}  TYPE\n", "OFFSET", "SIZE");
  }
  void add(const Range& range) {
    const char* const type = range.is_data ? "data" : "zero";
    (range.is_data ? data_ : zeros_) += range.size;
    const bool first = ranges_++ == 0;
    if (total_) return;
    if (output_.format == cli::Format::json)
      print("{}\n{{\"offset\":{},\"size\":{},\"type\":\"{}\"}}", first ? "" : ",", range.offset,
            range.size, type);
    else if (output_.format == cli::Format::tsv)
      print("{}\t{}\t{}\n", range.offset, range.size, type);
    else
      print("{:>16}  {:>10}  {}\n", range.offset,
            cli::cell_text(cli::Bytes64{range.size}, output_.exact), type);
  }
  void end() {
    if (!total_ && output_.format == cli::Format::json) print("\n]\n");
    if (!total_) return;
    cli::clear_progress();
    cli::Table table({{"ranges", "RANGES"}, {"data", "DATA"}, {"zero", "ZERO"}});
    table.add({ranges_, cli::Bytes64{data_}, cli::Bytes64{zeros_}});
    table.print(output_);
  }

 private:
  const cli::OutputOptions& output_;
  const bool total_;
  uint64_t ranges_ = 0, data_ = 0, zeros_ = 0;
};

struct Running {
  explicit Running(const cli::OutputOptions& output, bool total) : printer(output, total) {}
  void step() {
    scan->next([this](Result<std::optional<Range>> range) {
      if (!range.ok()) return work->end(std::move(range).error());
      if (!*range) {
        printer.end();
        return work->end({});
      }
      printer.add(**range);
      if (std::ferror(stdout) != 0)
        return work->end(Error(Code::io, "standard output cannot be written"));
      position = (*range)->offset + (*range)->size;
      step();
    });
  }
  Printer printer;
  uint64_t position = 0;
  std::unique_ptr<VolumeWork> work;
  std::unique_ptr<Scan> scan;
};

}  // namespace

int diff(cli::Remote& remote, const StreamValues& v) {
  const auto first = find_snapshot(remote, v.snapshot, v.other.empty());
  const auto later = v.other.empty() ? first : find_snapshot(remote, v.other, true);
  for (const auto* found : {&first, &later})
    if (!found->ok()) return remote.failed(found->error());
  const VolumeId since = v.other.empty() ? 0 : first->id;
  return run_work("sp-snap", [&](cli::Daemon& daemon) -> Result<std::shared_ptr<void>> {
    auto running = std::make_shared<Running>(remote.output, v.total);
    Running* const raw = running.get();
    const WorkOptions options{.volume = "~" + std::to_string(later->id),
                              .program = "sp-snap diff",
                              .size_bytes = v.total ? later->size_bytes : 0};
    auto begin = [raw, since](client::Standalone& attached) {
      raw->scan = std::make_unique<Scan>(raw->work->host(), attached.volume(), attached.volume(),
                                         ScanOptions{.since = since, .with_data = false});
      raw->step();
    };
    SP_TRY(raw->work, VolumeWork::start(daemon, remote, options, std::move(begin),
                                        [raw] { return raw->position; }));
    return std::shared_ptr<void>(std::move(running));
  });
}

}  // namespace sp::replicate
