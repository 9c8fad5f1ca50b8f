#include "tools/offline/disk_making.h"

#include <filesystem>

#include "platform/io/drive_name.h"
#include "platform/io/linux/real_host.h"
#include "tools/cli/progress.h"

namespace sp {

namespace {

std::function<void(uint64_t, uint64_t)> progress_of(const std::string& path) {
  constexpr uint64_t shown_each_bytes = 256 << 20;
  return [path, next = shown_each_bytes](uint64_t done, uint64_t total) mutable {
    if (done < next) return;
    next += shown_each_bytes;
    cli::show_progress(path + ": " + cli::progress_text(done, total) +
                       " zeroed (--sparse omits this)");
  };
}

Result<disk::JournalBinding> make_journal_of(const disk::InitRequest& of_disk,
                                             const std::string& path,
                                             const disk::InitialiseNow& initialise_now) {
  std::error_code failure;
  const std::string whole =
      io::file_below(path) == path ? std::filesystem::absolute(path, failure).string() : path;
  if (whole.size() > disk::JournalBinding::path_bytes_max)
    return Error(Code::invalid, "--journal: the path has more than 255 bytes");
  if (std::filesystem::equivalent(io::file_below(path), io::file_below(of_disk.path), failure))
    return Error(Code::invalid, "--journal: a disk cannot be its own journal");
  if (!std::filesystem::exists(io::file_below(path), failure))
    return Error(Code::not_found, "--journal: " + path +
                                      " does not exist. 'sp-disk-init --as-journal --size 257M' "
                                      "creates a file for it");
  disk::InitRequest request{.path = path,
                            .cluster = of_disk.cluster,
                            .disk = of_disk.disk,
                            .dry_run = true,
                            .overwrite = of_disk.overwrite,
                            .as_journal = true};
  request.overwrite.emplace_back(disk::spare_journal_holding);
  SP_CHECK(initialise_now(request));
  disk::InitRequest trial = of_disk;
  trial.dry_run = true;
  // A file that is yet to be created is not found.
  if (auto tried = initialise_now(trial);
      !tried.ok() && !(of_disk.create_bytes && tried.error().code() == Code::not_found))
    return std::move(tried).error();
  request.dry_run = of_disk.dry_run;
  SP_TRY(const disk::Superblock made, initialise_now(request));
  disk::JournalBinding binding{.uuid = made.journal.uuid, .generation = 1};
  binding.set_path(whole);
  return binding;
}

}  // namespace

Result<std::vector<disk::MadeDisk>> make_disks(disk::InitRequest request,
                                               std::optional<uint64_t> parts,
                                               const std::string& journal_path) {
  SP_TRY(const auto host,
         io::RealHost::create({.name = "sp-disk-init", .log_least = LogLevel::warning}));
  const auto initialise_now = [&host](disk::InitRequest one) {
    if (one.write_in_full) one.progress = progress_of(one.path);
    std::optional<Result<disk::Superblock>> made;
    disk::initialise(host->host(), one,
                     [&made](Result<disk::Superblock> result) { made = std::move(result); });
    host->run_until([&made] { return made.has_value(); }, std::chrono::hours(24 * 365));
    cli::clear_progress();
    return std::move(*made);
  };
  if (request.as_journal) request.overwrite.emplace_back(disk::spare_journal_holding);
  if (!journal_path.empty()) {
    SP_TRY(request.journal, make_journal_of(request, journal_path, initialise_now));
  }
  if (parts) return disk::initialise_parts(request, static_cast<uint32_t>(*parts), initialise_now);
  SP_TRY(const disk::Superblock made, initialise_now(request));
  return std::vector<disk::MadeDisk>{{request.path, made}};
}

}  // namespace sp
