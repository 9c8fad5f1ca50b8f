// Bounds of the store: what no queue, round or share of it exceeds.
#pragma once
#include <chrono>
#include <cstdint>

namespace sp::store {

constexpr uint32_t round_pages_max = 64;     // log pages of one round; fewer where the log is small
constexpr uint32_t round_blocks_max = 2048;  // calls are taken into a round until it has so many
constexpr uint32_t capped_blocks_max = 16;   // a round with more is sealed
constexpr uint32_t capped_calls_max = 32;
// A round of more commands is written to the cache of a drive that has one, and flushed.
constexpr uint32_t durable_commands_max = 2;
// Free space is discarded in aligned pieces of 1 MiB, after one to two times this delay.
constexpr uint32_t discard_stretch_slots = 256;
constexpr auto discard_delay = std::chrono::minutes(30);
// Blocks that a set or volume which is removed loses with each round; an object counts as some
// more.
constexpr uint32_t removal_blocks_max = 16384;
// Until decisions, and the proof that the last round was whole, are written when nothing else is.
constexpr auto lazy_delay = std::chrono::milliseconds(20);
constexpr uint32_t home_batch_pages = 256;  // table pages written home at a time, at the most
// Upkeep of the log goes in small pieces, so that no call waits long for it, unless it falls
// behind: table pages in one turn beside those that keep up with the writes, and log pages in one
// round.
constexpr uint32_t gentle_home_pages = 8;
constexpr uint32_t gentle_reclaim_pages = 8;
// Objects that a saved index is told of in one turn, as long as they fill no chunk.
constexpr uint32_t index_turn_objects = 256;
// Slot table entries in memory, where the table has more; about 2 GiB of data take 16 MiB.
constexpr uint64_t table_bytes_max = 64ull << 20;
constexpr size_t relief_pages_max = 4096;  // written home at a time to make room for others
// Checksums in memory (sums.h), for each TiB of the disk: enough for all of its blocks. Only the
// blocks from which the disk answers reads take any.
constexpr uint64_t sums_bytes_per_tib = 2100ull << 20;
// The sweep that learns them reads so many table pages at a time, and passes over no more than so
// many that were never written. Then it pauses, for a multiple of the time that this has taken.
constexpr size_t sweep_batch_pages = 32;
constexpr uint32_t sweep_looked_max = 8192;
constexpr auto sweep_pause = std::chrono::milliseconds(1);  // at least
constexpr int sweep_pause_factor = 3;
// Of the blocks of a disk, what recovering copies and columns may fill. The rest is for overwrites
// and discards (serve/marks.h).
constexpr uint32_t share_for_recovery_percent = 97;
constexpr uint32_t operations_share_of_log = 32;  // client operations, remembered: a 32nd
// A write of so many blocks looks for adjacent slots.
constexpr uint32_t adjacent_blocks_min = 16;
// A group with so many breaks (block_map.h) is worth packing, and with the second number even if it
// may soon be written again.
constexpr uint32_t scattered_breaks = 4, badly_scattered_breaks = 16;
constexpr uint32_t free_cells_percent = 6;  // of the free space, which packing keeps in whole cells
// One command reads across so many unwanted slots.
constexpr uint32_t client_gap_slots = 2, layered_gap_slots = 8, background_gap_slots = 16;
// A write of so many blocks goes ahead of its round, if one of the last writes was smaller.
constexpr uint32_t ahead_blocks_min = 32, writes_ahead_per_small_one = 256;
constexpr size_t held_calls_max = 128;  // with more, no further write goes ahead
// The objects of a disk are limited, because each takes memory. The old limits hold while older
// programs may open the disk, see Options::has_thin_objects.
constexpr uint64_t objects_min = 16384, slots_per_object_least = 12;
constexpr uint64_t old_objects_min = 4096, old_slots_per_object_least = 64;

}  // namespace sp::store
