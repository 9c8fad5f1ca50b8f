#include "sim/laws/histories.h"

#include <fmt/format.h>

namespace sp::sim::laws {

Status Author::call(const std::string& path, const std::string& json) {
  const Result<api::Value> answer = one.post(path, json);
  return answer.ok() ? Status() : Status(answer.error());
}

Status Author::create(const std::string& volume, const std::string& template_name,
                      uint32_t object_count) {
  return call("VolumeCreate",
              fmt::format(R"({{"name":"{}","template":"{}","size":{}}})", volume, template_name,
                          uint64_t{object_count} * limits::object_bytes));
}

Status Author::snapshot(const std::string& volume, const std::string& name) {
  return call("VolumeSnapshot/" + volume, fmt::format(R"({{"name":"{}"}})", name));
}

Status Author::clone(const std::string& snapshot, const std::string& name) {
  return call("VolumeCreate", fmt::format(R"({{"name":"{}","parent":"{}"}})", name, snapshot));
}

Status Author::purge_snapshot(const std::string& name) {
  return call("SnapshotDelete/" + name, R"({"now":true})");
}

Status Author::open(const std::string& volume, client::Writer writer) {
  SP_CHECK(close());
  is_open_ = true;
  return visitor.attach(volume, map::Rights::read_write, writer);
}

Status Author::close() { return std::exchange(is_open_, false) ? visitor.detach() : Status(); }

Status Author::write(uint64_t first, uint32_t count) {
  SP_CHECK(visitor.write(first, ++stamp_last_, count));
  for (uint32_t i = 0; i < count; ++i) stamps[first + i] = stamp_last_;
  return {};
}

Status Author::write_each(uint32_t count, uint32_t object_count) {
  for (uint32_t object = 0; object < object_count; ++object)
    SP_CHECK(write(block_at(object, 0), count));
  return {};
}

Status Author::discard_each(uint32_t count) {
  for (uint32_t object = 0; object < objects; ++object) {
    SP_CHECK(visitor.discard(block_at(object, 0), count));
    for (uint32_t i = 0; i < count; ++i) stamps[block_at(object, i)] = 0;
  }
  return {};
}

Status Author::begin(const std::string& volume, const std::string& template_name) {
  SP_CHECK(create(volume, template_name));
  SP_CHECK(open(volume));
  return write_each(blocks);
}

Status Author::verify() {
  for (const auto& [block, stamp] : stamps) {
    SP_TRY(const uint64_t found, visitor.read(block));
    if (found != stamp)
      return broken(fmt::format("block {} has stamp {} instead of {}", block, found, stamp));
  }
  return {};
}

namespace {

Status with_deleted_snapshot(Author& author, uint32_t written_since) {
  SP_CHECK(author.begin("db"));
  SP_CHECK(author.snapshot("db", "old"));
  SP_CHECK(author.write_each(written_since));
  return author.purge_snapshot("old");
}

Status with_two_deleted_snapshots(Author& author) {
  SP_CHECK(author.begin("db"));
  SP_CHECK(author.snapshot("db", "older"));
  SP_CHECK(author.write_each(Author::blocks / 2));
  SP_CHECK(author.snapshot("db", "old"));
  SP_CHECK(author.write_each(3));
  SP_CHECK(author.purge_snapshot("older"));
  return author.purge_snapshot("old");
}

// "base" goes on beside "db", and nothing else is left of their snapshot.
Status clone_of_base(Author& author) {
  SP_CHECK(author.begin("base"));
  SP_CHECK(author.snapshot("base", "image"));
  SP_CHECK(author.clone("image", "db"));
  return author.purge_snapshot("image");
}

Status with_deleted_parent(Author& author) {
  SP_CHECK(clone_of_base(author));
  SP_CHECK(author.open("db"));
  return author.call("VolumeDelete/base", R"({"now":true})");
}

Status with_parent_that_went_on(Author& author) {
  SP_CHECK(clone_of_base(author));
  const auto cloned = author.stamps;
  SP_CHECK(author.write_each(Author::blocks));
  SP_CHECK(author.discard_each(Author::blocks / 2));
  author.stamps = cloned;
  return author.open("db");
}

Status with_revert(Author& author) {
  SP_CHECK(author.begin("db"));
  SP_CHECK(author.snapshot("db", "good"));
  const auto good = author.stamps;
  SP_CHECK(author.write_each(Author::blocks / 2));
  SP_CHECK(author.close());
  SP_CHECK(author.call("VolumeRevert/db", R"({"toSnapshot":"good"})"));
  author.stamps = good;
  SP_CHECK(author.purge_snapshot("good"));
  return author.open("db");
}

Status with_move(Author& author) {
  SP_CHECK(author.begin("db", "work"));
  SP_CHECK(author.call("SpVolumeMove/db", R"({"template":"law"})"));
  SP_CHECK(author.write_each(3));
  const auto has_ended = [&author] {
    const Result<api::Value> moves = author.one.get("SpVolumesMoving");
    return moves.ok() && moves->elements().empty();
  };
  return author.one.await("the move does not end", has_ended, std::chrono::minutes(1));
}

// As a backup comes in: a volume is filled and frozen, and the restored one is its clone.
Status with_restore(Author& author) {
  SP_CHECK(author.create("point"));
  SP_CHECK(author.open("point", client::Writer::incoming));
  SP_CHECK(author.write_each(Author::blocks));
  SP_CHECK(author.close());
  SP_CHECK(author.call("VolumeFreeze/point"));
  SP_CHECK(author.clone("point", "db"));
  SP_CHECK(author.purge_snapshot("point"));
  return author.open("db");
}

Status with_growth(Author& author) {
  SP_CHECK(author.create("db", "law", Author::objects / 2));
  SP_CHECK(author.open("db"));
  SP_CHECK(author.write_each(Author::blocks, Author::objects / 2));
  SP_CHECK(author.snapshot("db", "small"));
  SP_CHECK(author.call("VolumeUpdate/db",
                       fmt::format(R"({{"size":{}}})", Author::objects * limits::object_bytes)));
  SP_CHECK(author.open("db"));
  for (uint32_t object = Author::objects / 2; object < Author::objects; ++object)
    SP_CHECK(author.write(Author::block_at(object, 0), Author::blocks));
  return author.purge_snapshot("small");
}

// The snapshot is still in the trash when the disks begin to fill.
Status with_trash(Author& author) {
  SP_CHECK(author.begin("db"));
  SP_CHECK(author.close());
  SP_CHECK(author.call("VolumeDelete/db"));
  SP_CHECK(author.call("SpVolumeUndelete/db"));
  SP_CHECK(author.open("db"));
  SP_CHECK(author.snapshot("db", "old"));
  SP_CHECK(author.write_each(Author::blocks / 2));
  return author.call("SnapshotDelete/old");
}

constexpr History history_rows[] = {
    {"no history", [](Author& author) { return author.begin("db"); }},
    {"a deleted snapshot", [](Author& author) { return with_deleted_snapshot(author, 3); }},
    {"an emptied snapshot",
     [](Author& author) { return with_deleted_snapshot(author, Author::blocks); }},
    {"two deleted snapshots", with_two_deleted_snapshots},
    {"a deleted parent", with_deleted_parent},
    {"a parent that went on", with_parent_that_went_on},
    {"a revert", with_revert},
    {"a move", with_move},
    {"a restore", with_restore},
    {"a growth", with_growth},
    {"the trash", with_trash},
};

}  // namespace

std::span<const History> histories() { return history_rows; }

}  // namespace sp::sim::laws
