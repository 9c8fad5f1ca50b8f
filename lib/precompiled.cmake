# sp_precompiled(TARGET...): these targets load precompiled.hh in parsed form, which saves about two seconds for each unit. Call it when their options are
# final. Targets with equal options share one parsed copy.
#
# With target_precompile_headers(), ccache would hash the parsed copy, which differs in each checkout. Here ccache sees only the text of the header.

function(sp_add_parsed_header name options)
  set(source ${CMAKE_BINARY_DIR}/precompiled/${name}/source.cc)
  file(CONFIGURE OUTPUT ${source} CONTENT "#include <precompiled.hh>\n")
  add_library(${name}_object OBJECT EXCLUDE_FROM_ALL ${source})
  target_include_directories(${name}_object PRIVATE ${CMAKE_SOURCE_DIR}/lib)
  set_target_properties(${name}_object PROPERTIES COMPILE_OPTIONS "${options}" CXX_COMPILER_LAUNCHER "")
  target_compile_options(${name}_object PRIVATE -xc++-header $<$<CXX_COMPILER_ID:Clang>:-fpch-instantiate-templates>)
  set(parsed ${CMAKE_BINARY_DIR}/precompiled/${name}/precompiled.hh.gch)
  add_custom_command(OUTPUT ${parsed} COMMAND ${CMAKE_COMMAND} -E create_symlink $<TARGET_OBJECTS:${name}_object> ${parsed}
    DEPENDS ${name}_object $<TARGET_OBJECTS:${name}_object>)
  add_custom_target(${name} DEPENDS ${parsed})
endfunction()

function(sp_precompiled)
  if(NOT SP_TOGETHER OR NOT CMAKE_CXX_COMPILER_ID MATCHES "^(GNU|Clang)$")
    return()
  endif()
  foreach(target ${ARGN})
    get_property(options TARGET ${target} PROPERTY COMPILE_OPTIONS)
    # A parsed copy depends on whether the compiler optimises, but not on how much.
    list(FILTER options EXCLUDE REGEX "^-(O[1g]|Wno-maybe-uninitialized|Wno-subobject-linkage)$")
    string(MD5 hash "${options}")
    string(SUBSTRING parsed_${hash} 0 15 name)
    if(NOT TARGET ${name})
      sp_add_parsed_header(${name} "${options}")
    endif()
    add_dependencies(${target} ${name})
    # Ninja runs the compiler in the top build folder. A relative path is the same in every checkout.
    if(CMAKE_GENERATOR STREQUAL "Ninja")
      set(folder precompiled/${name})
    else()
      set(folder ${CMAKE_BINARY_DIR}/precompiled/${name})
    endif()
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      target_compile_options(${target} PRIVATE -iquote${folder} "SHELL:-include precompiled.hh" -fpch-deps -Winvalid-pch)
    elseif(CCACHE)
      target_compile_options(${target} PRIVATE "SHELL:--ccache-skip -include-pch --ccache-skip ${folder}/precompiled.hh.gch")
    else()
      target_compile_options(${target} PRIVATE "SHELL:-include-pch ${folder}/precompiled.hh.gch")
    endif()
  endforeach()
endfunction()
