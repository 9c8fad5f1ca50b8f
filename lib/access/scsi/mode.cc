// Mode pages (SPC-4 7.5, SBC-4 6.5). A host can change two bits, for its own nexus: D_SENSE and
// SWP.
#include "access/scsi/server.h"

namespace sp::scsi {
namespace {

constexpr uint8_t recovery_page = 0x01, caching_page = 0x08, control_page = 0x0a;
constexpr uint8_t exceptions_page = 0x1c, all_pages = 0x3f;
constexpr uint8_t mode_pages[] = {recovery_page, caching_page, control_page, exceptions_page};
constexpr uint8_t d_sense = 0x04, swp = 0x08;  // in bytes 2 and 4 of the control page

// With `mask`, the bits that can be changed. Empty: there is no such page.
Page mode_page(uint8_t code, const Server::Modes& modes, bool mask = false) {
  if (std::ranges::find(mode_pages, code) == std::end(mode_pages)) return Page();
  Page page(code == caching_page ? 20 : 12);
  page.set(0, 1, code).count_rest(1, 1);
  if (code == control_page && mask) page.set(2, 1, d_sense).set(4, 1, swp);
  if (mask) return page;
  if (code == recovery_page) page.set(2, 1, 0xc0);    // AWRE, ARRE
  if (code == exceptions_page) page.set(2, 1, 0x08);  // DEXCPT
  if (code == control_page) {
    page.set(2, 1, 0x22 | (modes.descriptor_sense ? d_sense : 0));  // a task set a nexus; GLTSD
    page.set(3, 1, 0x10);                                           // tasks may be reordered
    page.set(4, 1, modes.write_protect ? swp : 0);
    page.set(8, 2, 0xffff);  // BUSY may last
  }
  return page;
}

Page block_descriptor(const Server& server, bool is_long) {
  if (is_long) return Page().add(8, server.blocks()).add(8, target::sector_bytes);
  return Page()
      .add(4, std::min<uint64_t>(server.blocks(), UINT32_MAX))
      .add(4, target::sector_bytes);
}

// Into `modes`, or why not.
std::optional<Sense> select_pages(Octets pages, Server::Modes& modes) {
  while (!pages.empty()) {
    if (pages.size() < 2) return sense::list_length;
    const uint8_t code = pages[0] & 0x7f;  // with SPF, which no page has
    const Page present = mode_page(code, modes), mask = mode_page(code, modes, true);
    if (present.size() != size_t{2} + pages[1]) return sense::invalid_parameter;
    if (pages.size() < present.size()) return sense::list_length;
    for (size_t i = 2; i < present.size(); ++i)
      if (((pages[i] ^ present.octets()[i]) & ~mask.octets()[i]) != 0)
        return sense::invalid_parameter;
    if (code == control_page) modes = {(pages[2] & d_sense) != 0, (pages[4] & swp) != 0};
    pages = pages.subspan(present.size());
  }
  return std::nullopt;
}

}  // namespace

void mode_sense(Server& server, Job& job) {
  enum Values : uint8_t { current, changeable, defaults, saved };
  const Octets cdb = job.cdb();
  const bool ten = cdb_size(cdb[0]) == 10, is_long = ten && (cdb[1] & 0x10) != 0;
  const uint8_t values = cdb[2] >> 6, code = cdb[2] & 0x3f;
  if (values == saved) return server.fail(job, sense::cannot_save);
  if (code != all_pages && mode_page(code, {}).size() == 0)
    return server.fail(job, sense::invalid_field(2));
  if (cdb[3] != 0 && cdb[3] != 0xff) return server.fail(job, sense::invalid_field(3));
  Page page(ten ? 8 : 4);
  page.set(ten ? 3 : 2, 1, 0x10 | (server.write_protection() ? 0x80 : 0));  // DPOFUA, WP
  if ((cdb[1] & 0x08) == 0) {
    const Page descriptor = block_descriptor(server, is_long);
    if (is_long) page.set(4, 1, 1);
    page.set(ten ? 7 : 3, 1, descriptor.size()).add(descriptor);
  }
  const Server::Modes modes = values == defaults ? Server::Modes() : server.modes;
  for (const uint8_t each : mode_pages)
    if (code == all_pages || code == each) page.add(mode_page(each, modes, values == changeable));
  server.answer(job, page.count_rest(0, ten ? 2 : 1), ten ? field(cdb, 7, 2) : cdb[4]);
}

// Nothing changes unless the whole list is right.
void mode_select(Server& server, Job& job) {
  const Octets cdb = job.cdb(), list = octets_of(job.data);
  const bool ten = cdb_size(cdb[0]) == 10, saves = (cdb[1] & 1) != 0;
  if (saves) return server.fail(job, sense::invalid_field(1));
  if (job.reply.wanted_bytes == 0) return server.answer(job);
  const size_t header = ten ? 8 : 4;
  if (list.size() < header || list.size() != job.reply.wanted_bytes)
    return server.fail(job, sense::list_length);
  const size_t descriptor = ten ? field(list, 6, 2) : list[3];
  if (list.size() < header + descriptor) return server.fail(job, sense::list_length);
  if (descriptor != 0) {
    const bool is_long = ten && (list[4] & 1) != 0;
    const Page present = block_descriptor(server, is_long);
    if (descriptor != present.size()) return server.fail(job, sense::invalid_parameter);
    const size_t half = descriptor / 2;
    const uint64_t blocks = field(list, header, half);
    if ((blocks != 0 && blocks != field(present.octets(), 0, half)) ||
        field(list, header + half, half) != target::sector_bytes)
      return server.fail(job, sense::invalid_parameter);
  }
  const Octets pages = list.subspan(header + descriptor);
  if (!pages.empty() && (cdb[1] & 0x10) == 0)
    return server.fail(job, sense::invalid_field(1));  // PF
  Server::Modes modes = server.modes;
  if (const auto why = select_pages(pages, modes)) return server.fail(job, *why);
  server.modes = modes;
  server.answer(job);
}

}  // namespace sp::scsi
