# Writes OUTPUT, which defines message_words() of redactor.h: every word that occurs in a string
# literal of the daemon or its client. The file is rewritten only when the list changes.
set(ENV{LC_ALL} C)
execute_process(WORKING_DIRECTORY ${SOURCE_DIR}
  COMMAND grep -rhoE [["([^"\]|\\.)*"]] --include=*.cc --include=*.h --exclude=*_test.cc
          api base cli/client cli/diagnose containers diagnose gossip manager model node raft vxlan
          worker
  COMMAND sed [[s/\\./ /g]]
  COMMAND grep -oE "[A-Za-z][A-Za-z0-9_-]*"
  COMMAND tr A-Z a-z
  COMMAND sort -u
  OUTPUT_VARIABLE words COMMAND_ERROR_IS_FATAL ANY)

file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "diagnose/bugreport/redactor.h"

const char* shoal::diagnose::bugreport::message_words() { return R"(@words@)"; }
]])
