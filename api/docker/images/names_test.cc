#include "api/docker/images/names.h"

#include <gtest/gtest.h>

#include "base/types/error_reason.h"

namespace shoal::api::docker {
namespace {

TEST(ImageErrors, AMissingImageIsNamedWithoutShoalsRemedy) {
  const Error missing = not_found("reworded").because(ErrorReason::kNoSuchImage, "r:5000/a:1");
  EXPECT_EQ(image_error(missing).message, "No such image: r:5000/a:1");
}

TEST(ImageErrors, TheRemedyIsDockersLogin) {
  const Error refused =
      unauthenticated("run `shoal login r`").because(ErrorReason::kRegistryNeedsLogin, "r");
  EXPECT_EQ(registry_failure(refused.wrap("cannot push a")).message,
            "unauthorized: cannot push a: run `docker login r`");
}

TEST(ImageErrors, TheReasonChoosesTheReplyToAPull) {
  const Error refused = unauthenticated("the registry denied access");
  EXPECT_EQ(
      pull_failure(refused.because(ErrorReason::kRegistryDeniedAccess, "r"), "r/a:1"),
      not_found(
          "pull access denied for r/a, repository does not exist or may require 'docker login': "
          "the registry denied access"));
  EXPECT_EQ(pull_failure(refused, "r/a:1").code, ErrorClass::kInternal);
  EXPECT_EQ(pull_failure(not_found("no").because(ErrorReason::kNotInRegistry), "a:1").message,
            "manifest for a:1 not found: no");
}

}  // namespace
}  // namespace shoal::api::docker
