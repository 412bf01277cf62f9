// The rules of Swarm that service commands follow.
#include "manager/control/services.h"
#include "manager/dispatcher/task_reports.h"
#include "manager/store/earlier_spec.h"
#include "manager/store/store_fixture.h"
#include "model/ingress.h"
#include "model/needed_images.h"
#include "model/task_conditions.h"

namespace shoal::manager::control {
namespace {

class ServiceChangesTest : public StoreTest {
 protected:
  void apply(const Result<Command>& command) {
    ASSERT_TRUE(command.ok()) << command.error().message;
    ASSERT_TRUE(store_.apply(store_.applied_index() + 1, *command).answer.ok());
  }
  static ServiceSpec spec_with(const std::string& image, ServiceMode mode = {}) {
    ServiceSpec out;
    out.name = "app";
    out.mode = mode;
    out.task.image = image;
    return out;
  }
  void create(const ServiceSpec& spec) {
    apply(create_service_once(store_, {id_.str()}, spec, {now_, rng_}));
  }
  // No spec asks for a rollback.
  Result<Command> update(std::optional<ServiceSpec> spec, bool run_again = false,
                         uint64_t since = 0) {
    return update_service_once(store_, {"request", since},
                               {"app", 0, std::move(spec), {}, run_again}, {now_, rng_});
  }
  const Service& app() const { return *store_.service(id_); }
  ServiceView view() const { return *inspect_service(store_, "app"); }

  TaskId add_task(TaskState state, uint32_t attempt = 0) {
    const TaskId id = id_of<TaskId>("t" + std::to_string(++tasks_));
    ChangeTasks op;
    op.service = id_;
    op.revision = app().revision;
    op.create.push_back({id, app().is_global() ? 0U : 1U, attempt, node_, ""});
    EXPECT_TRUE(run(op).answer.ok());
    report(id, {state, now_, now_, "", 0, ""});
    return id;
  }
  // The status takes the way of a node's report.
  void report(const TaskId& id, const TaskStatus& status) {
    TaskReports reports(store_);
    reports.take(node_, {{id, status}}, now_);
    for (const ReportTasks& op : reports.take_commands(Instant())) {
      apply(propose(store_, op, {now_, rng_}));
    }
  }
  size_t ingress_vips() const {
    return static_cast<size_t>(
        std::ranges::count(store_.vips_of(id_), store_.ingress()->id, &Endpoint::network_id));
  }

