#include "containers/builds/argument_passing.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

TEST(BuildArguments, OnlySettingsOfTheHostsProgramsKeepTheirValueInTheFlag) {
  const BuildVariables arguments = {{"", "none"},          {"BUILDAH_FORMAT", "oci"},
                                    {"HTTP_PROXY", "a@b"}, {"LD_PRELOAD", "/lib.so"},
                                    {"LD_SDK_KEY", "key"}, {"PATH", "/opt"}};
  const PassedArguments passed = pass_build_arguments(arguments, true);
  EXPECT_THAT(passed.flags,
              ::testing::ElementsAre("--build-arg=BUILDAH_FORMAT=oci", "--build-arg=HTTP_PROXY",
                                     "--build-arg=LD_PRELOAD=/lib.so", "--build-arg=LD_SDK_KEY",
                                     "--build-arg=PATH=/opt"));
  EXPECT_THAT(passed.environment, ::testing::ElementsAre("HTTP_PROXY=a@b", "LD_SDK_KEY=key"));
}

TEST(BuildArguments, AHostWithoutAProxyDoesNotGetThatOfTheBuild) {
  EXPECT_THAT(pass_build_arguments({{"http_proxy", "cache"}}, false).environment,
              ::testing::ElementsAre("http_proxy=cache", "NO_PROXY=*"));
}

}  // namespace
}  // namespace shoal::worker
