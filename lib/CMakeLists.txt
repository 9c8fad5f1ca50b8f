# The modules, in the order of ARCHITECTURE.md. A module sees only the modules that it names here, and those that they name. A third-party library is
# named by the modules that use it. Commands link the shared library libsp; tests and sp-sim link the archives of the modules that they need.

# The classes of cpp-httplib have other sizes without the definitions that its library was built with.
find_package(PkgConfig REQUIRED)
pkg_check_modules(HTTPLIB REQUIRED cpp-httplib)

# Calls and thread-local variables inside libsp cost what they cost inside a program: nobody replaces its functions, and nobody loads it later.
set(sp_library_options -fPIC -fno-semantic-interposition -ftls-model=initial-exec)
set(sp_library_options ${sp_library_options} PARENT_SCOPE)
add_compile_options(${sp_library_options})

# sp_module([GROUP/]NAME USES module... LIBRARIES library... APART file... OVERLOADS name...): all *.cc in that folder and below it, as the archive
# sp_NAME. together.cmake says what APART and OVERLOADS are.
function(sp_module folder)
  cmake_parse_arguments(M "" "" "USES;LIBRARIES;APART;OVERLOADS" ${ARGN})
  get_filename_component(name ${folder} NAME)
  sp_folder_sources(sources ${CMAKE_CURRENT_SOURCE_DIR}/${folder})
  sp_require_files(APART ${CMAKE_CURRENT_SOURCE_DIR}/${folder} ${M_APART})
  list(TRANSFORM M_APART PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/)
  add_library(sp_${name}_objects OBJECT ${sources})
  target_include_directories(sp_${name}_objects PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
  if(cpp-httplib IN_LIST M_LIBRARIES)
    foreach(source ${sources})
      file(STRINGS ${source} speaks_http REGEX "^#include (<httplib|\"api/http_front).h")
      if(speaks_http)
        set_source_files_properties(${source} PROPERTIES COMPILE_OPTIONS "${HTTPLIB_CFLAGS}")
        list(APPEND M_APART ${source})
      endif()
    endforeach()
  endif()
  sp_together(sp_${name}_objects APART ${M_APART} OVERLOADS ${M_OVERLOADS})
  add_library(sp_${name} STATIC $<TARGET_OBJECTS:sp_${name}_objects>)
  target_include_directories(sp_${name} PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
  list(TRANSFORM M_USES PREPEND sp_)
  target_link_libraries(sp_${name} PUBLIC ${M_USES} ${M_LIBRARIES})
  set(modules ${modules} ${name} PARENT_SCOPE)
  if(NOT name MATCHES "^(sim|stores|backup|csi)$")
    target_link_libraries(sp_library PRIVATE sp_${name}_objects ${M_LIBRARIES})
  endif()
endfunction()

# The library has no stable interface, so its name has the version: a program never loads that of another release.
add_library(sp_library SHARED)
set_target_properties(sp_library PROPERTIES OUTPUT_NAME sp-${PROJECT_VERSION} LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib/sp LINKER_LANGUAGE CXX)
target_include_directories(sp_library INTERFACE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(sp_library INTERFACE fmt)
target_link_options(sp_library PRIVATE -Wl,-Bsymbolic-functions)
add_custom_command(TARGET sp_library POST_BUILD COMMAND ${CMAKE_SOURCE_DIR}/packaging/build-name.sh ${CMAKE_BINARY_DIR}/share/sp/build VERBATIM)
# The run-time library of a sanitizer comes with each program.
if(NOT SP_SANITIZE)
  target_link_options(sp_library PRIVATE -Wl,--no-undefined)
endif()

sp_module(platform/base LIBRARIES fmt isal)
sp_module(platform/crypto USES base LIBRARIES crypto)
sp_module(platform/io USES base LIBRARIES uring Threads::Threads APART linux/kernel_disk.cc)
sp_module(platform/os USES io)

sp_module(cluster/map USES base)
sp_module(cluster/stripe USES map)
sp_module(cluster/wire USES stripe io crypto LIBRARIES ssl crypto)
sp_module(cluster/member USES wire)
sp_module(cluster/meter USES map io)

sp_module(consensus/raft USES base)
sp_module(consensus/state USES map LIBRARIES sqlite3 OVERLOADS apply_one)
sp_module(consensus/beacon USES state raft member)

sp_module(storage/disk USES io os crypto LIBRARIES blkid fdisk nvme APART discover_linux.cc)
sp_module(storage/nvme USES disk LIBRARIES nvme Threads::Threads APART claim_linux.cc)
sp_module(storage/store USES disk)
sp_module(storage/serve USES store member meter)
sp_module(storage/upkeep USES serve)
sp_module(storage/server USES upkeep)

sp_module(access/client USES member meter)
sp_module(access/vhost USES client os)
sp_module(access/attach USES vhost APART nbd_extents.cc)
sp_module(access/target USES attach APART addresses_linux.cc interfaces_linux.cc)
sp_module(access/scsi USES target)
sp_module(access/iscsi USES scsi)
sp_module(access/nvmf USES target)
sp_module(access/nfs USES target)

sp_module(api USES wire os LIBRARIES ssl crypto cpp-httplib Threads::Threads)

sp_module(audit USES api os LIBRARIES Threads::Threads)

sp_module(health USES api disk LIBRARIES nvme Threads::Threads APART nvme_pages.cc probes_linux.cc)

sp_module(backup/stream USES api client)
add_compile_options(${sp_coroutine_options}) # for the modules below this line
sp_module(backup/volumecare USES audit)
sp_module(backup/sites USES stream volumecare)
sp_module(backup/stores USES sites LIBRARIES zstd)

sp_module(mgmt/planning USES audit sites)
sp_module(mgmt/requests USES planning state LIBRARIES Threads::Threads)
sp_module(mgmt/system USES requests)
sp_module(mgmt/jobs USES system)
sp_module(mgmt/moves USES system)
sp_module(mgmt/status USES jobs)
sp_module(mgmt/calls USES status moves)
sp_module(mgmt/service USES calls)
sp_module(mgmt/http USES service LIBRARIES cpp-httplib Threads::Threads)
add_library(sp_mgmt ALIAS sp_http) # all of them, for tests

# The lists of all calls, steps and jobs. The script rewrites its output only if a list has changed.
file(GLOB_RECURSE mgmt_sources CONFIGURE_DEPENDS mgmt/*.cc)
add_custom_command(OUTPUT registry.cc DEPENDS registry.cmake ${mgmt_sources}
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=registry.cc -P ${CMAKE_CURRENT_SOURCE_DIR}/registry.cmake)
target_sources(sp_service_objects PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/registry.cc)

sp_module(rescue/rebuild USES beacon store)
sp_module(rescue/extract USES stream store)

sp_module(tools/cli USES volumecare client os)
sp_module(tools/volume USES cli disk stream attach)
sp_module(tools/admin USES cli audit)
sp_module(tools/plan USES cli disk)
sp_module(tools/setup USES cli)
sp_module(tools/drive USES cli health nvme)
sp_module(tools/grant USES cli nvme LIBRARIES Threads::Threads)
sp_module(tools/exports USES cli iscsi nvmf)
sp_module(tools/offline USES volume extract rebuild nvme)
sp_module(tools/encryption USES offline)
sp_module(tools/bench USES cli vhost)
sp_module(tools/replicate USES cli sites LIBRARIES Threads::Threads)
sp_module(tools/vcctl USES replicate)
sp_module(tools/dr USES vcctl replicate)
sp_module(tools/backup USES vcctl replicate stores attach)
sp_module(tools/usage USES cli audit LIBRARIES cpp-httplib Threads::Threads)
sp_module(tools/check USES dr usage)
sp_module(tools/stats USES check health audit LIBRARIES cpp-httplib Threads::Threads)
sp_module(tools/compat USES cli)
sp_module(tools/https USES cli LIBRARIES cpp-httplib Threads::Threads)
sp_module(tools/csi USES admin nfs LIBRARIES cpp-httplib APART server_linux.cc)

# Only sp-csi needs protobuf and gRPC, so its module is no part of libsp. cmake does not look for them: they may be installed after it has run.
set(csi_generated ${CMAKE_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${csi_generated})
add_custom_command(OUTPUT ${csi_generated}/csi.pb.cc ${csi_generated}/csi.pb.h DEPENDS tools/csi/csi.proto
  COMMAND protoc -I${CMAKE_CURRENT_SOURCE_DIR}/tools/csi --cpp_out=${csi_generated} csi.proto VERBATIM)
add_library(sp_csi_messages STATIC ${csi_generated}/csi.pb.cc)
target_compile_options(sp_csi_messages PRIVATE -O0 -w)
target_include_directories(sp_csi_messages SYSTEM PUBLIC ${csi_generated})
target_link_libraries(sp_csi_messages PUBLIC protobuf grpc++ grpc gpr absl_synchronization Threads::Threads)
target_link_libraries(sp_csi_objects PUBLIC sp_csi_messages)
# The objects that `sp-csi manifests` shares with the Helm chart.
file(GLOB chart_files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/packaging/chart/common/*)
add_custom_command(OUTPUT ${csi_generated}/chart_files.h DEPENDS ${chart_files} ${CMAKE_SOURCE_DIR}/packaging/chart-header.sh
  COMMAND ${CMAKE_SOURCE_DIR}/packaging/chart-header.sh ${csi_generated} VERBATIM)
target_sources(sp_csi_messages PRIVATE ${csi_generated}/chart_files.h)

sp_module(sim USES http rebuild server nvme nvmf iscsi APART workload/journal_load.cc scale/scale_cluster.cc scale/scale_run.cc)

# sp_optimise_less(LEVEL module...): for modules that no read or write of a volume passes through.
function(sp_optimise_less level)
  if(SP_OPTIMISE_ALL)
    # More inlining brings other warnings, which CI does not see. They must not stop the build of a package.
    set(level -Wno-error)
  elseif(NOT SP_OPTIMISE_CONTROL)
    set(level -O0)
  endif()
  foreach(name ${ARGN})
    target_compile_options(sp_${name}_objects PRIVATE ${level})
  endforeach()
endfunction()
# These go through lists of all volumes or objects.
sp_optimise_less(-O1 api audit planning requests system jobs moves status calls service http volumecare stores extract)
# These wait for the control API, or for the modules below them, most of the time.
sp_optimise_less(-Og nfs health sites rebuild cli volume admin plan setup drive grant exports offline encryption vcctl replicate dr backup check stats usage compat https csi)
# These are a quarter of the demo's build, and run mostly when the map changes.
if(SP_OPTIMISE_CONTROL)
  sp_optimise_less(-Og state)
  sp_optimise_less(-O1 map beacon)
  # A seed spends its time in the data path, and little in these.
  sp_optimise_less(-O1 upkeep sim)
endif()

# g++ stops inlining when a unit has grown by 40 %. These units reach that limit, and then call even the destructor of a vector.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  foreach(name wire store serve server client)
    target_compile_options(sp_${name}_objects PRIVATE --param=inline-unit-growth=200)
  endforeach()
endif()

# packaging/pgo.sh sets this. Code that the training does not reach is optimised as usual.
set(SP_PGO "" CACHE STRING "profile-guided optimisation of the data path with g++: generate or use")
foreach(name base wire store serve server client)
  if(SP_PGO STREQUAL "generate")
    target_compile_options(sp_${name}_objects PRIVATE -fprofile-generate -w)
    target_link_options(sp_${name} INTERFACE -fprofile-generate)
  elseif(SP_PGO STREQUAL "use")
    target_compile_options(sp_${name}_objects PRIVATE -fprofile-use -fprofile-partial-training -flto=auto -w)
    target_link_options(sp_${name} INTERFACE -flto=auto)
    target_link_options(sp_library PRIVATE -flto=auto)
  endif()
endforeach()

# Only these catch a library's exception, or run inside a library that catches one. Anywhere else an exception ends the process, so code that cleans up
# after it would never run.
set(catching https api http health cli check stats usage)
foreach(name ${modules})
  if(NOT name IN_LIST catching)
    target_compile_options(sp_${name}_objects PRIVATE -fno-exceptions)
  endif()
  sp_precompiled(sp_${name}_objects)
endforeach()

# g++ 12 takes the storage of an empty std::optional for an uninitialised read once it inlines enough (-O2); clang++ and the sanitizers see nothing there.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  set(falsely_warned cluster/map/command_codec.cc access/attach/follower.cc)
  sp_require_files("The list of false warnings" ${CMAKE_CURRENT_SOURCE_DIR} ${falsely_warned})
  set_source_files_properties(${falsely_warned} PROPERTIES COMPILE_OPTIONS "-Wno-maybe-uninitialized")
endif()