  const NodeId node_ = id_of<NodeId>("h1");
  const ServiceId id_ = id_of<ServiceId>("app");
  SeededRng rng_{1};
  int tasks_ = 0;
};

TEST_F(ServiceChangesTest, AnAutomaticRollbackDropsTheFailedSpec) {
  create(spec_with("good"));
  add_task(TaskState::kRunning);
  apply(update(spec_with("broken")));
  const UpdateService back{
      .id = id_, .rollback = true, .automatic = true, .rollback_message = "a task failed"};
  ASSERT_TRUE(run(back).answer.ok());
  EXPECT_EQ(app().spec.task.image, "good");
  EXPECT_FALSE(app().previous);
  EXPECT_EQ(app().update.state, UpdateState::kRollingBack);
  EXPECT_EQ(app().update.message, "a task failed");
  EXPECT_EQ(update(std::nullopt).error().code, ErrorClass::kConflict);
}

TEST_F(ServiceChangesTest, TheEarlierReleaseOutlastsScalingAndFailedHotfixes) {
  const auto go_back = [this](uint64_t since) {
    return update_service_once(store_, {"request", since}, {"app", 0, {}, {}, false, true},
                               {now_, rng_});
  };
  create(spec_with("first"));
  ServiceSpec second = spec_with("second");
  apply(update(second));
  EXPECT_EQ(go_back(0).error().code, ErrorClass::kConflict);
  second.replicas = 3;
  apply(update(second));
  apply(update(spec_with("withdrawn")));
  apply(update(std::nullopt));
  for (const char* hotfix : {"broken", "still-broken"}) {
    const Result<Command> command = update(spec_with(hotfix));
    EXPECT_EQ(std::get<UpdateService>(command->operation).keeps_earlier,
              app().previous.has_value());
    apply(command);
    ASSERT_TRUE(run(UpdateService{.id = id_, .rollback = true, .automatic = true}).answer.ok());
  }
  EXPECT_NE(update(std::nullopt).error().message.find("--earlier app`"), std::string::npos);
  NeededImages needed;
  needed.add(app());
  EXPECT_NE(needed.find(image_key("first")), nullptr);

  const uint64_t since = store_.applied_index();
  apply(go_back(0));
  apply(go_back(since));  // The answer was lost.
  EXPECT_EQ(app().spec.task.image, "first");
  EXPECT_FALSE(app().earlier);
  apply(update(std::nullopt));
  EXPECT_EQ(app().spec.task.image, "second");
}

TEST(EarlierSpec, ALabelChangeForgetsAReplacedSecret) {
  Service service;
  service.spec.task.files.emplace_back().kind = FileKind::kSecret;
  service.previous = service.spec;
  ++service.spec.task.files[0].data_version;
  ServiceSpec next = service.spec;
  next.labels["rotated"] = "1";
  EXPECT_FALSE(earlier_spec_after(service, {.keeps_earlier = true}, next));
  next.task.image = "hotfix";
  EXPECT_TRUE(earlier_spec_after(service, {.keeps_earlier = true}, next));
  EXPECT_FALSE(earlier_spec_after(service, {}, next));  // a stored entry of 0.4.0
}

TEST_F(ServiceChangesTest, ARequestedRollbackCanBeUndone) {
  create(spec_with("first"));
  apply(update(spec_with("second")));
  apply(update(std::nullopt));
  EXPECT_EQ(app().spec.task.image, "first");
  EXPECT_EQ(app().update.state, UpdateState::kRollingBack);
  EXPECT_EQ(app().update.message, "manually requested rollback");
  apply(update(std::nullopt));
  EXPECT_EQ(app().spec.task.image, "second");
}

TEST_F(ServiceChangesTest, AJobRunsAgainOnRequestAndOncePerRequest) {
  ServiceSpec job = spec_with("migrate", ServiceMode::kReplicatedJob);
  create(job);
  add_task(TaskState::kComplete);
  job.labels["team"] = "shop";
  apply(update(job));
  EXPECT_EQ(view().completed, 1U);

  const uint64_t since = store_.applied_index();
  apply(update(job, true));
  EXPECT_EQ(app().revision, 2U);
  EXPECT_EQ(view().completed, 0U);
  EXPECT_EQ(app().task_of(1)->image, "migrate");
  apply(update(job, true, since));
  EXPECT_EQ(app().revision, 2U);
}

TEST_F(ServiceChangesTest, AJobNeverCountsTheTasksOfAnEarlierRun) {
  create(spec_with("first", ServiceMode::kReplicatedJob));
  add_task(TaskState::kComplete);
  apply(update(spec_with("second", ServiceMode::kReplicatedJob)));
  add_task(TaskState::kComplete);
  apply(update(spec_with("first", ServiceMode::kReplicatedJob)));
  EXPECT_EQ(app().revision, 3U);
  apply(update(std::nullopt));
  EXPECT_EQ(app().revision, 4U);
  EXPECT_EQ(view().completed, 0U);
}

TEST_F(ServiceChangesTest, OnlyAStartAScaleOrForceStartsAStoppedService) {
  const auto starts = [this](std::optional<ServiceSpec> spec, bool start = false) {
    apply(set_run_state(store_, "app", RunState::kStop, {now_, rng_}));
    ServiceChange change{"app", 0, std::move(spec), {}};
    change.start = start;
    apply(update_service_once(store_, {"request", 0}, change, {now_, rng_}));
    return !app().stopped;
  };
  ServiceSpec spec = spec_with("first");
  create(spec);
  EXPECT_FALSE(starts(spec));
  EXPECT_TRUE(starts(spec, true));
  spec.labels["team"] = "shop";
  spec.task.image = "second";
  EXPECT_FALSE(starts(spec));
  EXPECT_EQ(app().spec.task.image, "second");
  ++spec.replicas;
  EXPECT_TRUE(starts(spec));
  EXPECT_FALSE(starts(std::nullopt));
  spec = app().spec;
  ++spec.task.force;
  EXPECT_TRUE(starts(spec));
}

TEST_F(ServiceChangesTest, OtherServicesDoNotRunAgain) {
  create(spec_with("web"));
  apply(update(spec_with("web"), true));
  EXPECT_EQ(app().revision, 1U);
}

TEST_F(ServiceChangesTest, AJobIsGivenUpAfterItsLastAttempt) {
  ServiceSpec job = spec_with("broken", ServiceMode::kReplicatedJob);
  job.task.restart.most_attempts = 1;
  create(job);
  EXPECT_EQ(view().given_up, 0U);
  add_task(TaskState::kFailed);
  EXPECT_EQ(view().given_up, 0U);
  const TaskId second = add_task(TaskState::kRunning, 1);
  EXPECT_EQ(view().given_up, 0U);
  report(second, {TaskState::kFailed, now_, now_, "", 1, ""});
  EXPECT_EQ(view().given_up, 1U);
}

TEST_F(ServiceChangesTest, ACompletionOnADrainedNodeDoesNotStandInForAnotherNode) {
  create(spec_with("sweep", ServiceMode::kGlobalJob));
  add_task(TaskState::kComplete);
  UpdateNode drain{.id = node_, .spec = store_.node(node_)->spec};
  drain.spec->availability = Availability::kDrain;
  ASSERT_TRUE(run(drain).answer.ok());
  EXPECT_EQ(view().completed, 1U);
  EXPECT_EQ(view().wanted, 3U);
}

TEST_F(ServiceChangesTest, AStoppingTaskIsCountedApart) {
  create(spec_with("web"));
  const TaskId task = add_task(TaskState::kRunning);
  report(task, {TaskState::kRunning, now_, now_, "unhealthy", kStoppingExitCode, ""});
  EXPECT_EQ(view().running, 0U);
  EXPECT_EQ(view().stopping, 1U);
}

TEST_F(ServiceChangesTest, AnIngressPortBringsAVirtualIpOnTheIngressNetwork) {
  apply(create_ingress(store_, {now_, rng_}));
  ASSERT_TRUE(run(network_op("shop")).answer.ok());
  ServiceSpec web = spec_with("good");
  web.task.networks.push_back({id_of<NetworkId>("shop"), {}, {}});
  web.ports.push_back({80, 8080, Protocol::kTcp, PublishMode::kIngress, {}});
  create(web);
  EXPECT_EQ(ingress_vips(), 1U);
  EXPECT_EQ((*store_.find_endpoint({}, "app"))->network_id, id_of<NetworkId>("shop"));
  const auto vips = store_.vips_of(id_);
  web.task.image = "broken";
  apply(update(web));
  apply(update(std::nullopt));
  EXPECT_EQ(store_.vips_of(id_), vips);
  web.ports.clear();
  apply(update(web));
  EXPECT_EQ(ingress_vips(), 0U);
  apply(update(std::nullopt));
  EXPECT_EQ(ingress_vips(), 1U);
}

TEST_F(ServiceChangesTest, VirtualIpsNeverExhaustTheIngressNetwork) {
  CreateNetwork ingress = network_op("ingress");
  ingress.spec.attachable = false;
  ingress.spec.ingress = true;
  ingress.spec.subnets.push_back({prefix("10.9.0.0/29")});
  ASSERT_TRUE(run(ingress).answer.ok());
  for (uint16_t i = 1; i <= 8; ++i) {
    ServiceSpec web = spec_with("web");
    web.name = "web" + std::to_string(i);
    web.ports.push_back({80, i, Protocol::kTcp, PublishMode::kIngress, {}});
    apply(create_service_once(store_, {id_of<ServiceId>(web.name).str()}, web, {now_, rng_}));
  }
  EXPECT_EQ(store_.vips_of(id_of<ServiceId>("web1")).size(), 1U);
  EXPECT_TRUE(store_.vips_of(id_of<ServiceId>("web8")).empty());

  const auto addresses = store_.vips_of(id_of<ServiceId>("web1")).at(0)->addresses;
  ServiceSpec last = spec_with("web");
  last.ports.push_back({80, 80, Protocol::kTcp, PublishMode::kIngress, {}});
  create(last);
  EXPECT_EQ(store_.endpoints_of_task(add_task(TaskState::kRunning)).at(0)->addresses, addresses);
  EXPECT_TRUE(store_.vips_of(id_of<ServiceId>("web1")).empty());
  AttachEndpoint own = attach_op("ingress", "h1", "own");
  own.spec.name = ingress_endpoint_name(node_);
  EXPECT_EQ(refusal(own), "");
}

TEST_F(ServiceChangesTest, ARunningTaskHasTheProcessAndThePortsThatItsNodeReports) {
  create(spec_with("web"));
  const TaskId task = add_task(TaskState::kStarting);
  const ServicePort port{80, 32768, Protocol::kTcp, PublishMode::kHost, {}};
  TaskStatus status{TaskState::kRunning, now_, now_, "", 0, "", 4711, {port}};
  report(task, status);
  EXPECT_EQ(store_.task(task)->status.pid, 4711U);
  EXPECT_THAT(view_task(store_, *store_.task(task)).ports, testing::ElementsAre(port));
  status.state = TaskState::kShutdown;
  report(task, status);
  EXPECT_EQ(store_.task(task)->status.pid, 0U);
  EXPECT_TRUE(store_.task(task)->status.ports.empty());
}

}  // namespace
}  // namespace shoal::manager::control
