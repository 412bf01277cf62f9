#include "containers/builds/image_build.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

// The limits of the Docker API keep its clients below these two.
TEST(BuildRequest, ItsOptionsAndItsArgumentsHaveAMaximumSize) {
  images::BuildImageRequest request;
  std::string& value = (*request.mutable_arguments())["A"];
  value.resize((120U << 10) - 1, 'x');
  EXPECT_TRUE(check_build_request(request).ok());
  value += 'x';
  EXPECT_THAT(check_build_request(request).error().message, ::testing::HasSubstr("120 KiB"));
  request.Clear();
  request.set_target(std::string(1U << 20, 'x'));
  EXPECT_THAT(check_build_request(request).error().message, ::testing::HasSubstr("1 MiB"));
}

}  // namespace
}  // namespace shoal::worker
