#include "api/backend/image_filters.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace shoal::api {
namespace {

using ::testing::ElementsAre;
using Pairs = std::vector<std::pair<std::string, std::string>>;

constexpr int64_t kOneSecond = 1'000'000'000;

Filters image_filters_of(const Pairs& pairs) {
  Filters filters;
  for (const auto& [key, value] : pairs) {
    resources::Filter& filter = *filters.Add();
    filter.set_key(key);
    filter.set_value(value);
  }
  return filters;
}

images::ImageSummary image_built_at(int64_t seconds, const std::vector<std::string>& tags = {}) {
  images::ImageSummary image;
  image.set_created_at(seconds * kOneSecond);
  image.mutable_tags()->Assign(tags.begin(), tags.end());
  (*image.mutable_labels())["tier"] = "web";
  return image;
}

Result<ImageFilter> list_filter(const Pairs& pairs) {
  return ImageFilter::for_list(image_filters_of(pairs), {100 * kOneSecond},
                               [](const std::string& name) -> Result<int64_t> {
                                 if (name == "middle") return 50 * kOneSecond;
                                 return not_found("No such image");
                               });
}

bool is_listed(const Pairs& pairs, images::ImageSummary image) {
  return list_filter(pairs)->apply(image);
}

bool is_pruned(const Pairs& pairs, images::ImageSummary image) {
  return ImageFilter::for_prune(image_filters_of(pairs), {100 * kOneSecond})->apply(image);
}

TEST(ImageFilter, AReferenceKeepsOnlyTheNamesThatMatch) {
  auto image = image_built_at(1, {"app:1", "app:2", "app/web:1", "app:5000/web:1"});
  image.add_digests("app@sha256:00");
  auto copy = image;
  EXPECT_TRUE(list_filter({{"reference", "app"}})->apply(copy));
  EXPECT_THAT(copy.tags(), ElementsAre("app:1", "app:2"));
  EXPECT_THAT(copy.digests(), ElementsAre("app@sha256:00"));
  EXPECT_TRUE(list_filter({{"reference", "app*/*"}, {"reference", "app:2"}})->apply(image));
  EXPECT_THAT(image.tags(), ElementsAre("app:2", "app/web:1", "app:5000/web:1"));
  EXPECT_FALSE(is_listed({{"reference", "*"}}, image_built_at(1)));
}

TEST(ImageFilter, TimesAreExclusiveAndSkipImagesWithoutOne) {
  EXPECT_TRUE(is_listed({{"before", "middle"}}, image_built_at(49)));
  EXPECT_FALSE(is_listed({{"before", "middle"}}, image_built_at(50)));
  EXPECT_FALSE(is_listed({{"since", "middle"}}, image_built_at(50)));
  EXPECT_TRUE(is_listed({{"since", "middle"}, {"until", "10s"}}, image_built_at(89)));
  EXPECT_FALSE(is_listed({{"until", "10s"}, {"until", "20s"}}, image_built_at(89)));
  EXPECT_FALSE(is_pruned({{"until", "10s"}}, image_built_at(0)));
}

TEST(ImageFilter, APruneTakesOnlyDanglingImagesByDefault) {
  EXPECT_TRUE(is_pruned({}, image_built_at(1)));
  EXPECT_FALSE(is_pruned({}, image_built_at(1, {"app:1"})));
  EXPECT_TRUE(is_pruned({{"dangling", "false"}}, image_built_at(1, {"app:1"})));
  EXPECT_TRUE(is_pruned({{"dangling", "false"}}, image_built_at(1)));
  EXPECT_FALSE(is_listed({{"dangling", "false"}}, image_built_at(1)));
  EXPECT_FALSE(is_pruned({{"label", "tier"}, {"label", "tier=db"}}, image_built_at(1)));
  EXPECT_FALSE(is_pruned({{"label!", "tier=web"}}, image_built_at(1)));
}

TEST(ImageFilter, MistakesAreRefused) {
  EXPECT_EQ(list_filter({{"before", "absent"}}).error().code, ErrorClass::kNotFound);
  EXPECT_FALSE(list_filter({{"name", "app"}}).ok());
  EXPECT_FALSE(list_filter({{"dangling", "maybe"}}).ok());
  EXPECT_FALSE(list_filter({{"dangling", "1"}, {"dangling", "false"}}).ok());
  EXPECT_FALSE(ImageFilter::for_prune(image_filters_of({{"reference", "app"}}), {}).ok());
}

}  // namespace
}  // namespace shoal::api
