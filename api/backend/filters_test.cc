#include "api/backend/filters.h"

#include <gtest/gtest.h>

namespace shoal::api {
namespace {

constexpr WallTime kNow{int64_t{3600} * 1'000'000'000};

common::Network network() {
  common::Network out;
  out.set_id("abcdefghijklmnopqrstuvwxy");
  out.mutable_spec()->set_name("front");
  out.mutable_spec()->set_driver("bridge");
  (*out.mutable_spec()->mutable_labels())["tier"] = "1";
  out.set_created_at(kNow.nanoseconds / 2);
  return out;
}

Filters filters_of(const std::vector<std::string>& texts) {
  Filters out;
  for (const std::string& text : texts) {
    resources::Filter& filter = *out.Add();
    filter.set_key(text.substr(0, text.find('=')));
    filter.set_value(text.substr(text.find('=') + 1));
  }
  return out;
}

bool matches(const std::vector<std::string>& texts, bool used = false) {
  return network_filter(filters_of(texts), kNow).value()({network(), used});
}

TEST(NetworkFilter, MatchesAsDockers) {
  for (const char* text : {"driver=bridge", "id=abc", "name=ron", "scope=local", "type=custom",
                           "label=tier", "label=tier=1", "label!=other", "label!=tier=2"}) {
    EXPECT_TRUE(matches({text})) << text;
  }
  for (const char* text : {"driver=overlay", "id=bc", "name=x", "scope=swarm", "type=builtin",
                           "label=other", "label=tier=2", "label!=tier"}) {
    EXPECT_FALSE(matches({text})) << text;
  }
  EXPECT_TRUE(matches({}));
  EXPECT_TRUE(matches({"name=x", "name=front"})) << "any of one key";
  EXPECT_FALSE(matches({"name=front", "driver=overlay"})) << "all keys";
  EXPECT_FALSE(matches({"label=tier", "label=other"})) << "all labels";
}

TEST(NetworkFilter, ByAgeAndByUse) {
  EXPECT_TRUE(matches({"until=29m"}));
  EXPECT_FALSE(matches({"until=31m"})) << "it is younger";
  EXPECT_TRUE(matches({"until=1801"}));
  EXPECT_FALSE(matches({"until=1970-01-01T00:30:00Z"})) << "made then, not before";
  EXPECT_TRUE(matches({"dangling=true"}));
  EXPECT_TRUE(matches({"dangling=0"}, true));
  EXPECT_FALSE(matches({"dangling=true"}, true));
  EXPECT_FALSE(matches({"dangling=false"}));
  EXPECT_TRUE(has_filter(filters_of({"dangling=1"}), "dangling"));
  EXPECT_FALSE(has_filter(filters_of({"name=x"}), "dangling"));
}

TEST(NetworkFilter, WhatEveryHostHasIsBuiltin) {
  const auto builtin = network_filter(filters_of({"type=builtin"}), kNow);
  common::Network one = network();
  for (const char* name : {"bridge", "host", "none"}) {
    one.mutable_spec()->set_name(name);
    EXPECT_TRUE(builtin.value()({one, false})) << name;
  }
}

TEST(NetworkFilter, RefusesWhatIsNone) {
  for (const char* text : {"colour=red", "type=other", "=x", "dangling=perhaps", "until=soon"}) {
    const auto filter = network_filter(filters_of({text}), kNow);
    ASSERT_FALSE(filter.ok()) << text;
    EXPECT_EQ(filter.error().code, ErrorClass::kInvalidArgument);
  }
}

TEST(VolumeFilter, DanglingMustBeTrueOrFalse) {
  EXPECT_TRUE(volume_filter(filters_of({"dangling=true"})).value()({}));
  EXPECT_FALSE(volume_filter(filters_of({"dangling=0"})).value()({}));
  EXPECT_FALSE(volume_filter(filters_of({"dangling=perhaps"})).ok());
}

TEST(Filters, AnUnknownKeyNamesTheValidOnes) {
  EXPECT_EQ(service_filter(filters_of({"colour=red"})).error().message,
            "invalid filter \"colour\"; valid keys: id, label, mode, name");
}

TEST(Filters, TheirNumberIsBounded) {
  std::vector<std::string> texts(kMaxFilters, "id=a");
  EXPECT_TRUE(task_filter(filters_of(texts)).ok());
  texts.emplace_back("id=b");
  EXPECT_FALSE(task_filter(filters_of(texts)).ok());
}

}  // namespace
}  // namespace shoal::api
