#include "worker/dataplane/wire/floating_ip.h"

#include <gtest/gtest.h>

namespace shoal::worker::dataplane {
namespace {

TEST(ClaimFrames, KeepTheirLayoutAndMayGrow) {
  const ClaimFrame frame{ClusterId(std::string(25, 'c')),
                         Ip::v4({10, 0, 0, 9}),
                         {FloatingIpClaim::Kind::kProbe,
                          NodeId(std::string(25, 'n')),
                          {3, true, 2},
                          true,
                          Mac({2, 0, 0, 0, 0, 7})}};
  Bytes bytes = {255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 5, 0x88, 0xb5};
  bytes.insert(bytes.end(), {'s', 'h', 'l', 'f', 4, 10, 0, 0, 9});
  bytes.insert(bytes.end(), 25, 'c');
  bytes.insert(bytes.end(), 25, 'n');
  bytes.insert(bytes.end(), {1, 0, 3, 1, 0, 2, 1, 2, 0, 0, 0, 0, 7});
  EXPECT_EQ(encode_claim_frame(frame, Mac({2, 0, 0, 0, 0, 5})), bytes);
  for (size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(parse_claim_frame(ByteView(bytes).first(size))) << size;
  }
  bytes.push_back(1);
  EXPECT_EQ(parse_claim_frame(bytes), frame);
}

}  // namespace
}  // namespace shoal::worker::dataplane
