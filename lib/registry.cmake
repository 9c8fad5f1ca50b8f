# cmake -DOUTPUT=FILE -P registry.cmake: writes the source that implements mgmt/service/registry.h. It lists the functions
# `CallRows NAME_calls()`, `StepRows NAME_steps()` and `JobSpec NAME_job()` of all sources below mgmt.
cmake_minimum_required(VERSION 3.25)
file(GLOB_RECURSE sources ${CMAKE_CURRENT_LIST_DIR}/mgmt/*.cc)
set(definition "^(CallRows|StepRows|JobSpec) ([a-z_0-9]+_(calls|steps|job))\\(\\) {")
foreach(source ${sources})
  file(STRINGS ${source} lines REGEX "${definition}")
  foreach(line IN LISTS lines)
    if(line MATCHES "${definition}")
      string(APPEND declarations "${CMAKE_MATCH_1} ${CMAKE_MATCH_2}();\n")
      string(APPEND ${CMAKE_MATCH_1} "${CMAKE_MATCH_2}(), ")
    endif()
  endforeach()
endforeach()
file(CONFIGURE OUTPUT ${OUTPUT} CONTENT "#include \"mgmt/service/registry.h\"
namespace sp::mgmt {
${declarations}
std::vector<CallRows> registered_calls() { return {${CallRows}}; }
std::vector<StepRows> registered_steps() { return {${StepRows}}; }
std::vector<JobSpec> registered_jobs() { return {${JobSpec}}; }
}
")
