# Unit and model tests: one program per folder of tests/unit, tests/model, tests/crash and tests/sim; bats and shell tests are registered below.

add_library(sp_test_main STATIC main.cc)
target_include_directories(sp_test_main PUBLIC ${CMAKE_SOURCE_DIR}/lib ${CMAKE_CURRENT_SOURCE_DIR})
# A check is then one call instead of a block that catches exceptions, which compiles much faster. An exception still fails its test.
target_compile_definitions(sp_test_main PUBLIC DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
# For source_tree.h.
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/source_tree.txt "${CMAKE_SOURCE_DIR}\n")

# What `make test` runs has the label "quick". It needs no privileges, and only the packages of `packaging/deps.sh --for test`.
add_custom_target(quick_tests DEPENDS programs sp-csi)

# What `make sanitize` runs, and so all that it has to build.
# With SHORT=1 it leaves out the models and the scenarios of the simulator, which take several times as long as the rest,
# and the unit tests that are marked SLOW. `make soak` runs all of them.
add_custom_target(sanitized_tests DEPENDS sp-sim)
add_custom_target(sanitized_long_tests)

# sp_memcheck(PROGRAM argument...): runs a test program once more, under valgrind. Unlike the sanitizers, that needs no second build.
function(sp_memcheck program)
  if(SP_SANITIZE)
    return()
  endif()
  # In tcmalloc, free and delete are one function, so valgrind cannot tell them apart.
  add_test(NAME memcheck_${program} WORKING_DIRECTORY ${CMAKE_BINARY_DIR} COMMAND ${CMAKE_COMMAND} -E env valgrind --quiet --error-exitcode=1
    --leak-check=full --show-leak-kinds=definite --errors-for-leak-kinds=definite --soname-synonyms=somalloc=*tcmalloc* --show-mismatched-frees=no
    --suppressions=${CMAKE_SOURCE_DIR}/tests/memcheck.supp $<TARGET_FILE:${program}> ${ARGN})
  set_tests_properties(memcheck_${program} PROPERTIES LABELS memcheck TIMEOUT 600)
endfunction()

