// reserve_tool INITIATOR URL reserve|write|retry: one step of an iSCSI host, by libiscsi. `reserve`
// registers and takes a reservation for writing; `write` writes one sector; `retry` does so again
// after an error. It prints each sense. The initiator port is the same each time. Exit codes: 0
// done, 3 reservation conflict, 1 anything else.
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#undef static_assert  // libiscsi 1.20 defines a macro that breaks the standard headers

#include <array>
#include <cstdio>
#include <string_view>

namespace {

constexpr uint64_t key = 0x5eed;

int code_of(scsi_task* task) {
  if (task == nullptr) return 1;
  const int status = task->status;
  if (status == SCSI_STATUS_CHECK_CONDITION)
    std::printf("%02x/%04x\n", static_cast<unsigned>(task->sense.key),
                static_cast<unsigned>(task->sense.ascq));
  scsi_free_scsi_task(task);
  return status == SCSI_STATUS_GOOD ? 0 : status == SCSI_STATUS_RESERVATION_CONFLICT ? 3 : 1;
}

int step(iscsi_context* iscsi, int lun, std::string_view what) {
  std::array<unsigned char, 512> sector{};
  sector.fill(1);  // zeros would need no space
  const auto write = [&] {
    return code_of(iscsi_write10_sync(iscsi, lun, 0, sector.data(), 512, 512, 0, 0, 0, 0, 0));
  };
  if (what == "write") return write();
  if (what == "retry") return write() == 0 ? 0 : write();
  scsi_persistent_reserve_out_basic keys{0, key, 0, 0, 1};
  const auto out = [&](int action, int type) {
    return code_of(iscsi_persistent_reserve_out_sync(iscsi, lun, action, 0, type, &keys));
  };
  if (const int code = out(SCSI_PERSISTENT_RESERVE_REGISTER_AND_IGNORE_EXISTING_KEY, 0); code != 0)
    return code;
  keys = {key, 0, 0, 0, 0};
  return out(SCSI_PERSISTENT_RESERVE_RESERVE, SCSI_PERSISTENT_RESERVE_TYPE_WRITE_EXCLUSIVE);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 4) return 2;
  iscsi_context* const iscsi = iscsi_create_context(argv[1]);
  iscsi_url* const url = iscsi_parse_full_url(iscsi, argv[2]);
  int code = 1;
  if (url != nullptr) {
    iscsi_set_isid_en(iscsi, 1, 1);
    iscsi_set_session_type(iscsi, ISCSI_SESSION_NORMAL);
    if (iscsi_full_connect_sync(iscsi, url->portal, url->lun) == 0)
      code = step(iscsi, url->lun, argv[3]);
    iscsi_destroy_url(url);
  }
  if (code == 1) std::fprintf(stderr, "reserve_tool: %s\n", iscsi_get_error(iscsi));
  iscsi_destroy_context(iscsi);
  return code;
}
