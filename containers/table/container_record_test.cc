#include "containers/table/container_record.h"

#include <gtest/gtest.h>

namespace shoal::worker {
namespace {

// Field 1 (the id) is "a1". Field 6 is the version, and field 15 is unknown to this daemon.
constexpr char kId[] = "\x0a\x02\x61\x31";
constexpr char kVersionThree[] = "\x30\x03";
constexpr char kUnknownField[] = "\x78\x07";

containerd::Container stored_with(const std::string& bytes) {
  containerd::Container stored;
  stored.set_id("a1");
  (*stored.mutable_extensions())[kRecordExtension].set_value(bytes);
  return stored;
}

TEST(ContainerRecordTest, ARecordWithoutAVersionOpensAndKeepsUnknownFieldsWhenSaved) {
  containerd::Container stored = stored_with(std::string(kId) + kUnknownField);
  const auto record = unpack_record(stored);
  ASSERT_TRUE(record.ok());
  pack_record(*record, stored);
  EXPECT_EQ(unpack_record(stored)->version(), kContainerRecordVersion);
  EXPECT_TRUE(stored.extensions().at(kRecordExtension).value().ends_with(kUnknownField));
}

TEST(ContainerRecordTest, ARecordWithAPolicyIsTooNewForADaemonThatWouldIgnoreIt) {
  containerd::Container stored = stored_with(kId);
  containers::Container record = *unpack_record(stored);
  record.mutable_policy()->set_in("none");
  pack_record(record, stored);
  EXPECT_EQ(unpack_record(stored)->version(), 2U);
  EXPECT_EQ(unpack_record(stored)->policy().in(), "none");
}

TEST(ContainerRecordTest, LaterDamagedAndForeignRecordsAreToldApart) {
  EXPECT_EQ(unpack_record(stored_with(std::string(kId) + kVersionThree)).error().code,
            ErrorClass::kUnimplemented);
  EXPECT_EQ(unpack_record(stored_with("\xff")).error().code, ErrorClass::kDataLoss);
  EXPECT_EQ(unpack_record({}).error().code, ErrorClass::kNotFound);
}

}  // namespace
}  // namespace shoal::worker
