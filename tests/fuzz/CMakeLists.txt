# Fuzz targets: NAME_fuzz.cc defines LLVMFuzzerTestOneInput. NAME_replay runs the saved corpus (corpus/NAME) through it as a short test, with any
# compiler; with clang++ there is also NAME_fuzz, which searches (libFuzzer); `make fuzz` builds and runs all of them (run.sh).

# sp_fuzz(NAME SOURCES file... USES module... RIG file...): SOURCES of lib are compiled once more, with the coverage that the search needs; RIG:
# of tests, what drives them.
add_custom_target(fuzzers)
add_library(fuzz_replay OBJECT replay.cc)
target_include_directories(fuzz_replay PRIVATE ${CMAKE_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/tests)
target_compile_options(fuzz_replay PRIVATE -O0)
function(sp_fuzz name)
  cmake_parse_arguments(F "" "" "SOURCES;USES;RIG" ${ARGN})
  sp_require_files(sp_fuzz ${CMAKE_SOURCE_DIR}/lib ${F_SOURCES})
  list(TRANSFORM F_RIG PREPEND ${CMAKE_SOURCE_DIR}/tests/)
  add_executable(${name}_replay ${name}_fuzz.cc $<TARGET_OBJECTS:fuzz_replay> ${F_RIG})
  target_include_directories(${name}_replay PRIVATE ${CMAKE_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/tests)
  foreach(used ${F_USES})
    target_link_libraries(${name}_replay PRIVATE sp_${used})
  endforeach()
  target_compile_options(${name}_replay PRIVATE -O0)
  sp_precompiled(${name}_replay)
  add_dependencies(sanitized_tests ${name}_replay)
  add_test(NAME fuzz_${name}_replay COMMAND ${name}_replay ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
  set_tests_properties(fuzz_${name}_replay PROPERTIES LABELS fuzz TIMEOUT 120)
  if(CMAKE_CXX_COMPILER_ID MATCHES Clang)
    list(TRANSFORM F_SOURCES PREPEND ${CMAKE_SOURCE_DIR}/lib/)
    add_dependencies(fuzzers ${name}_fuzz)
    add_executable(${name}_fuzz EXCLUDE_FROM_ALL ${name}_fuzz.cc ${F_RIG} ${F_SOURCES})
    target_include_directories(${name}_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/tests)
    target_compile_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
    target_link_options(${name}_fuzz PRIVATE -fsanitize=fuzzer)
    foreach(used ${F_USES})
      target_link_libraries(${name}_fuzz PRIVATE sp_${used})
    endforeach()
  endif()
endfunction()

sp_fuzz(frame SOURCES cluster/wire/frame.cc cluster/wire/data_messages.cc cluster/wire/member_messages.cc cluster/wire/beacon_messages.cc cluster/wire/path_messages.cc USES wire)
sp_fuzz(stripe SOURCES cluster/stripe/note.cc cluster/stripe/head.cc cluster/stripe/rows.cc cluster/wire/stripe_messages.cc USES wire)
sp_fuzz(connection SOURCES cluster/wire/connection.cc cluster/wire/path.cc cluster/wire/frame.cc cluster/wire/handshake.cc USES wire)
sp_fuzz(rings SOURCES platform/io/shared_rings.cc platform/io/lent_pool.cc USES io)
sp_fuzz(tls SOURCES cluster/wire/path.cc cluster/wire/path_handshake.cc cluster/wire/tls_channel.cc cluster/wire/tls_session.cc cluster/wire/trust.cc USES wire)
sp_fuzz(agreed SOURCES cluster/map/codec.cc cluster/map/command_codec.cc cluster/map/lineage.cc cluster/map/set_rules.cc consensus/raft/message.cc consensus/raft/types.cc consensus/beacon/consensus.cc
  consensus/state/state.cc consensus/state/apply.cc consensus/state/apply_attachments.cc consensus/state/apply_config.cc consensus/state/apply_membership.cc consensus/state/apply_nodes.cc
  consensus/state/apply_sets.cc consensus/state/apply_snapshots.cc consensus/state/apply_volumes.cc consensus/state/apply_exports.cc consensus/state/apply_portals.cc cluster/map/target_rules.cc cluster/map/network.cc
  consensus/state/layers.cc consensus/state/apply_trash.cc cluster/map/premise.cc consensus/state/apply_coding.cc cluster/map/bands.cc cluster/map/band_rules.cc USES beacon)
sp_fuzz(log SOURCES consensus/beacon/raft_log.cc consensus/beacon/raft_log_open.cc consensus/beacon/raft_log_format.cc consensus/beacon/snapshot_file.cc consensus/raft/log.cc USES beacon)
sp_fuzz(nbd SOURCES access/attach/nbd_connection.cc access/attach/nbd_transmission.cc access/attach/nbd_protocol.cc access/attach/unaligned.cc USES attach)
sp_fuzz(vhost SOURCES access/vhost/disk.cc access/vhost/guest_memory.cc access/vhost/request.cc access/vhost/ring.cc access/attach/unaligned.cc USES attach)
sp_fuzz(scsi SOURCES access/scsi/unit.cc access/scsi/server.cc access/scsi/operations.cc access/scsi/blocks.cc access/scsi/copy.cc access/scsi/inquiry.cc access/scsi/mode.cc access/scsi/reservations.cc
  access/scsi/sense.cc USES scsi)
sp_fuzz(nvmf SOURCES access/nvmf/admin_commands.cc access/nvmf/authentication.cc access/nvmf/controller.cc access/nvmf/identify.cc access/nvmf/io_commands.cc access/nvmf/log_pages.cc
  access/nvmf/outbox.cc access/nvmf/queue.cc access/nvmf/queue_fabrics.cc access/nvmf/queue_input.cc access/nvmf/reservation_commands.cc access/nvmf/server.cc USES nvmf)
sp_fuzz(disk SOURCES storage/store/recovery.cc storage/store/state_replay.cc storage/store/records.cc storage/store/log_page.cc storage/store/slot_table.cc storage/store/check.cc storage/disk/superblock.cc
  storage/disk/layout.cc USES store)
sp_fuzz(saved SOURCES storage/store/saved_index.cc storage/store/recovery_saved.cc storage/store/state_saved.cc storage/store/recovery.cc storage/store/state_replay.cc storage/store/records.cc
  storage/store/index.cc storage/store/slot_table.cc storage/store/table_pages.cc USES store)
sp_fuzz(stream SOURCES backup/stream/stream_format.cc USES stream)
sp_fuzz(backup SOURCES backup/stores/format.cc backup/stores/part_index.cc backup/stores/part_reader.cc backup/stores/upload.cc backup/stream/stream_format.cc USES stores)
sp_fuzz(sections SOURCES backup/volumecare/sections.cc backup/volumecare/policy.cc backup/volumecare/retention.cc backup/sites/dr_plan.cc USES sites)
sp_fuzz(config SOURCES tools/cli/config.cc tools/cli/config_parse.cc USES cli)
sp_fuzz(api SOURCES api/value.cc api/fields.cc mgmt/requests/context.cc mgmt/planning/policy.cc mgmt/planning/views.cc mgmt/planning/snapshot_names.cc mgmt/requests/take_snapshots.cc mgmt/service/dispatch.cc
  mgmt/calls/attachments.cc mgmt/calls/buckets.cc mgmt/calls/cluster.cc mgmt/calls/disks.cc mgmt/calls/nodes.cc mgmt/calls/snapshots.cc mgmt/status/status.cc
  mgmt/planning/prefixes.cc mgmt/calls/vags.cc mgmt/calls/otherwise.cc backup/volumecare/site_config.cc mgmt/calls/locations.cc mgmt/calls/backups.cc mgmt/calls/remote.cc
  mgmt/calls/templates.cc mgmt/calls/volume_changes.cc mgmt/calls/volumes.cc mgmt/jobs/expiry.cc mgmt/calls/premises.cc
  mgmt/calls/page.cc mgmt/calls/page_care.cc mgmt/calls/page_series.cc mgmt/calls/page_volumes.cc
  mgmt/calls/shares.cc mgmt/calls/iscsi.cc mgmt/calls/iscsi_changes.cc mgmt/calls/target_exports.cc mgmt/calls/target_portals.cc mgmt/calls/target_steps.cc api/target_words.cc
  USES mgmt state RIG unit/mgmt/fake_member.cc)
sp_fuzz(http SOURCES mgmt/http/server.cc api/http_lobby.cc api/value.cc USES mgmt)
sp_fuzz(site SOURCES backup/sites/link.cc backup/sites/server.cc backup/sites/server_intake.cc backup/sites/server_lookup.cc backup/sites/arrival.cc backup/sites/quota.cc backup/sites/home.cc
  backup/sites/reading.cc backup/stream/stream_format.cc USES sites mgmt state RIG unit/mgmt/fake_member.cc)
sp_fuzz(iscsi SOURCES access/iscsi/link.cc access/iscsi/login.cc access/iscsi/chap.cc access/iscsi/keys.cc access/iscsi/discovery.cc access/iscsi/connection.cc access/iscsi/session.cc
  access/iscsi/session_commands.cc access/iscsi/session_tasks.cc access/iscsi/server.cc USES iscsi RIG unit/access/iscsi/rig.cc)
sp_fuzz(keys SOURCES access/iscsi/keys.cc access/iscsi/chap.cc USES iscsi)
