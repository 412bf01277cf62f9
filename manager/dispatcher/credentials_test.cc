// How long a service keeps registry credentials, and which nodes receive them.
#include <gmock/gmock.h>

#include "manager/control/services.h"
#include "manager/dispatcher/services_fixture.h"
#include "model/registry.h"

namespace shoal::manager {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class ServiceCredentials : public ServicesTest {
 protected:
  ServiceCredentials() {
    run(CreateService{service_, web("one.test/web:1"), login("one.test", "first")});
    pump();
  }

  static RegistryCredentials login(const std::string& registry, const std::string& password) {
    return {registry, "user", password, ""};
  }
  ServiceSpec web(const std::string& image) {
    ServiceSpec spec = spec_of("web");
    spec.task.image = image;
    return spec;
  }
  void update(const std::string& image, std::optional<RegistryCredentials> credentials = {}) {
    now_ = now_ + kPushInterval;
    run(UpdateService{service_, 0, web(image), false, std::move(credentials)});
    pump();
  }
  const Service& service() const { return *store_.service(service_); }
  // Returns the password of each task that a node was sent since the last call, or "none".
  std::vector<std::string> sent(StreamId stream) {
    advance(kPushInterval);
    std::vector<std::string> out;
    for (const Assignments& one : told<Assignments>(stream)) {
      for (const AssignedTask& task : one.tasks) {
        out.push_back(task.registry_credentials ? task.registry_credentials->password : "none");
      }
    }
    inbox_[stream].clear();
    return out;
  }

  const ServiceId service_ = draw_id<ServiceId>();
};

TEST_F(ServiceCredentials, OnlyTheNodeThatPreparesATaskReceivesThem) {
  const TaskId task = place(service_, 'a');
  EXPECT_THAT(sent('a'), ElementsAre("first"));
  EXPECT_THAT(sent('b'), IsEmpty());
  become(task, TaskState::kRunning);
  EXPECT_THAT(sent('a'), testing::Each("none"));
  update("one.test/web:1", login("one.test", "second"));
  EXPECT_THAT(sent('a'), IsEmpty());
}

TEST_F(ServiceCredentials, AReadyTaskReceivesThemAndIsNotToldToStop) {
  ChangeTasks op = change(service_);
  op.create = {{.id = draw_id<TaskId>(), .slot = 1, .node = node_id('a'), .ready = true}};
  run(op);
  advance(kPushInterval);
  EXPECT_FALSE(told<Assignments>('a').back().tasks.at(0).stop);
  EXPECT_THAT(sent('a'), ElementsAre("first"));
}

TEST_F(ServiceCredentials, NewCredentialsReachAWaitingTaskAndReplaceNoTask) {
  place(service_, 'a');
  sent('a');
  const Service before = service();
  update("one.test/web:1", login("one.test", "second"));
  EXPECT_THAT(sent('a'), ElementsAre("second"));
  EXPECT_EQ(service().revision, before.revision);
  EXPECT_EQ(service().previous, before.previous);
}

TEST_F(ServiceCredentials, AnImageOfAnotherRegistryDoesNotGetThemButARollbackDoes) {
  update("two.test/web:2");
  place(service_, 'a');
  EXPECT_THAT(sent('a'), ElementsAre("none"));
  run(UpdateService{service_, 0, {}, true});
  place(service_, 'b');
  EXPECT_THAT(sent('b'), ElementsAre("first"));
}

TEST_F(ServiceCredentials, TheyAreDroppedWhenNoRollbackCanNeedThem) {
  update("two.test/web:2", login("two.test", "other"));
  EXPECT_EQ(service().registry_credentials.size(), 2U);
  update("two.test/web:3");
  EXPECT_THAT(service().registry_credentials, ElementsAre(login("two.test", "other")));
}

TEST_F(ServiceCredentials, OnlyNewCredentialsResumeAPausedUpdate) {
  ChangeTasks pause = change(service_);
  pause.update = UpdateStatus{UpdateState::kPaused};
  run(pause);
  update("one.test/web:1", login("one.test", "first"));
  EXPECT_EQ(service().update.state, UpdateState::kPaused);
  update("one.test/web:1", login("one.test", "second"));
  EXPECT_EQ(service().update.state, UpdateState::kUpdating);
}

TEST_F(ServiceCredentials, ForeignCredentialsAndABadDigestAreRefused) {
  const auto refusal = [this](const ServiceSpec& spec, const std::string& registry) {
    const auto command = control::update_service_once(
        store_, {draw_id<ServiceId>().str(), 0}, {"web", 0, spec, login(registry, "x")}, draw());
    return command ? "" : command.error().message;
  };
  ServiceSpec spec = web("one.test/web:2");
  EXPECT_EQ(refusal(spec, "https://ONE.test/v2/"), "");
  EXPECT_THAT(refusal(spec, "two.test"), HasSubstr("are for registry two.test"));
  spec.task.image_digest = "sha256:12";
  EXPECT_THAT(refusal(spec, "one.test"), HasSubstr("invalid image digest"));
}

TEST(ImageRegistry, IsTheFirstPartOfTheNameIfThatLooksLikeAHost) {
  for (const char* image : {"nginx", "nginx:1.27", "team/app", "index.docker.io/team/app"}) {
    EXPECT_EQ(image_registry(image), "docker.io") << image;
  }
  EXPECT_EQ(image_registry("localhost/app"), "localhost");
  EXPECT_EQ(image_registry("Hub.Test:5000/a/b:1"), "hub.test:5000");
  EXPECT_EQ(image_registry("[fd00::1]:5000/app"), "[fd00::1]:5000");
}

}  // namespace
}  // namespace shoal::manager
