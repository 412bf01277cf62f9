#include "api/view/service_view.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/view/service_documents.h"
#include "cli/client/services/service_progress.h"
#include "cli/client/services/service_spec.h"
#include "model/settings/service_ports.h"
#include "model/settings/service_table.h"

namespace shoal::cli {
namespace {

using std::chrono::seconds;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

constexpr int64_t kMinute = 60'000'000'000;

std::string at(const Value& value, const char* key) { return value.find(key)->text(); }

control::ListedTask task(const std::string& id, uint32_t slot, uint32_t state, int64_t created) {
  control::ListedTask out;
  out.set_service("web");
  out.set_node("h1");
  out.set_image("busybox");
  out.mutable_task()->set_id(id + std::string(25 - id.size(), 'x'));
  out.mutable_task()->set_slot(slot);
  out.mutable_task()->set_desired(512);
  out.mutable_task()->set_created_at(created);
  out.mutable_task()->mutable_status()->set_state(state);
  out.mutable_task()->mutable_status()->set_at(created);
  return out;
}

control::ServiceState state(uint32_t wanted, uint32_t current) {
  control::ServiceState out;
  *out.mutable_service()->mutable_spec() = settings::default_service_spec();
  out.mutable_service()->mutable_spec()->set_name("web");
  out.mutable_service()->mutable_spec()->set_replicas(wanted);
  out.set_wanted(wanted);
  out.set_running(current);
  out.set_current(current);
  return out;
}

TEST(ServiceView, PortsThatFollowEachOtherAreOne) {
  google::protobuf::RepeatedPtrField<services::Port> ports;
  ASSERT_TRUE(settings::add_ports("8080:80", ports).ok());
  ASSERT_TRUE(settings::add_ports("9000-9010:9000-9010/udp", ports).ok());
  EXPECT_EQ(ports_text(ports), "*:8080->80/tcp, *:9000-9010->9000-9010/udp");
  ports.Clear();
  ASSERT_TRUE(settings::add_ports("8000-8010:80", ports).ok());
  EXPECT_EQ(ports_text(ports), "*:8000-8010->80/tcp");
}

TEST(ServiceView, InspectShowsThePlatforms) {
  control::InspectServiceResponse response;
  *response.mutable_service() = state(1, 1);
  auto& task = *response.mutable_service()->mutable_service()->mutable_spec()->mutable_task();
  task.mutable_placement()->add_platforms("linux/amd64");
  task.mutable_placement()->add_platforms("linux/arm/v7");
  EXPECT_THAT(service_document(response).json(),
              HasSubstr(R"("Platforms":[{"Architecture":"amd64","OS":"linux"},)"
                        R"({"Architecture":"arm","OS":"linux","Variant":"v7"}])"));
}

TEST(ServiceView, ReplicasAsDockerSaysThem) {
  control::ServiceState web = state(3, 2);
  EXPECT_EQ(at(service_row(web, false), "Replicas"), "2/3");
  web.mutable_service()->mutable_spec()->mutable_task()->mutable_placement()->set_most_per_node(1);
  EXPECT_EQ(at(service_row(web, false), "Replicas"), "2/3 (max 1 per node)");
  control::ServiceState job = state(5, 2);
  job.mutable_service()->mutable_spec()->set_mode(services::REPLICATED_JOB);
  job.set_completed(1);
  EXPECT_EQ(at(service_row(job, false), "Replicas"), "2/4 (1/5 completed)");
  EXPECT_EQ(at(service_row(job, false), "Mode"), "replicated job");
}

TEST(ServiceView, AnImageIdIsShownWithTheStacksNameForIt) {
  control::ServiceState web = state(1, 1);
  services::ServiceSpec& spec = *web.mutable_service()->mutable_spec();
  spec.mutable_task()->set_image("sha256:0123456789ab" + std::string(52, 'c'));
  EXPECT_EQ(at(service_row(web, false), "Image"), "0123456789ab");
  EXPECT_EQ(at(service_row(web, true), "Image"), spec.task().image());
  (*spec.mutable_labels())["com.docker.stack.image"] = "shop-web";
  EXPECT_EQ(at(service_row(web, false), "Image"), "shop-web (0123456789ab)");
}

TEST(ServiceView, FormerTasksOfASlotComeAfterTheNewest) {
  control::ListedTask failed = task("a", 1, 704, kMinute);
  failed.mutable_task()->mutable_status()->set_message("exit code 1");
  const auto rows = task_rows({failed, task("c", 2, 512, kMinute), task("b", 1, 512, 3 * kMinute)},
                              {5 * kMinute}, false);
  ASSERT_EQ(rows.size(), 3U);
  EXPECT_EQ(at(rows[0], "ID"), "bxxxxxxxxxxx");
  EXPECT_EQ(at(rows[0], "Name"), "web.1");
  EXPECT_EQ(at(rows[0], "CurrentState"), "Running 2 minutes ago");
  EXPECT_EQ(at(rows[1], "Name"), " \\_ web.1");
  EXPECT_EQ(at(rows[1], "CurrentState"), "Failed 4 minutes ago");
  EXPECT_EQ(at(rows[1], "Error"), "exit code 1");
  EXPECT_EQ(at(rows[2], "Name"), "web.2");
}

TEST(ServiceView, TheDocumentHasDockersFields) {
  control::InspectServiceResponse response;
  *response.mutable_service() = state(3, 3);
  auto& spec = *response.mutable_service()->mutable_service()->mutable_spec();
  ServiceFlags flags;
  flags.image = "busybox";
  flags.args = {"httpd"};
  flags.typed = {settings::FlagScope::kServiceCreate, {{"--update-max-failure-ratio", {{"0.25"}}}}};
  ASSERT_TRUE(apply_flags(flags, spec).ok());
  auto& vip = *response.add_vips();
  vip.set_network_id("n");
  vip.add_addresses("10.0.1.2/24");
  const Value document = service_document(response);
  const Value& task = *document.find("Spec")->find("TaskTemplate");
  EXPECT_EQ(at(*task.find("ContainerSpec"), "Args"), "[\"httpd\"]");
  EXPECT_EQ(at(*document.find("Spec")->find("Mode")->find("Replicated"), "Replicas"), "3");
  EXPECT_EQ(at(*document.find("Spec")->find("UpdateConfig"), "MaxFailureRatio"), "0.25");
  EXPECT_EQ(at(*document.find("Endpoint"), "VirtualIPs"),
            "[{\"NetworkID\":\"n\",\"Addr\":\"10.0.1.2/24\"}]");
  EXPECT_THAT(service_text(response), HasSubstr("Replicas:       3/3\n"));
}

TEST(ServiceProgress, ConvergedWhenItStaysSo) {
  ServiceProgress progress(false);
  control::ListedTask pending = task("b", 2, 64, 1);
  pending.mutable_task()->mutable_status()->set_message("no node has 2 GiB left");
  auto picture = progress.look(state(2, 1), {task("a", 1, 512, 1), pending}, Instant{0});
  EXPECT_FALSE(picture.done);
  EXPECT_THAT(picture.lines, ElementsAre("overall progress: 1 out of 2 tasks", "1/2: running",
                                         "2/2: pending   no node has 2 GiB left"));
  picture = progress.look(state(2, 2), {}, Instant{0});
  EXPECT_FALSE(picture.done);
  EXPECT_THAT(picture.lines, Contains(HasSubstr("Waiting 5 seconds")));
  // One that fails begins the wait anew.
  EXPECT_FALSE(progress.look(state(2, 1), {}, Instant{0} + seconds(4)).done);
  EXPECT_FALSE(progress.look(state(2, 2), {}, Instant{0} + seconds(5)).done);
  picture = progress.look(state(2, 2), {}, Instant{0} + seconds(10));
  EXPECT_TRUE(picture.done);
  EXPECT_EQ(picture.lines.back(), "verify: Service web converged");
}

TEST(ServiceProgress, AnUpdateEndsAsTheManagersSay) {
  control::ServiceState web = state(2, 2);
  auto& update = *web.mutable_service()->mutable_update();
  update.set_state(services::UpdateStatus::UPDATING);
  EXPECT_FALSE(ServiceProgress(false).look(web, {}, Instant{0}).done);
  update.set_state(services::UpdateStatus::COMPLETED);
  EXPECT_TRUE(ServiceProgress(false).look(web, {}, Instant{0}).done) << "it was watched already";
  update.set_state(services::UpdateStatus::PAUSED);
  update.set_message("web.1 failed");
  EXPECT_THAT(ServiceProgress(false).look(web, {}, Instant{0}).failed->message,
              HasSubstr("update paused: web.1 failed"));
  update.set_state(services::UpdateStatus::ROLLED_BACK);
  EXPECT_TRUE(ServiceProgress(false).look(web, {}, Instant{0}).failed);
  EXPECT_TRUE(ServiceProgress(true).look(web, {}, Instant{0}).done);
}

TEST(ServiceProgress, ShowsWhatAnUpdateWaitsForAndReturnsWhenItHasCompleted) {
  control::ServiceState web = state(2, 1);
  auto& update = *web.mutable_service()->mutable_update();
  update.set_state(services::UpdateStatus::COMPLETED);
  ServiceProgress progress(false);
  EXPECT_FALSE(progress.look(web, {}, Instant{0}).done) << "that was an earlier command's update";
  update.set_state(services::UpdateStatus::UPDATING);
  update.set_message("update in progress; waiting for task web.2 to stop");
  auto picture = progress.look(web, {}, Instant{0});
  EXPECT_FALSE(picture.done);
  EXPECT_EQ(picture.lines.front(), "update: update in progress; waiting for task web.2 to stop");
  update.set_state(services::UpdateStatus::COMPLETED);
  update.set_message("update completed; start-first fell back to stop-first");
  picture = progress.look(web, {}, Instant{0});
  EXPECT_TRUE(picture.done);
  EXPECT_THAT(picture.lines, Contains(HasSubstr("fell back to stop-first")));
  EXPECT_THAT(picture.lines, Contains("overall progress: 1 out of 2 tasks"));
}

TEST(ServiceProgress, TheTasksOfAJobsEarlierRunAreNoProgress) {
  control::ServiceState job = state(1, 0);
  job.mutable_service()->mutable_spec()->set_mode(services::REPLICATED_JOB);
  job.mutable_service()->set_revision(2);
  control::ListedTask earlier = task("a", 1, 576, 1);
  earlier.mutable_task()->set_revision(1);
  EXPECT_THAT(ServiceProgress(false).look(job, {earlier}, Instant{0}).lines,
              ElementsAre("job progress: 0 out of 1 complete", "1/1: "));
}

TEST(ServiceProgress, AJobThatWasGivenUpFails) {
  control::ServiceState job = state(2, 0);
  job.mutable_service()->mutable_spec()->set_mode(services::REPLICATED_JOB);
  job.set_completed(1);
  job.set_given_up(1);
  const auto picture = ServiceProgress(false).look(job, {}, Instant{0});
  ASSERT_TRUE(picture.failed);
  EXPECT_THAT(picture.failed->message, HasSubstr("1 out of 2 tasks did not complete"));
}

TEST(ServiceProgress, ATrialRunOfAScheduledJobReportsItsOwnResult) {
  control::ServiceState job = state(1, 0);
  services::Service& service = *job.mutable_service();
  service.mutable_spec()->set_mode(services::REPLICATED_JOB);
  service.mutable_schedule()->set_requested(true);
  job.set_completed(1);
  EXPECT_TRUE(ServiceProgress(false).look(job, {}, Instant{0}).done);
  ServiceProgress trial(false, true);
  EXPECT_FALSE(trial.look(job, {}, Instant{0}).done) << "that was the previous run";
  service.mutable_schedule()->set_requested(false);
  service.set_revision(5);
  job.set_completed(0);
  EXPECT_FALSE(trial.look(job, {}, Instant{0}).done);
  job.set_given_up(1);
  EXPECT_TRUE(trial.look(job, {}, Instant{0}).failed);
  service.set_revision(6);
  EXPECT_THAT(trial.look(job, {}, Instant{0}).lines, ElementsAre(HasSubstr("result unknown")));
}

TEST(ServiceProgress, AJobIsDoneWhenAllHaveCompleted) {
  control::ServiceState job = state(2, 0);
  job.mutable_service()->mutable_spec()->set_mode(services::REPLICATED_JOB);
  job.set_completed(1);
  EXPECT_FALSE(ServiceProgress(false).look(job, {}, Instant{0}).done);
  job.set_completed(2);
  const auto picture = ServiceProgress(false).look(job, {}, Instant{0});
  EXPECT_TRUE(picture.done);
  EXPECT_EQ(picture.lines.front(), "job progress: 2 out of 2 complete");
}

}  // namespace
}  // namespace shoal::cli
