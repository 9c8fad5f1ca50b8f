#include "storage/serve/log_report.h"

#include <set>

#include "platform/base/checksum.h"
#include "storage/serve/repair.h"

namespace sp::serve {

namespace {

// Reads one piece after the other.
struct LogReport : std::enable_shared_from_this<LogReport> {
  struct Piece {
    DiskId disk = 0;
    ObjectId object;
    uint16_t first_block = 0;
  };

  explicit LogReport(Context& context_) : context(context_) {}

  void plan(const wire::AskLogs& question) {
    const VolumeFacts& volume = context.volume(question.volume);
    const auto* const attachment = volume.attachment(question.attachment.client);
    if (attachment == nullptr || attachment->generation != question.attachment.generation) return;
    reply.is_verified = true;
    set = volume.striping.set_of(question.object);
    std::vector<VolumeId> layers = volume.stand.below;
    layers.push_back(volume.stand.layer);
    for (const auto& [id, disk] : context.disks) {
      if (disk->failed) continue;
      for (const VolumeId layer : layers) plan_object(*disk, {layer, question.object});
    }
    if (!pieces.empty()) memory = Buffer::allocate(limits::io_bytes_max);
  }

  void plan_object(const LocalDisk& disk, ObjectId object) {
    for (uint32_t at = 0; at < limits::blocks_per_object; at += limits::io_blocks_max) {
      store::BlockSet present;
      disk.store->add_present(object, static_cast<uint16_t>(at), limits::io_blocks_max, present);
      if (present.any()) pieces.push_back({disk.id, object, static_cast<uint16_t>(at)});
    }
  }

  void go_on() {
    if (pieces.empty()) return answer();
    const Piece piece = pieces.back();
    pieces.pop_back();
    LocalDisk* const disk = context.disk(piece.disk);
    if (disk == nullptr) {
      reply.is_verified = false;
      return answer();
    }
    disk->store->read(
        piece.object, piece.first_block, limits::io_blocks_max, memory.mutable_bytes(),
        [self = shared_from_this(), piece](const Result<std::vector<store::BlockRead>>& read) {
          if (!read.ok()) self->read_failed(piece, read.error());
          self->go_on();
        });
  }

  void read_failed(const Piece& piece, const Error& error) {
    LocalDisk* const disk = context.disk(piece.disk);
    // A block that came here without its content is no fault of this drive.
    if (disk == nullptr || error.code() != Code::damaged || !disk->store->lost(0, 1).empty()) {
      reply.is_verified = false;
      return;
    }
    damaged.insert(piece.disk);
    mend_block(context, *disk, set, piece.object, piece.first_block, limits::io_blocks_max);
  }

  void answer() {
    for (const auto& [id, disk] : context.disks) {
      if (disk->failed) continue;
      const store::LogMarks marks = disk->store->log_marks();
      reply.disks.push_back(
          {id, disk->uuid, mix64(context.self.start_id) ^ static_cast<uint64_t>(marks.opened_ns),
           marks.session, marks.opened_at, marks.durable_to, marks.rounds, marks.round_ns,
           marks.round_bytes, disk->keeper ? disk->keeper->notes().blocks_repaired : 0,
           damaged.contains(id)});
    }
    done(reply);
  }

  Context& context;
  std::function<void(const wire::LogsReply&)> done;
  wire::LogsReply reply;
  SetId set;
  std::vector<Piece> pieces;
  Buffer memory;
  std::set<DiskId> damaged;
};

}  // namespace

void report_logs(Context& context, const wire::AskLogs& question,
                 std::function<void(const wire::LogsReply&)> done) {
  const auto report = std::make_shared<LogReport>(context);
  report->done = std::move(done);
  if (question.volume != 0) report->plan(question);
  report->go_on();
}

}  // namespace sp::serve
