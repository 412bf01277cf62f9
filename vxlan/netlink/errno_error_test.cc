#include "vxlan/netlink/errno_error.h"

#include <gtest/gtest.h>

#include <cerrno>

#include "base/types/error_reason.h"

namespace shoal::vxlan {
namespace {

TEST(ErrnoError, AFullBridgeHasAReason) {
  EXPECT_EQ(errno_error(EXFULL, "configure interface v0").reason, ErrorReason::kBridgeFull);
  EXPECT_EQ(errno_error(EINVAL, "configure interface v0").reason, ErrorReason::kNone);
}

}  // namespace
}  // namespace shoal::vxlan
