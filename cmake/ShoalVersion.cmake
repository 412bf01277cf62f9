# Writes the definitions of base/version/version.h. This script runs at every build, and leaves the
# file untouched unless the commit has changed.
# usage: cmake -DSOURCE_DIR=DIR -DVERSION=X.Y.Z -DOUTPUT=FILE -P ShoalVersion.cmake

# `git archive` replaces this placeholder with the commit (export-subst in .gitattributes).
set(commit "$Format:%h$")
if(NOT commit MATCHES "^[0-9a-f]+(-dirty)?$")
  set(commit unknown)
endif()

# Without the first test, a tarball unpacked inside another repository would report that one's commit.
if(EXISTS ${SOURCE_DIR}/.git)
  # The build may run under sudo in another user's clone, where git must not rewrite the index.
  set(git git --no-optional-locks -c safe.directory=${SOURCE_DIR} -C ${SOURCE_DIR})
  execute_process(COMMAND ${git} rev-parse --short=8 HEAD
    RESULT_VARIABLE failed OUTPUT_VARIABLE head OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(NOT failed)
    set(commit ${head})
    execute_process(COMMAND ${git} status --porcelain --untracked-files=no
      OUTPUT_VARIABLE changes ERROR_QUIET)
    if(NOT changes STREQUAL "")
      string(APPEND commit -dirty)
    endif()
  endif()
endif()

file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "base/version/version.h"

std::string shoal::version() { return "@VERSION@"; }
std::string shoal::commit() { return "@commit@"; }
]])
