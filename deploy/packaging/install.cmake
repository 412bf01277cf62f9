# The part of `cmake --install` that depends on the final prefix or runs the built programs.
# cmake/ShoalInstall.cmake sets the shoal_* variables.

set(shoal_files ${CMAKE_CURRENT_LIST_DIR})

# CMake passes the prefix / as an empty string.
set(shoal_prefix "")
if(NOT CMAKE_INSTALL_PREFIX STREQUAL "")
  get_filename_component(shoal_prefix "${CMAKE_INSTALL_PREFIX}" ABSOLUTE)
endif()

# shoald, needrestart, ufw and firewalld read /etc, so the system prefixes put their files there.
if(shoal_sysconfdir STREQUAL "etc" AND shoal_prefix MATCHES "^(/usr|/usr/local)?$")
  set(shoal_sysconfdir /etc)
endif()
set(shoal_libdir lib)  # systemd and firewalld do not look in lib64 or a multiarch directory
if(shoal_prefix STREQUAL "")
  set(shoal_libdir usr/lib)
endif()
foreach(dir shoal_bindir shoal_datadir shoal_libdir shoal_mandir shoal_sysconfdir)
  if(NOT IS_ABSOLUTE "${${dir}}")
    set(${dir} "${shoal_prefix}/${${dir}}")
  endif()
endforeach()

function(shoal_install source destination)
  cmake_path(GET destination PARENT_PATH directory)
  cmake_path(GET destination FILENAME name)
  file(INSTALL "${source}" DESTINATION "${directory}" RENAME "${name}"
    FILE_PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ)
  set(CMAKE_INSTALL_MANIFEST_FILES "${CMAKE_INSTALL_MANIFEST_FILES}" PARENT_SCOPE)
endfunction()

# Installs a file that the operator may have edited, unless it exists.
macro(shoal_install_configuration source path)
  if(EXISTS "$ENV{DESTDIR}${shoal_sysconfdir}/${path}" OR IS_SYMLINK "$ENV{DESTDIR}${shoal_sysconfdir}/${path}")
    message(STATUS "Keeping: $ENV{DESTDIR}${shoal_sysconfdir}/${path}")
  else()
    shoal_install("${shoal_files}/${source}" "${shoal_sysconfdir}/${path}")
  endif()
endmacro()

# Quotes a path for an ExecStart= line.
function(shoal_unit_word path result)
  string(REPLACE "%" "%%" path "${path}")
  if(path MATCHES " ")
    set(path "\"${path}\"")
  endif()
  set(${result} "${path}" PARENT_SCOPE)
endfunction()

shoal_install_configuration(shoald.toml shoal/shoald.toml)
shoal_install_configuration(needrestart.conf needrestart/conf.d/shoal.conf)
shoal_install_configuration(ufw.ini ufw/applications.d/shoal)
if(shoal_libdir STREQUAL "/usr/lib")
  shoal_install("${shoal_files}/firewalld.xml" /usr/lib/firewalld/services/shoal.xml)
else()
  shoal_install_configuration(firewalld.xml firewalld/services/shoal.xml)
endif()
shoal_install("${shoal_files}/sysusers.conf" "${shoal_libdir}/sysusers.d/shoal.conf")
file(INSTALL "${shoal_files}/check-config" DESTINATION "${shoal_libdir}/shoal" TYPE PROGRAM)
shoal_install("${shoal_files}/shoal-dataplane.8" "${shoal_mandir}/man8/shoal-dataplane.8")
shoal_install("${shoal_files}/shoal-log.8" "${shoal_mandir}/man8/shoal-log.8")

# Generated files go through a temporary directory, so that `sudo cmake --install` leaves none of
# them in the build tree.
execute_process(COMMAND mktemp -d OUTPUT_VARIABLE shoal_generated OUTPUT_STRIP_TRAILING_WHITESPACE
  COMMAND_ERROR_IS_FATAL ANY)
execute_process(RESULT_VARIABLE shoal_failure
  COMMAND python3 -B "${shoal_files}/manual.py" "${shoal_programs}" --share "${shoal_generated}"
          "--emulator=${shoal_emulator}")
if(shoal_failure)
  file(REMOVE_RECURSE "${shoal_generated}")
  message(FATAL_ERROR "cannot generate the man pages with python3: ${shoal_failure}")
endif()

shoal_unit_word("${shoal_bindir}/shoald" SHOALD_COMMAND)
if(NOT shoal_sysconfdir STREQUAL "/etc")
  shoal_unit_word("${shoal_sysconfdir}/shoal/shoald.toml" shoal_configuration)
  string(APPEND SHOALD_COMMAND " --config-file ${shoal_configuration}")
endif()
foreach(unit IN ITEMS shoald.service shoal-containers.service)
  configure_file("${shoal_files}/${unit}.in" "${shoal_generated}/${unit}" @ONLY)
  shoal_install("${shoal_generated}/${unit}" "${shoal_libdir}/systemd/system/${unit}")
endforeach()

file(GLOB shoal_pages RELATIVE "${shoal_generated}" "${shoal_generated}/man?/*")
foreach(page IN LISTS shoal_pages)
  shoal_install("${shoal_generated}/${page}" "${shoal_mandir}/${page}")
endforeach()

# Debian's zsh reads vendor-completions below /usr, and site-functions only below /usr/local.
set(shoal_zsh site-functions)
if(shoal_datadir STREQUAL "/usr/share" AND EXISTS /etc/debian_version)
  set(shoal_zsh vendor-completions)
endif()
shoal_install("${shoal_generated}/shoal.bash" "${shoal_datadir}/bash-completion/completions/shoal")
shoal_install("${shoal_generated}/shoal.fish" "${shoal_datadir}/fish/vendor_completions.d/shoal.fish")
shoal_install("${shoal_generated}/shoal.zsh" "${shoal_datadir}/zsh/${shoal_zsh}/_shoal")
file(REMOVE_RECURSE "${shoal_generated}")
