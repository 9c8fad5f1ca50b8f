#include "storage/disk/init.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>

#include "platform/base/limits.h"
#include "platform/base/units.h"
#include "storage/disk/discover.h"
#include "storage/disk/foreign.h"
#include "storage/disk/journal_init.h"
#include "storage/disk/large_drives.h"

namespace sp::disk {

namespace {

// "cluster-disk:" and a disk's number or uuid is only that disk, or one whose superblocks cannot be
// read any more.
bool is_named(const Holding& holding, const std::string& name) {
  if (name == holding.name) return true;
  if (!holding.ours || !name.starts_with(holding.name + ":")) return false;
  const Superblock& there = holding.superblock;
  const std::string which = name.substr(holding.name.size() + 1);
  return there.disk == 0 || which == std::to_string(there.disk) ||
         which == fmt::format("{:016x}", there.uuid);
}

Status check_disk_size(uint64_t device_bytes) {
  SP_CHECK(plan_layout_with_rest(device_bytes));
  return {};
}

class Initialiser : public std::enable_shared_from_this<Initialiser> {
 public:
  Initialiser(io::Host& host, const InitRequest& request, Callback<void(Result<Superblock>)> done)
      : host_(host), request_(request), done_(std::move(done)) {}

  void run() {
    Status opened = take_device();
    if (!opened.ok()) {
      finish(std::move(opened).error());
      return;
    }
    probe(host_, *disk_, [self = shared_from_this()](Result<std::vector<Holding>> holds) {
      Status free = holds.ok() ? self->make_free(std::move(*holds)) : std::move(holds).error();
      if (free.ok())
        self->write();
      else
        self->finish(std::move(free).error());
    });
  }

 private:
  Status take_device() {
    if (const std::string user = device_user(request_.path); !user.empty())
      return Error(Code::refused, request_.path + " is in use (" + user + "): release it first");
    io::OpenOptions options;
    options.mode =
        request_.dry_run ? io::OpenOptions::Mode::read_only : io::OpenOptions::Mode::read_write;
    auto disk = host_.disks.open(request_.path, options);
    if (request_.create_bytes) {
      if (disk.ok())
        return Error(
            Code::exists,
            request_.path + " exists: remove it, or leave out --size to format it as it is");
      if (disk.error().code() != Code::not_found) return std::move(disk).error();
      SP_CHECK(request_.as_journal ? journal::check_size(*request_.create_bytes)
                                   : check_disk_size(*request_.create_bytes));
      if (request_.dry_run)
        return Error(Code::not_found, request_.path + " would be made with " +
                                          std::to_string(*request_.create_bytes) + " bytes");
      options.mode = io::OpenOptions::Mode::create;
      options.size_bytes = *request_.create_bytes;
      disk = host_.disks.open(request_.path, options);
    } else if (!disk.ok() && disk.error().code() == Code::not_found) {
      return std::move(disk).error().with("to make a file, give --size");
    }
    if (!disk.ok()) return std::move(disk).error();
    disk_ = std::move(disk).value();
    if (request_.clear_only) return {};
    if (request_.as_journal) return journal::check_size(disk_->size_bytes());
    SP_TRY(layout_, plan_layout_with_rest(disk_->size_bytes()));
    return {};
  }

  void warn_if_large() const {
    if (layout_.device_bytes <= disk_bytes_advised) return;
    if (!plan_layout(layout_.device_bytes).ok()) {
      host_.log.warning(
          fmt::format("{} has {}, but one disk holds only {} of data, and the rest stays unused. "
                      "Split it with --parts {} to use all of it",
                      request_.path, format_size(layout_.device_bytes),
                      format_size(layout_.data_bytes), parts_advised(layout_.device_bytes)),
          {});
      return;
    }
    host_.log.warning(
        fmt::format("{} is one disk of {} for {} of data. Above {} a server needs up to 1 GiB more "
                    "memory for each TiB; {} parts avoid that (--parts)",
                    request_.path, format_size(layout_.device_bytes),
                    format_size(layout_.data_bytes), format_size(disk_bytes_advised),
                    parts_advised(layout_.device_bytes)),
        {});
  }

  // Nothing is there, or it may be lost, and is.
  Status make_free(std::vector<Holding> holds) {
    SP_TRY(auto foreign, foreign_holdings(request_.path));
    const bool used_by_others = !foreign.empty();
    merge_holdings(holds, std::move(foreign));
    SP_CHECK(may_overwrite(request_.path, holds, request_.overwrite));
    return used_by_others && !request_.dry_run ? wipe_foreign(request_.path) : Status();
  }

  void write_journal() {
    const journal::Anchor anchor{.cluster = request_.cluster,
                                 .uuid = host_.random.number() | 1,
                                 .ring_pages = journal::ring_pages_for(disk_->size_bytes()),
                                 .disk = request_.disk};
    const Superblock made{.cluster = request_.cluster,
                          .disk = request_.disk,
                          .layout = {.device_bytes = disk_->size_bytes()},
                          .journal = {.uuid = anchor.uuid}};
    if (request_.dry_run) return finish(made);
    journal::format(*disk_, anchor, [self = shared_from_this(), made](const Status& status) {
      status.ok() ? self->finish(made) : self->finish(Error(status.error()).with("formatting"));
    });
  }

  void write() {
    if (request_.as_journal && !request_.clear_only) return write_journal();
    warn_if_large();
    FormatOptions options;
    options.cluster = request_.cluster;
    options.disk = request_.disk;
    options.write_in_full = request_.write_in_full;
    options.journal = request_.journal;
    options.progress = request_.progress;
    options.layout = layout_;
    options.encrypt_for = request_.encrypt_for;
    if (request_.dry_run || request_.clear_only) {
      Superblock planned;
      planned.cluster = request_.cluster;
      planned.disk = request_.disk;
      planned.layout = layout_;
      finish(planned);
      return;
    }
    format(host_, *disk_, options,
           [self = shared_from_this()](Result<Superblock> made) { self->finish(std::move(made)); });
  }

  // In a turn of its own: the disk may be in the middle of a completion.
  void finish(Result<Superblock> result) {
    host_.reactor.post([self = shared_from_this(),
                        outcome = std::make_unique<Result<Superblock>>(std::move(result))] {
      self->disk_.reset();
      self->done_.call_once(std::move(*outcome));
    });
  }

  io::Host& host_;
  InitRequest request_;
  Callback<void(Result<Superblock>)> done_;
  Layout layout_;
  std::unique_ptr<io::Disk> disk_;
};

}  // namespace

Status may_overwrite(const std::string& path, const std::vector<Holding>& holds,
                     const std::vector<std::string>& allowed) {
  std::string found;
  std::string words;
  for (const Holding& holding : holds) {
    const auto names_it = [&holding](const std::string& name) { return is_named(holding, name); };
    if (std::ranges::any_of(allowed, names_it)) continue;
    for (const std::string& name : allowed)
      if (name.starts_with(holding.name + ":"))
        return Error(
            Code::refused,
            fmt::format("{} holds {}, which is not {}: the device may have another name by "
                        "now; see 'sp-disk-scan'",
                        path, holding.description, name));
    found += (found.empty() ? "" : " and ") + holding.description;
    words += " --force-overwrite " + holding.name;
  }
  if (found.empty()) return {};
  return Error(Code::refused, path + " holds " + found + ": to lose it, add" + words);
}

void initialise(io::Host& host, const InitRequest& request,
                Callback<void(Result<Superblock>)> done) {
  std::make_shared<Initialiser>(host, request, std::move(done))->run();
}

}  // namespace sp::disk
