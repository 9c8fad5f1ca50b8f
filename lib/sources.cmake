# Checks that make cmake fail when the tree and the build disagree, so that moving a file cannot switch a module or a test off.

# sp_require_files(WHO FOLDER file...): each of these files is in FOLDER.
function(sp_require_files who folder)
  foreach(file ${ARGN})
    if(NOT EXISTS ${folder}/${file})
      message(FATAL_ERROR "${who} names ${file}, which is not in ${folder}")
    endif()
  endforeach()
endfunction()

# sp_folder_sources(RESULT FOLDER): the *.cc in FOLDER and below it, of which there is at least one.
function(sp_folder_sources result folder)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${folder}/*.cc)
  if(NOT sources)
    message(FATAL_ERROR "${folder}/*.cc matches no file")
  endif()
  set(${result} ${sources} PARENT_SCOPE)
endfunction()

# The sources of all targets in a folder and below it, as absolute paths.
function(sp_built_sources result folder)
  set(built)
  get_property(targets DIRECTORY ${folder} PROPERTY BUILDSYSTEM_TARGETS)
  foreach(target ${targets})
    get_property(sources TARGET ${target} PROPERTY SOURCES)
    get_property(included TARGET ${target} PROPERTY SP_SOURCES_IN_UNITS)
    foreach(source ${sources} ${included})
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder} NORMALIZE)
      list(APPEND built ${source})
    endforeach()
  endforeach()
  get_property(folders DIRECTORY ${folder} PROPERTY SUBDIRECTORIES)
  foreach(below ${folders})
    sp_built_sources(more ${below})
    list(APPEND built ${more})
  endforeach()
  set(${result} ${built} PARENT_SCOPE)
endfunction()

# sp_require_all_built(FOLDER): a target of that folder compiles each *.cc in it and below it.
function(sp_require_all_built folder)
  file(GLOB_RECURSE unbuilt CONFIGURE_DEPENDS ${folder}/*.cc)
  sp_built_sources(built ${folder})
  list(REMOVE_ITEM unbuilt ${built})
  if(unbuilt)
    list(JOIN unbuilt "\n  " names)
    message(FATAL_ERROR "Nothing builds these sources. Name them, or their folder, in a CMakeLists.txt of ${folder}:\n  ${names}")
  endif()
endfunction()

# sp_export_compile_commands(): compile_commands.json gets a plain command for each source, for editors and linters. The real commands would not do,
# because they compile many sources at once, with a parsed header that only their compiler can read. Nothing builds this target.
function(sp_export_compile_commands)
  file(GLOB_RECURSE sources ${CMAKE_SOURCE_DIR}/lib/*.cc ${CMAKE_SOURCE_DIR}/cmd/*.cc ${CMAKE_SOURCE_DIR}/tests/*.cc)
  add_library(each_source OBJECT EXCLUDE_FROM_ALL ${sources})
  target_include_directories(each_source PRIVATE ${CMAKE_SOURCE_DIR}/lib ${CMAKE_SOURCE_DIR}/tests ${CMAKE_BINARY_DIR}/generated)
  set_target_properties(each_source PROPERTIES EXPORT_COMPILE_COMMANDS ON CXX_COMPILER_LAUNCHER ""
    COMPILE_OPTIONS "-Wall;-Wextra;-Wno-missing-field-initializers;${HTTPLIB_CFLAGS}")
endfunction()
