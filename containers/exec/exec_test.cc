#include "containers/table/exec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

using testing::ElementsAre;

TEST(ExecEnvironment, OnlyAnExecWithATerminalGetsTheDefaultTerm) {
  containers::ContainerSpec spec;
  containers::ExecRequest request;
  request.set_tty(true);
  EXPECT_THAT(exec_environment({"A=1"}, spec, request), ElementsAre("A=1", "TERM=xterm"));
  spec.set_tty(true);
  request.set_tty(false);
  EXPECT_THAT(exec_environment({"TERM=xterm", "A=1"}, spec, request), ElementsAre("A=1"));
}

TEST(ExecEnvironment, TheContainersTermPrecedesTheDefault) {
  containers::ContainerSpec spec;
  spec.set_tty(true);
  containers::ExecRequest request;
  request.set_tty(true);
  EXPECT_THAT(exec_environment({"TERM=vt100"}, spec, request), ElementsAre("TERM=vt100"));
  spec.add_env("TERM=xterm");
  request.set_tty(false);
  EXPECT_THAT(exec_environment({"TERM=xterm"}, spec, request), ElementsAre("TERM=xterm"));
}

TEST(ExecEnvironment, TheRequestPrecedesEverything) {
  containers::ExecRequest request;
  request.set_tty(true);
  for (const char* variable : {"TERM=dumb", "A", "B=2"}) request.add_env(variable);
  EXPECT_THAT(exec_environment({"A=1", "B=1"}, {}, request), ElementsAre("B=2", "TERM=dumb"));
}

}  // namespace
}  // namespace shoal::worker
