#include "node/config/engine_description.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::node {
namespace {

using testing::HasSubstr;

Value entries(const std::vector<std::string>& texts) {
  List list;
  for (const std::string& text : texts) list.emplace_back().held = text;
  Value out;
  out.held = list;
  return out;
}

TEST(EngineDescription, LabelsAreDockerdsPairs) {
  EXPECT_EQ(*engine_labels_of(entries({"a=b=c", "empty=", "a=b=c"}), "labels"),
            (manager::Labels{{"a", "b=c"}, {"empty", ""}}));
  const auto refusal = [](const std::vector<std::string>& texts) {
    return engine_labels_of(entries(texts), "labels").error().message;
  };
  EXPECT_THAT(refusal({"ssd"}), HasSubstr("expected KEY=VALUE"));
  EXPECT_THAT(refusal({"a=1", "a=2"}), HasSubstr("two values"));
  EXPECT_THAT(refusal({"a=" + std::string(8000, 'x')}), HasSubstr("too long"));
}

TEST(EngineDescription, AKindHasOneNumberOrDifferentNames) {
  EXPECT_EQ(*generic_resources_of(entries({"gpu=0a", "ssd = 3", "gpu=GPU-1"}), "key"),
            (manager::GenericResources{{"gpu", 0, "0a"}, {"ssd", 3, ""}, {"gpu", 0, "GPU-1"}}));
  const std::vector<std::vector<std::string>> invalid = {{"gpu"},
                                                         {"gpu="},
                                                         {"=1"},
                                                         {"gpu=a=b"},
                                                         {"gpu=-1"},
                                                         {"gpu=1", "gpu=2"},
                                                         {"gpu=1", "gpu=a"},
                                                         {"gpu=a", "gpu=a"}};
  for (const std::vector<std::string>& texts : invalid) {
    const auto resources = generic_resources_of(entries(texts), "key");
    ASSERT_FALSE(resources.ok()) << texts.back();
    EXPECT_THAT(resources.error().message, HasSubstr("key: invalid generic resource"));
  }
}

}  // namespace
}  // namespace shoal::node
