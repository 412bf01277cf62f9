#include "containers/plugins/volume_messages.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::worker::plugin {
namespace {

template <typename T>
void expect_invalid_response(const Result<T>& result, const std::string& words) {
  ASSERT_FALSE(result.ok()) << words;
  EXPECT_EQ(result.error().code, ErrorClass::kDataLoss) << words;
  EXPECT_THAT(result.error().message, testing::HasSubstr(words));
}

TEST(VolumeMessages, RequestsHaveDockersFields) {
  EXPECT_EQ(create_volume("p", "data", {{"size", "1"}}),
            (Call{"p", "VolumeDriver.Create", R"({"Name":"data","Opts":{"size":"1"}})"}));
  EXPECT_EQ(volume_call("p", "Mount", "data", "7"),
            (Call{"p", "VolumeDriver.Mount", R"({"Name":"data","ID":"7"})"}));
  EXPECT_EQ(volume_call("p", "Remove", "data").body, R"({"Name":"data"})");
}

TEST(VolumeMessages, OptionalFieldsMayBeMissing) {
  EXPECT_FALSE(parse_volume(R"({"Volume": null})")->has_value());
  EXPECT_TRUE(parse_volumes(R"({"Volumes": null})")->empty());
  EXPECT_FALSE(*parse_volumes_are_global(R"({"Capabilities": {"Scope": "regional"}})"));
  EXPECT_TRUE(*parse_volumes_are_global(R"({"capabilities": {"scope": "Global"}})"));
}

TEST(VolumeMessages, MalformedResponsesAreRefused) {
  expect_invalid_response(parse_mountpoint("{}"), "not an absolute path");
  expect_invalid_response(parse_mountpoint(R"({"Mountpoint": "mnt"})"), "not an absolute path");
  expect_invalid_response(parse_mountpoint(R"({"Mountpoint": "/\u0000a"})"), "absolute path");
  expect_invalid_response(parse_mountpoint(R"({"Mountpoint": 7})"), "not a string");
  expect_invalid_response(parse_mountpoint(R"({"Mountpoint": "/m)"), "invalid response");
  expect_invalid_response(parse_volume(std::string(100'000, '[')), "invalid response");
  expect_invalid_response(parse_volume(R"({"Volume": []})"), "not an object");
  expect_invalid_response(parse_volume(R"({"Volume": {"Status": 1}})"), "not an object");
  expect_invalid_response(parse_volumes(R"({"Volumes": ["data"]})"), "not an object");
  expect_invalid_response(parse_volumes(std::string(kMaxVolumeList + 1, ' ')), "too large");
}

TEST(VolumeMessages, AListHasALimit) {
  std::string items = R"({"Name": "data", "Mountpoint": "/mnt/data"})";
  for (size_t i = 1; i < kMaxListedVolumes; ++i) items += R"(,{"Name": "a-volume-with-a-name"})";
  EXPECT_EQ(parse_volumes(R"({"Volumes": [)" + items + "]}")->size(), kMaxListedVolumes);
  expect_invalid_response(parse_volumes(R"({"Volumes": [{},)" + items + "]}"), "too long");
}

}  // namespace
}  // namespace shoal::worker::plugin