# sp_test(KIND [GROUP/]NAME [SLOW] USES module... [ARGUMENTS ...] [APART file...]): the program KIND_NAME, of all *.cc in that folder of KIND.
function(sp_test kind folder)
  cmake_parse_arguments(T "SLOW" "" "USES;ARGUMENTS;APART" ${ARGN})
  get_filename_component(name ${folder} NAME)
  sp_folder_sources(sources ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/${folder})
  sp_require_files(APART ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/${folder} ${T_APART})
  list(TRANSFORM T_APART PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/${kind}/${folder}/)
  add_executable(${kind}_${name} ${sources})
  sp_together(${kind}_${name} APART ${T_APART})
  # The time of most unit tests goes into compiling their checks, not into running them.
  if(kind STREQUAL "unit" AND NOT name MATCHES "^(store|state|attach|beacon|vhost)$")
    target_compile_options(${kind}_${name} PRIVATE $<IF:$<CONFIG:Release>,-Og,-O0>)
  else()
    target_compile_options(${kind}_${name} PRIVATE $<$<CONFIG:Release>:-O1>)
  endif()
  # These only drive the simulator. With sanitizers, optimising them takes longer than running them.
  if(kind STREQUAL "sim" AND SP_SANITIZE)
    target_compile_options(${kind}_${name} PRIVATE -O0)
  endif()
  sp_precompiled(${kind}_${name})
  target_link_libraries(${kind}_${name} PRIVATE sp_test_main)
  # Tests allocate many small things. The simulator has its own pools for those, and unit_serve asks glibc how much is allocated.
  if(NOT SP_SANITIZE AND NOT "sim" IN_LIST T_USES AND NOT name STREQUAL "serve")
    target_link_libraries(${kind}_${name} PRIVATE ${TCMALLOC})
  endif()
  foreach(used ${T_USES})
    target_link_libraries(${kind}_${name} PRIVATE sp_${used})
  endforeach()
  if(kind STREQUAL "unit" AND NOT T_SLOW)
    add_dependencies(sanitized_tests ${kind}_${name})
  elseif(NOT kind STREQUAL "crash")
    add_dependencies(sanitized_long_tests ${kind}_${name})
  endif()
  add_test(NAME ${kind}_${name} COMMAND ${kind}_${name} ${T_ARGUMENTS} WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
  set_tests_properties(${kind}_${name} PROPERTIES LABELS ${kind} TIMEOUT 600)
  if(T_SLOW)
    set_property(TEST ${kind}_${name} APPEND PROPERTY LABELS slow)
  elseif(kind STREQUAL "unit")
    set_property(TEST ${kind}_${name} APPEND PROPERTY LABELS quick)
    add_dependencies(quick_tests ${kind}_${name})
  endif()
  # The limit only ends a hang. With sanitizers the same work takes several times as long.
  if(SP_SANITIZE)
    set_tests_properties(${kind}_${name} PROPERTIES TIMEOUT 1800)
  endif()
endfunction()

sp_test(unit platform/base USES base)
sp_test(unit platform/crypto USES crypto)
sp_test(unit platform/io USES io)
sp_test(unit platform/os USES os)
sp_test(unit cluster/map USES map io APART placement_test.cc)
sp_test(unit cluster/stripe USES stripe)
sp_test(unit cluster/wire USES wire)
sp_test(unit cluster/member USES member)
sp_test(unit consensus/raft USES raft)
sp_test(unit consensus/state SLOW USES state)
sp_test(unit consensus/beacon SLOW USES beacon member)
sp_test(unit storage/disk USES disk)
sp_test(unit storage/nvme USES nvme)
sp_test(unit storage/store SLOW USES store)
sp_test(unit storage/serve USES server)
sp_test(unit access/client USES client)
sp_test(unit access/vhost USES vhost)
sp_test(unit access/attach USES attach)
sp_test(unit access/target USES target)
sp_test(unit access/scsi USES scsi)
sp_test(unit access/iscsi USES iscsi)
sp_test(unit access/nvmf USES nvmf)
sp_test(unit access/nfs USES nfs)
sp_test(unit api USES api)
sp_test(unit audit USES audit)
sp_test(unit health USES health)
sp_test(unit backup/stream USES stream APART stream_format_test.cc)
sp_test(unit backup/volumecare USES volumecare)
sp_test(unit mgmt USES mgmt state ARGUMENTS -tce=answers:*)
sp_test(unit rescue/rebuild USES rebuild member)
sp_test(unit rescue/extract USES extract)
sp_test(unit tools/cli USES cli)
sp_test(unit tools/plan USES plan)
sp_test(unit tools/setup USES setup)
sp_test(unit tools/bench USES bench)
sp_test(unit tools/dr USES dr)
sp_test(unit tools/check USES check)
sp_test(unit tools/stats USES stats)
sp_test(unit tools/compat USES compat)
sp_test(unit sim USES sim)
sp_test(model care USES volumecare)
sp_test(model year USES check mgmt state stores)
sp_test(model raft USES raft io)
sp_test(model store USES store)
sp_test(model map USES map)
sp_test(model system USES map)
sp_test(model paths USES wire)
sp_test(model bands USES base)
sp_test(model direct USES sim)
target_sources(model_direct PRIVATE sim/data_path/cluster.cc)
sp_test(crash store USES store APART bad_sector_test.cc damage_test.cc last_round_test.cc)
sp_test(crash journal USES store)
sp_test(crash state USES state io)
sp_test(crash beacon USES beacon APART snapshot_crash_test.cc)
sp_test(sim cluster USES sim)
sp_test(sim data_path USES sim extract APART coding_test.cc)
sp_test(sim laws USES sim bench)
sp_test(sim scale USES sim)
sp_test(sim sites USES sim sites)
sp_test(sim system USES sim)

# The limit only ends a hang. These need minutes on a busy machine.
set_tests_properties(sim_laws sim_cluster sim_system unit_state PROPERTIES TIMEOUT 1800)

# These use a real host. Without the variable they get io_uring, where the machine allows it.
foreach(name io vhost)
  add_test(NAME unit_${name}_epoll COMMAND unit_${name} WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
  set_tests_properties(unit_${name}_epoll PROPERTIES LABELS "unit;quick" TIMEOUT 600 ENVIRONMENT SP_REACTOR=epoll)
endforeach()

# The replay of all recorded requests. With sanitizers it is too slow for SHORT=1.
add_test(NAME unit_mgmt_answers COMMAND unit_mgmt -tc=answers:* WORKING_DIRECTORY ${CMAKE_BINARY_DIR})
set_tests_properties(unit_mgmt_answers PROPERTIES LABELS "unit;quick;slow" TIMEOUT 1800)

# The longest tests start first, so that they do not run alone at the end.
set_tests_properties(unit_mgmt unit_mgmt_answers sim_laws PROPERTIES COST 1000)

# The unit tests of the data path that are quick under valgrind, and need no io_uring.
foreach(name crypto stripe member raft client target scsi iscsi nvmf nfs stream)
  sp_memcheck(unit_${name})
endforeach()

add_test(NAME seeds COMMAND sp-sim --seeds 10 --jobs 1)
set_tests_properties(seeds PROPERTIES LABELS "seeds;quick" TIMEOUT 600)
# Administrators change the template before the shared volume is made from it.
add_test(NAME seeds_changed_template COMMAND sp-sim --first-seed 1 --seeds 16 --jobs 1 --time 3s
  --set admins=3 --set admin_ms=5 --set sharers=3)
set_tests_properties(seeds_changed_template PROPERTIES LABELS seeds TIMEOUT 600)

foreach(directory fuzz bench cli system)
  add_subdirectory(${directory})
endforeach()

# As in lib/CMakeLists.txt: false alarms of g++ 12 at -O2.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(falsely_warned unit/cluster/map/codec_test.cc unit/cluster/wire/connection_test.cc crash/store/crash_test.cc)
  sp_require_files("The list of false warnings" ${CMAKE_CURRENT_SOURCE_DIR} ${falsely_warned})
  set_source_files_properties(${falsely_warned}
    PROPERTIES COMPILE_OPTIONS "-Wno-maybe-uninitialized;-Wno-restrict;-Wno-array-bounds;-Wno-stringop-overflow;-Wno-stringop-overread")
endif()
