# The rules of the source tree as tests, label style.
find_package(Python3 REQUIRED COMPONENTS Interpreter)

add_test(NAME structure
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py --root ${CMAKE_SOURCE_DIR}
          --no-format)
foreach(shard RANGE 7)
  add_test(NAME structure_format_${shard}
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py --root ${CMAKE_SOURCE_DIR}
            --cache ${CMAKE_CURRENT_BINARY_DIR}/format-${shard}.cache --format-shard ${shard} 8)
  set_tests_properties(structure_format_${shard} PROPERTIES LABELS style TIMEOUT 120)
endforeach()
add_test(NAME structure_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_test.py)
add_test(NAME docs_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/docs_test.py)
add_test(NAME layer_link_self_test
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/layer_link_test.py
          ${CMAKE_SOURCE_DIR}/cmake ${CMAKE_CXX_COMPILER})
add_test(NAME unity_self_test
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/unity_test.py ${CMAKE_CXX_COMPILER})
add_test(NAME compiler_cache
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/compiler_cache_test.py ${CMAKE_CXX_COMPILER})
set_tests_properties(compiler_cache PROPERTIES LABELS unit TIMEOUT 300 SKIP_RETURN_CODE 77)
add_test(NAME link_check_self_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/link_check_test.py)
set_tests_properties(link_check_self_test PROPERTIES LABELS unit TIMEOUT 300)
# The faults that tests/faults plants are found by the text of what they take away.
add_test(NAME faults_fit COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/tests/faults --list)
set_tests_properties(structure structure_self_test docs_self_test layer_link_self_test unity_self_test
  faults_fit PROPERTIES LABELS style TIMEOUT 120)
add_test(NAME faults COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/tests/faults --build ${CMAKE_BINARY_DIR})
set_tests_properties(faults PROPERTIES LABELS faults TIMEOUT 3600 RUN_SERIAL TRUE)
add_test(NAME manual_site COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/manual_test.py)
set_tests_properties(manual_site PROPERTIES LABELS unit TIMEOUT 300 SKIP_RETURN_CODE 77)
add_test(NAME advised_commands COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/advised_commands_test.py)
set_tests_properties(advised_commands PROPERTIES LABELS unit TIMEOUT 300
  ENVIRONMENT SHOAL_BIN_DIR=${CMAKE_BINARY_DIR}/bin)

# Headers that no source file of their name includes first are compiled alone, once per change.
execute_process(COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check.py --root ${CMAKE_SOURCE_DIR} --lone-headers
  OUTPUT_VARIABLE headers OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
string(REPLACE "\n" ";" headers "${headers}")
foreach(directory IN LISTS NL_INCLUDE_DIRS SODIUM_INCLUDE_DIRS)
  # -isystem would move a default directory before libstdc++'s, where #include_next cannot find it.
  if(NOT directory IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
    list(APPEND system_includes -isystem ${directory})
  endif()
endforeach()
foreach(header IN LISTS headers)
  string(MAKE_C_IDENTIFIER ${header} name)
  set(stamp ${CMAKE_CURRENT_BINARY_DIR}/${name}.stamp)
  add_custom_command(OUTPUT ${stamp}
    COMMAND ${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER} -std=gnu++${CMAKE_CXX_STANDARD} -w
            -I${CMAKE_SOURCE_DIR} -I${CMAKE_BINARY_DIR} ${system_includes} -MD -MF ${stamp}.d -MT ${stamp}
            -x c++ -c ${CMAKE_SOURCE_DIR}/${header} -o ${stamp}
    DEPENDS ${CMAKE_SOURCE_DIR}/${header} DEPFILE ${stamp}.d COMMENT "Header alone: ${header}" VERBATIM)
  list(APPEND stamps ${stamp})
endforeach()
add_custom_target(lone_headers DEPENDS ${stamps})
get_property(protos DIRECTORY ${CMAKE_SOURCE_DIR}/proto PROPERTY BUILDSYSTEM_TARGETS)
if(protos)
  add_dependencies(lone_headers ${protos})
endif()
add_test(NAME lone_headers COMMAND ${CMAKE_COMMAND} --build ${CMAKE_BINARY_DIR} --target lone_headers)
set_tests_properties(lone_headers PROPERTIES LABELS headers TIMEOUT 1200 RESOURCE_LOCK build_tree)
