# Which sources a target has, and how they are grouped for the compiler.
#
#   SOURCES   these files
#   FOLDERS   the .cc files in and below these folders that no earlier target has taken; a test
#             program takes those that end in _test.cc, and any other target takes the rest
#   EXCEPT    files or folders that FOLDERS leaves to a later target
#   ALONE     files that get an object file of their own, for example so that a test can link a
#             replacement for them
#
# Most of a source's compile time goes into the headers and templates that it shares with its
# neighbors. All presets but dev therefore compile a target's sources in large units, which
# unity.py writes. If file-local names still clash, rename one of them or list its source as ALONE.

option(SHOAL_UNITY "Compile many sources of a target as one unit" ON)
# ShoalToolchain.cmake chooses between these two sizes by the machine's memory.
set(SHOAL_SOURCES_PER_SMALL_UNIT 24)
set(SHOAL_SOURCES_PER_LARGE_UNIT 80)
find_package(Python3 REQUIRED COMPONENTS Interpreter)

# Sets `sources` to the absolute paths that the caller's arguments select, without those of ALONE,
# and `alone` to these. `kind` is INCLUDE for tests, and otherwise EXCLUDE.
function(shoal_select_sources kind)
  foreach(list IN ITEMS SOURCES FOLDERS EXCEPT ALONE)
    set(${list})
    foreach(path IN LISTS arg_${list})
      get_filename_component(path ${path} ABSOLUTE)
      list(APPEND ${list} ${path})
    endforeach()
  endforeach()
  foreach(path IN LISTS SOURCES FOLDERS EXCEPT)
    if(NOT EXISTS ${path})
      message(SEND_ERROR "${path} does not exist")
    endif()
  endforeach()
  get_property(taken GLOBAL PROPERTY SHOAL_TAKEN_SOURCES)
  foreach(folder IN LISTS FOLDERS)
    file(GLOB_RECURSE found CONFIGURE_DEPENDS ${folder}/*.cc)
    list(FILTER found ${kind} REGEX "_test\\.cc$")
    list(REMOVE_ITEM found ${taken} ${ALONE} ${SOURCES})
    foreach(path IN LISTS EXCEPT)
      file(GLOB_RECURSE excepted ${path}/*.cc)
      list(REMOVE_ITEM found ${path} ${excepted})
    endforeach()
    list(APPEND SOURCES ${found})
  endforeach()
  set_property(GLOBAL APPEND PROPERTY SHOAL_TAKEN_SOURCES ${SOURCES} ${ALONE})
  set(sources ${SOURCES} PARENT_SCOPE)
  set(alone ${ALONE} PARENT_SCOPE)
endfunction()

# Adds the sources to the target, in units of about equal numbers.
function(shoal_add_units target)
  list(LENGTH ARGN count)
  if(NOT SHOAL_UNITY OR count LESS 2)
    target_sources(${target} PRIVATE ${ARGN})
    return()
  endif()
  math(EXPR units "(${count} - 1) / ${SHOAL_SOURCES_PER_LARGE_UNIT} + 1")
  if(NOT SHOAL_LARGE_UNITS)
    # Each small unit is a part of one large unit, so it has no clash of names that the large lacks.
    math(EXPR units "${units} * ((${count} - 1) / ${units} / ${SHOAL_SOURCES_PER_SMALL_UNIT} + 1)")
  endif()
  foreach(number RANGE 1 ${units})
    math(EXPR first "(${number} - 1) * ${count} / ${units}")
    math(EXPR length "${number} * ${count} / ${units} - ${first}")
    list(SUBLIST ARGN ${first} ${length} members)
    list(TRANSFORM members REPLACE "^([^/].*)" "${CMAKE_CURRENT_SOURCE_DIR}/\\1")
    set(files ${CMAKE_BINARY_DIR}/Unity/${target}_${number}.cxx)
    if(length GREATER SHOAL_SOURCES_PER_SMALL_UNIT)
      list(APPEND files ${CMAKE_BINARY_DIR}/Unity/${target}_${number}_edited.cxx)
    endif()
    set_source_files_properties(${files} PROPERTIES GENERATED TRUE)
    target_sources(${target} PRIVATE ${files})
    set_property(GLOBAL APPEND PROPERTY SHOAL_UNITS ${files})
    string(JOIN "\t" line ${files} ${members})
    set_property(GLOBAL APPEND_STRING PROPERTY SHOAL_UNIT_MANIFEST "${line}\n")
  endforeach()
  add_dependencies(${target} units)
  # GCC takes an included source for a header, whose classes should not hold file-local types.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endfunction()

# Call this once, after all targets are declared.
function(shoal_write_units)
  get_property(units GLOBAL PROPERTY SHOAL_UNITS)
  get_property(manifest GLOBAL PROPERTY SHOAL_UNIT_MANIFEST)
  set(base ${CMAKE_BINARY_DIR}/units)
  set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/unity.py)
  file(CONFIGURE OUTPUT ${base}.tsv CONTENT "${manifest}" @ONLY)
  add_custom_command(OUTPUT ${base}.stamp BYPRODUCTS ${units}
    COMMAND ${Python3_EXECUTABLE} -B ${script} ${CMAKE_SOURCE_DIR} ${base}.tsv ${base}.d
    DEPENDS ${script} ${base}.tsv DEPFILE ${base}.d COMMENT "Grouping the sources" VERBATIM)
  add_custom_target(units DEPENDS ${base}.stamp)
endfunction()

# Fails if a test in these folders belongs to no program, because it would never run.
function(shoal_check_tests_are_built)
  list(TRANSFORM ARGN APPEND /*_test.cc)
  file(GLOB_RECURSE tests CONFIGURE_DEPENDS ${ARGN})
  get_property(taken GLOBAL PROPERTY SHOAL_TAKEN_SOURCES)
  list(REMOVE_ITEM tests ${taken})
  if(tests)
    message(FATAL_ERROR "These tests belong to no shoal_test(): ${tests}")
  endif()
endfunction()
