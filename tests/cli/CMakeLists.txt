# Tests of the commands as their users see them. SP_BIN is where the programs are.
# ctest looks for bats, which may be installed after cmake has run. Without it these tests fail.
file(GLOB_RECURSE suites CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.bats)
if(NOT suites)
  message(FATAL_ERROR "${CMAKE_CURRENT_SOURCE_DIR}/*.bats matches no file")
endif()
foreach(suite ${suites})
  get_filename_component(name ${suite} NAME_WE)
  add_test(NAME cli_${name} COMMAND bats ${suite})
  set_tests_properties(cli_${name} PROPERTIES LABELS "cli;quick" TIMEOUT 300
    ENVIRONMENT "SP_BIN=${CMAKE_BINARY_DIR}/bin;SP_SOURCE=${CMAKE_SOURCE_DIR}")
endforeach()
# They need the packages for series and alarms, rpm, and umoci.
set_tests_properties(cli_image cli_portable cli_watch PROPERTIES LABELS cli)
