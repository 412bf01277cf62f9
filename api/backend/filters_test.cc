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

TEST(NetworkFilter, APredefinedNetworkIsNeverDangling) {
  common::Network host = network();
  host.mutable_spec()->set_name("host");
  EXPECT_FALSE(network_filter(filters_of({"dangling=true"}), kNow).value()({host, false}));
  EXPECT_TRUE(network_filter(filters_of({"dangling=false"}), kNow).value()({host, false}));
}

using FilterCases = std::vector<std::pair<std::vector<std::string>, bool>>;

template <typename T>
void expect_matches(Result<Predicate<T>> (*make)(const Filters&), const T& object,
                    const FilterCases& cases) {
  for (const auto& [texts, wanted] : cases) {
    const auto filter = make(filters_of(texts));
    ASSERT_TRUE(filter.ok()) << filter.error().message;
    EXPECT_EQ((*filter)(object), wanted) << testing::PrintToString(texts);
  }
}

TEST(Filters, ContainersMatchAsInDocker) {
  containers::Container web;
  web.set_id("abc");
  web.mutable_spec()->set_name("web1");
  (*web.mutable_spec()->mutable_labels())["tier"] = "1";
  web.mutable_spec()->add_networks()->set_network("front");
  web.mutable_spec()->add_mounts()->set_source("data");
  web.mutable_status()->add_endpoints()->set_network_id("xyz");
  web.mutable_status()->set_state(containers::ContainerStatus::EXITED);
  web.mutable_status()->set_exit_code(3);
  expect_matches(container_filter, web,
                 {{{"status=running", "status=exited"}, true},
                  {{"name=db", "name=eb"}, true},
                  {{"id=x", "id=ab"}, true},
                  {{"network=back", "network=front"}, true},
                  {{"network=xy"}, true},
                  {{"network=host"}, false},
                  {{"name=^web1$"}, true},
                  {{"name=^/web1$"}, true},
                  {{"name=^web$"}, false},
                  {{"health=none"}, true},
                  {{"exited=3", "volume=data"}, true},
                  {{"exited=0"}, false},
                  {{"volume=logs"}, false},
                  {{"label=tier", "label=other"}, false}});
  containers::Container on_host;
  on_host.mutable_spec()->set_network_mode("host");
  expect_matches(container_filter, on_host, {{{"network=host"}, true}, {{"exited=0"}, false}});
}

TEST(Filters, VolumesMatchAsInDocker) {
  containers::Volume data;
  data.set_name("data");
  expect_matches(volume_filter, data,
                 {{{"name=logs", "name=^d.t"}, true},
                  {{"name=^at"}, false},
                  {{"driver=local", "label!=keep"}, true},
                  {{"driver=nfs"}, false}});
}

TEST(Filters, SwarmObjectsNeedEveryLabel) {
  const auto cases = [](const std::string& key) -> FilterCases {
    return {{{key + "=a=1", key + "=b"}, false}, {{key + "=a="}, true}, {{key + "=a=2"}, false}};
  };
  control::ServiceState service;
  (*service.mutable_service()->mutable_spec()->mutable_labels())["a"] = "1";
  expect_matches(service_filter, service, cases("label"));
  services::File file;
  (*file.mutable_labels())["a"] = "1";
  expect_matches(file_filter, file, cases("label"));
  common::Node node;
  (*node.mutable_spec()->mutable_labels())["a"] = "1";
  expect_matches(node_filter, node, cases("node.label"));
  expect_matches(node_filter, node, {{{"label=a"}, false}, {{"membership=Accepted"}, true}});
}

TEST(Filters, ATaskIsFoundByItsNodesShortId) {
  control::ListedTask task;
  task.mutable_task()->set_node_id("h1cdefghijklmnopqrstuvwxy");
  expect_matches(task_filter, task, {{{"node=h1cdefghijkl"}, true}, {{"node=h1"}, false}});
}

TEST(Filters, ImagesMatchAShellPattern) {
  containers::Image image;
  image.set_name("team/web:1");
  expect_matches(image_filter, image,
                 {{{"reference=team/web"}, true},
                  {{"reference=*/w*:1"}, true},
                  {{"reference=team/web:2"}, false},
                  {{"reference=*"}, false},
                  {{"reference=web"}, false},
                  {{"dangling=true"}, false}});
  image.set_name("team/web@sha256:ab");
  expect_matches(image_filter, image, {{{"dangling=true", "reference=team/web"}, true}});
}

TEST(Filters, BadAndConflictingValuesAreRefused) {
  for (const char* text : {"status=up", "health=fine", "exited=x", "exited=", "name=("}) {
    EXPECT_FALSE(container_filter(filters_of({text})).ok()) << text;
  }
  EXPECT_FALSE(task_filter(filters_of({"desired-state=up"})).ok());
  EXPECT_EQ(node_filter(filters_of({"role=boss"})).error().message,
            "invalid filter \"role=boss\": expected manager or worker");
  EXPECT_FALSE(volume_filter(filters_of({"dangling=true", "dangling=false"})).ok());
  EXPECT_TRUE(volume_filter(filters_of({"dangling=true", "dangling=1"})).ok());
  EXPECT_FALSE(network_filter(filters_of({"until=1m", "until=2m"}), kNow).ok());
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
