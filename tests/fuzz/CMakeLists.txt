# Fuzz targets: NAME_fuzz.cc defines LLVMFuzzerTestOneInput. NAME_replay runs the saved corpus (corpus/NAME) through it as a short test, with any
# compiler; with clang++ there is also NAME_fuzz, which searches (libFuzzer); `make fuzz` builds and runs all of them (run.sh).

# sp_fuzz(NAME SOURCES file... USES module... RIG file...): SOURCES of lib are compiled once more, with the coverage that the search needs; RIG:
# of tests, what drives them.
add_custom_target(fuzzers)
function(sp_fuzz name)
  cmake_parse_arguments(F "" "" "SOURCES;USES;RIG" ${ARGN})
  list(TRANSFORM F_RIG PREPEND ${CMAKE_SOURCE_DIR}/tests/)
  add_executable(${name}_replay ${name}_fuzz.cc replay.cc ${F_RIG})
  target_include_directories(${name}_replay PRIVATE ${CMAKE_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/tests)
  foreach(used ${F_USES})
    target_link_libraries(${name}_replay PRIVATE sp_${used})
  endforeach()
  target_compile_options(${name}_replay PRIVATE -O0)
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

sp_fuzz(frame SOURCES wire/frame.cc wire/data_messages.cc wire/member_messages.cc wire/beacon_messages.cc USES wire)
sp_fuzz(stripe SOURCES stripe/note.cc stripe/head.cc stripe/rows.cc wire/stripe_messages.cc USES wire)
sp_fuzz(connection SOURCES wire/connection.cc wire/frame.cc wire/handshake.cc USES wire)
sp_fuzz(agreed SOURCES map/codec.cc map/command_codec.cc map/lineage.cc map/set_rules.cc raft/message.cc raft/types.cc beacon/consensus.cc
  state/state.cc state/apply.cc state/apply_attachments.cc state/apply_config.cc state/apply_membership.cc state/apply_nodes.cc
  state/apply_sets.cc state/apply_snapshots.cc state/apply_volumes.cc state/apply_exports.cc state/apply_portals.cc map/target_rules.cc map/network.cc
  state/layers.cc state/apply_trash.cc map/premise.cc state/apply_coding.cc map/bands.cc map/band_rules.cc USES beacon)
sp_fuzz(log SOURCES beacon/raft_log.cc beacon/raft_log_open.cc beacon/raft_log_format.cc beacon/snapshot_file.cc raft/log.cc USES beacon)
sp_fuzz(nbd SOURCES attach/nbd_connection.cc attach/nbd_transmission.cc attach/nbd_protocol.cc attach/unaligned.cc USES attach)
sp_fuzz(scsi SOURCES scsi/unit.cc scsi/server.cc scsi/operations.cc scsi/blocks.cc scsi/copy.cc scsi/inquiry.cc scsi/mode.cc scsi/reservations.cc
  scsi/sense.cc USES scsi)
sp_fuzz(nvmf SOURCES nvmf/admin_commands.cc nvmf/authentication.cc nvmf/controller.cc nvmf/identify.cc nvmf/io_commands.cc nvmf/log_pages.cc
  nvmf/outbox.cc nvmf/queue.cc nvmf/queue_fabrics.cc nvmf/queue_input.cc nvmf/reservation_commands.cc nvmf/server.cc USES nvmf)
sp_fuzz(disk SOURCES store/recovery.cc store/state_replay.cc store/records.cc store/log_page.cc store/slot_table.cc store/check.cc disk/superblock.cc
  disk/layout.cc USES store)
sp_fuzz(saved SOURCES store/saved_index.cc store/recovery_saved.cc store/state_saved.cc store/recovery.cc store/state_replay.cc store/records.cc
  store/index.cc store/slot_table.cc store/table_pages.cc USES store)
sp_fuzz(stream SOURCES replicate/stream_format.cc USES replicate)
sp_fuzz(sections SOURCES care/sections.cc care/policy.cc care/retention.cc sites/dr_plan.cc USES sites)
sp_fuzz(config SOURCES cli/config.cc cli/config_parse.cc USES cli)
sp_fuzz(api SOURCES api/value.cc api/fields.cc api/context.cc api/policy.cc api/views.cc api/snapshot_names.cc api/take_snapshots.cc api/calls.cc
  api/calls_attachments.cc api/calls_buckets.cc api/calls_cluster.cc api/calls_disks.cc api/calls_nodes.cc api/calls_snapshots.cc api/calls_status.cc
  api/prefixes.cc api/calls_vags.cc api/calls_otherwise.cc api/sites.cc api/calls_locations.cc api/calls_backups.cc api/calls_remote.cc
  api/calls_templates.cc api/calls_volume_changes.cc api/calls_volumes.cc api/expiry.cc api/calls_premises.cc
  api/calls_page.cc api/calls_page_care.cc api/calls_page_series.cc api/calls_page_volumes.cc
  api/calls_shares.cc api/calls_iscsi.cc api/calls_iscsi_changes.cc api/calls_target_exports.cc api/calls_target_portals.cc api/target_steps.cc api/target_words.cc
  USES api state RIG unit/api/fake_member.cc unit/api/fake_snapshots.cc)
sp_fuzz(http SOURCES api/http_server.cc api/http_lobby.cc api/value.cc USES api)
sp_fuzz(site SOURCES sites/link.cc sites/server.cc sites/server_intake.cc sites/server_lookup.cc sites/arrival.cc sites/quota.cc sites/home.cc
  sites/reading.cc replicate/stream_format.cc USES sites RIG unit/api/fake_member.cc unit/api/fake_snapshots.cc)
sp_fuzz(iscsi SOURCES iscsi/link.cc iscsi/login.cc iscsi/chap.cc iscsi/keys.cc iscsi/discovery.cc iscsi/connection.cc iscsi/session.cc
  iscsi/session_commands.cc iscsi/session_tasks.cc iscsi/server.cc USES iscsi RIG unit/iscsi/rig.cc)
sp_fuzz(keys SOURCES iscsi/keys.cc iscsi/chap.cc USES iscsi)
