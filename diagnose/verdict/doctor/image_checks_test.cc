#include "diagnose/verdict/doctor/image_checks.h"

#include <gmock/gmock.h>

#include "model/services.h"

namespace shoal::diagnose::doctor {
namespace {

using services::UpdateStatus;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// Each task has a node of its own: h1, h2 and so on.
struct ImagedTask {
  std::string image_id;  // It is empty if the node reports no images.
  uint64_t revision = 2;
  std::string image = "web:1";
  std::string platform = "linux/x86_64";
  manager::TaskState desired = manager::TaskState::kRunning;
  std::string content;
};

// The service is named "web", and has revision 2.
Findings image_findings(const std::vector<ImagedTask>& tasks,
                        UpdateStatus::State update = UpdateStatus::NONE) {
  ServiceListing listing;
  services::Service& service = *listing.services.add_services()->mutable_service();
  service.mutable_spec()->set_name("web");
  service.mutable_spec()->mutable_task()->set_image("web:1");
  service.set_revision(2);
  service.mutable_update()->set_state(update);
  std::vector<NodeImages> nodes;
  for (const ImagedTask& each : tasks) {
    const std::string number = std::to_string(nodes.size() + 1);
    control::ListedTask& entry = *listing.tasks.add_tasks();
    entry.set_node("h" + number);
    entry.set_image(each.image);
    services::Task& task = *entry.mutable_task();
    task.set_id(number);
    task.set_revision(each.revision);
    task.set_desired(static_cast<uint32_t>(each.desired));
    task.mutable_status()->set_state(static_cast<uint32_t>(manager::TaskState::kRunning));
    nodes.push_back({each.platform, {}});
    if (each.image_id.empty()) continue;
    agent::TaskImage& image = *nodes.back().images.Add();
    image.set_image_id("sha256:" + each.image_id);
    image.set_content_digest(each.content);
    image.add_task_ids(number);
  }
  return judge_images(listing, nodes);
}

TEST(ImageChecks, OneTagWithTwoImagesIsReported) {
  const Findings findings = image_findings({{"a"}, {"b"}, {"a"}, {"c", 2, "web:1", "linux/arm"}});
  ASSERT_EQ(findings.size(), 1U);
  EXPECT_EQ(findings[0].severity(), Finding::WARNING);
  EXPECT_EQ(findings[0].summary(),
            "Tasks of service \"web\" run 2 different images on linux/x86_64.");
  EXPECT_THAT(findings[0].evidence(),
              ElementsAre("Image sha256:a runs on h1 and h3.", "Image sha256:b runs on h2."));
  EXPECT_THAT(findings[0].nodes(), ElementsAre("h1", "h2", "h3"));
  EXPECT_THAT(findings[0].remedy(), HasSubstr("`shoal service update --image web:1 web`"));
}

TEST(ImageChecks, HarmlessDifferencesAreNotReported) {
  EXPECT_THAT(image_findings({{"a"}, {"a", 1, "web:0"}, {""}}), IsEmpty());
  EXPECT_THAT(image_findings({{"a"}, {"b", 2, "web:1", "linux/aarch64"}}), IsEmpty());
  EXPECT_THAT(image_findings({{"a", 2, "web@sha256:1"}, {"b", 2, "web@sha256:1"}}), IsEmpty());
  EXPECT_THAT(image_findings({{"a"}, {.image_id = "b", .desired = manager::TaskState::kShutdown}}),
              IsEmpty());
}

TEST(ImageChecks, ImagesWithTheSameContentAreOneImage) {
  const ImagedTask first{.image_id = "a", .content = "x"};
  EXPECT_THAT(image_findings({first, {.image_id = "b", .content = "x"}}), IsEmpty());
  EXPECT_THAT(image_findings({first, {"a"}}), IsEmpty());
  EXPECT_EQ(image_findings({first, {.image_id = "b", .content = "y"}}).size(), 1U);
  EXPECT_EQ(image_findings({first, {"b"}}).size(), 1U);
}

TEST(ImageChecks, ARunningUpdateExplainsOnlyADifferenceBetweenRevisions) {
  for (const auto update : {UpdateStatus::UPDATING, UpdateStatus::ROLLING_BACK}) {
    EXPECT_THAT(image_findings({{"a"}, {"b", 1}}, update), IsEmpty());
    EXPECT_EQ(image_findings({{"a"}, {"b"}}, update).size(), 1U);
  }
}

TEST(ImageChecks, AnUpdateThatHasStoppedIsReported) {
  const std::vector<ImagedTask> tasks = {{"a", 2, "sha256:a"}, {"b", 1, "sha256:b"}};
  EXPECT_THAT(image_findings(tasks, UpdateStatus::PAUSED).at(0).remedy(),
              HasSubstr("`shoal service rollback web`"));
  EXPECT_THAT(image_findings(tasks, UpdateStatus::ROLLBACK_PAUSED).at(0).remedy(),
              HasSubstr("`shoal service update --force web`"));
}

}  // namespace
}  // namespace shoal::diagnose::doctor
