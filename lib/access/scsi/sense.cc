#include "access/scsi/sense.h"

namespace sp::scsi {

Page page_of(const Sense& sense, bool descriptors) {
  constexpr uint8_t valid = 0x80, points_into_cdb = 0xc0;
  Page page(8);
  if (descriptors) {
    page.set(0, 1, 0x72).set(1, 3, sense.code);
    if (sense.information) page.add(2, 0x000a).add(1, valid).add(1, 0).add(8, *sense.information);
    if (sense.cdb_byte)
      page.add(2, 0x0206).add(2, 0).add(1, points_into_cdb).add(2, *sense.cdb_byte).add(1, 0);
  } else {
    page.grow(18).set(0, 1, 0x70).set(2, 1, sense.code >> 16).set(12, 2, sense.code);
    if (sense.information) page.set(0, 1, 0x70 | valid).set(3, 4, *sense.information);
    if (sense.cdb_byte) page.set(15, 1, points_into_cdb).set(16, 2, *sense.cdb_byte);
  }
  page.count_rest(7, 1);
  return page;
}

}  // namespace sp::scsi
