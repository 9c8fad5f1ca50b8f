// Get Log Page (Base 5.1.12), and what discovery tells.
#include "access/nvmf/controller.h"
#include "access/nvmf/server_impl.h"

namespace sp::nvmf {
namespace {

constexpr uint32_t retain_event = 1u << 15, discovery_entry_bytes = 1024;
constexpr uint8_t ana_optimized = 1, ana_inaccessible = 3;

Page effects_log() {
  constexpr uint32_t supported = 1, changes_blocks = 2, io_begins = 1024;
  Page page(4096);
  for (const size_t opcode : {admin::get_log, admin::identify, admin::abort, admin::set_features,
                              admin::get_features, admin::event_request, admin::keep_alive})
    page.put<uint32_t>(4 * opcode, supported);
  for (const size_t opcode : {nvm::flush, nvm::read, nvm::compare, nvm::verify, nvm::register_key,
                              nvm::report, nvm::acquire, nvm::release})
    page.put<uint32_t>(io_begins + 4 * opcode, supported);
  for (const size_t opcode : {nvm::write, nvm::write_zeroes, nvm::manage_dataset})
    page.put<uint32_t>(io_begins + 4 * opcode, supported | changes_blocks);
  return page;
}

Page health_log(const wire::TargetSession& counts) {
  constexpr uint64_t unit_bytes = 512'000;
  Page page(512);
  page.put<uint8_t>(3, 100);  // per cent of spare room
  page.put<uint64_t>(32, (counts.bytes_read + unit_bytes - 1) / unit_bytes);
  page.put<uint64_t>(48, (counts.bytes_written + unit_bytes - 1) / unit_bytes);
  page.put<uint64_t>(64, counts.reads);
  page.put<uint64_t>(80, counts.writes);
  return page;
}

}  // namespace

void Controller::get_log(Command& command) {
  const Submission entry = command.entry;
  Queue& queue = *command.queue;
  const auto id = static_cast<uint8_t>(entry.dw10);
  const uint64_t size = (uint64_t{entry.dw10 >> 16 | entry.dw11 << 16} + 1) * 4;
  const uint64_t offset = entry.dw12 | uint64_t{entry.dw13} << 32;
  if (size != entry.data_size) return queue.finish(command, Answer::invalid_data_size);
  const std::optional<Page> page = log_of(id, entry.dw10 >> 8 & 0x7f);
  if (!page) return queue.finish(command, Answer::invalid_log_page);
  // A host may read the ANA log in pieces, up to the size that it can have at most.
  if (offset % 4 != 0 || (offset > page->bytes().size() && id != log_page::ana))
    return queue.finish(command, Answer::invalid_field);
  queue.give_page(command, page->bytes().subspan(std::min<uint64_t>(offset, page->bytes().size())));
  if (id == log_page::reservation && !notices_.empty()) notices_.pop_front();
  if ((entry.dw10 & retain_event) == 0) was_read(id);
}

void Controller::was_read(uint8_t page) {
  Event* const event = event_of(page);
  if (event == nullptr) return;
  if (page == log_page::changed_namespaces) changed_namespaces_.clear();
  event->told = false;
  event->due = page == log_page::reservation && !notices_.empty();
  tell_events();
}

std::optional<Page> Controller::log_of(uint8_t id, uint8_t specific) const {
  if (discovery_ != (id == log_page::discovery)) return std::nullopt;
  Page page;
  switch (id) {
    case log_page::errors: return Page(64);
    case log_page::health: return health_log(counts_);
    case log_page::effects: return effects_log();
    case log_page::ana: return ana_log((specific & 1) != 0);
    case log_page::firmware:
      page.put<uint8_t>(page.grow(512), 1);
      page.put_text(8, 8, std::string(firmware_revision));
      return page;
    case log_page::changed_namespaces:
      for (const uint32_t nsid : changed_namespaces_) page.put<uint32_t>(page.grow(4), nsid);
      page.grow(4096 - page.bytes().size());
      return page;
    case log_page::reservation:
      page.grow(64);
      if (notices_.empty()) return page;
      page.put<uint64_t>(0, notices_.front().count);
      page.put<uint8_t>(8, notices_.front().type);
      page.put<uint8_t>(9, static_cast<uint8_t>(notices_.size() - 1));
      page.put<uint32_t>(12, notices_.front().nsid);
      return page;
    case log_page::discovery:
      page.put<uint64_t>(page.grow(discovery_entry_bytes), discovery_generation_);
      page.put<uint64_t>(8, discovery_entries_.bytes().size() / discovery_entry_bytes);
      page.put_bytes(page.grow(discovery_entries_.bytes().size()), discovery_entries_.bytes());
      return page;
    default: return std::nullopt;
  }
}

Page Controller::ana_log(bool groups_only) const {
  Page page(16);
  uint16_t count = 0;
  for (uint32_t nsid = 1; nsid < namespaces_.size(); ++nsid) {
    const Namespace* const space = find(nsid);
    if (space == nullptr) continue;
    ++count;
    const size_t group = page.grow(32);
    page.put<uint32_t>(group, nsid);
    page.put<uint32_t>(group + 4, groups_only ? 0 : 1);
    page.put<uint64_t>(group + 8, space->ana_changes);
    page.put<uint8_t>(group + 16, space->access ? ana_optimized : ana_inaccessible);
    if (!groups_only) page.put<uint32_t>(page.grow(4), nsid);
  }
  page.put<uint64_t>(0, ana_changes_);
  page.put<uint16_t>(8, count);
  return page;
}

Page Controller::discovery_entries(const target::Group& group) const {
  Page page;
  if (!server_.may_use_something(group, who_)) return page;
  for (const target::Portal& portal : group.portals) {
    std::string ip = portal.address.host;
    if (ip == "0.0.0.0" || ip == "::") ip = portal.name == who_.portal ? who_.local_ip : "";
    if (portal.of_group || ip.empty()) continue;
    const size_t entry = page.grow(discovery_entry_bytes);
    page.put<uint8_t>(entry, 3);                                              // TRTYPE: TCP
    page.put<uint8_t>(entry + 1, ip.find(':') == std::string::npos ? 1 : 2);  // ADRFAM
    page.put<uint8_t>(entry + 2, 2);  // SUBTYPE: a subsystem with namespaces
    // TREQ: no need of flow control, and no word of TLS: nvme-cli 2.3 tries it at "not required".
    page.put<uint8_t>(entry + 3, 4);
    page.put<uint16_t>(entry + 4, portal.number);
    page.put<uint16_t>(entry + 6, 0xffff);  // any controller
    page.put<uint16_t>(entry + 8, queue_entries_max);
    page.put_text(entry + 32, 32, std::to_string(portal.address.port));
    page.put_bytes(entry + 256, as_bytes(group.subsystem));
    page.put_text(entry + 512, 256, ip);
  }
  return page;
}

}  // namespace sp::nvmf
