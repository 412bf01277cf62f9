#include "cli/migrate/plan/service.h"

#include <random>

#include "cli/migrate/plan/placement.h"
#include "cli/migrate/plan/test_swarm.h"

namespace shoal::cli::migrate {
namespace {

TEST(MigratedService, AStoppedSpecRunsNothingAndGivesBackTheOriginal) {
  Value document = service_document(
      "web", "shop",
      {{kReplicasPath, "2"},
       {kConstraintsPath, R"(["node.role==worker"])"},
       {"EndpointSpec.Ports", R"([{"Protocol":"tcp","TargetPort":80,"PublishMode":"ingress"}])"}});
  put(document, "Endpoint.Ports",
      document_of(R"([{"Protocol":"tcp","TargetPort":80,"PublishedPort":30007}])"));
  Service service = read_service(document, {task_on("b", 2, "starting"), task_on("a", 1)}).value();
  EXPECT_EQ(number_at(items_at(service.spec, "EndpointSpec.Ports").at(0), "PublishedPort"), 30007);
  service.phase = Phase::kStopped;
  service.target = "cluster";

  const Value stopped = stopped_spec(service);
  EXPECT_EQ(at(stopped, kReplicasPath).json(), "0");
  EXPECT_TRUE(items_at(stopped, "EndpointSpec.Ports").empty());
  EXPECT_TRUE(has_constraint(stopped, kStoppedConstraint));

  const Service read = read_service(Value::object({{"Spec", stopped}}), {}).value();
  EXPECT_EQ(read.spec.json(), service.spec.json());
  EXPECT_EQ(read.phase, Phase::kStopped);
  EXPECT_EQ(read.target, "cluster");
  EXPECT_EQ(listed(read.nodes), "a, b");
  EXPECT_EQ(read.running, 1);
  EXPECT_FALSE(read.restarted);

  Value by_hand = stopped;
  put(by_hand, kConstraintsPath, Value::Array());
  EXPECT_TRUE(read_service(Value::object({{"Spec", by_hand}}), {task_on("a", 1)})->restarted);
}

TEST(MigratedService, ADamagedOrNewerRecordIsAnError) {
  for (const char* label : {"{", "[]", R"({"Version":2,"Phase":"moved"})", R"({"Version":1})"}) {
    Value document = service_document("web", "");
    put_entry(document, "Spec.Labels", kMigrationLabel, label);
    const Result<Service> read = read_service(document, {});
    ASSERT_FALSE(read) << label;
    EXPECT_EQ(read.error().code, ErrorClass::kDataLoss);
  }
}

TEST(MigratedService, OnlyWhatHasCompletedForGoodIsFinished) {
  const Value once = service_document(
      "init", "", {{"TaskTemplate.RestartPolicy", R"({"Condition":"on-failure"})"}});
  const Value done = task_on("a", 1, "complete", "shutdown");
  EXPECT_TRUE(read_service(once, {done})->finished);
  EXPECT_FALSE(read_service(once, {})->finished);
  EXPECT_FALSE(read_service(once, {done, task_on("", 1, "pending")})->finished);
  EXPECT_FALSE(read_service(service_document("web", ""), {done})->finished);

  const Value job = service_document("job", "", {{"Mode", R"({"GlobalJob":{}})"}});
  EXPECT_FALSE(read_service(job, {task_on("a", 0, "complete", "complete")})->busy);
  EXPECT_TRUE(read_service(job, {task_on("a", 0, "running", "complete")})->busy);
}

TEST(MigratedService, TemplatesNameVolumesUnlessTheyUseAnId) {
  const Value node = document_of(R"({"Description": {"Hostname": "h2"}})");
  const auto sources = [&node](const std::string& source, const char* mode) {
    const Value document =
        service_document("db", "shop", {{kMountsPath, volume_mount(source)}, {"Mode", mode}});
    const auto names = mount_sources(read_service(document, {}).value(), node, "volume");
    return names ? listed(*names) : "refused";
  };
  constexpr char kTwo[] = R"({"Replicated":{"Replicas":2}})";
  EXPECT_EQ(sources("{{.Service.Name}}-{{.Task.Slot}}", kTwo), "db-1, db-2");
  EXPECT_EQ(
      sources(R"({{index .Service.Labels "com.docker.stack.namespace"}}-{{.Node.Hostname}})", kTwo),
      "shop-h2");
  EXPECT_EQ(sources("{{.Node.ID}}", kTwo), "refused");
  EXPECT_EQ(sources("{{.Task.Name}}", kTwo), "refused");
  EXPECT_EQ(sources("data-{{.Task.Slot}}", R"({"Global":{}})"), "refused");
}

// Places the new tasks of each step as both schedulers do, and breaks ties at random.
std::vector<std::string> schedule_steps(const std::vector<PlacingStep>& steps,
                                        const std::set<std::string>& all, std::mt19937& random) {
  std::vector<std::string> tasks;
  for (const auto& [step, paused] : steps) {
    const bool has_one = at(step, kConstraintsPath).json().find("node.id==") != std::string::npos;
    std::vector<std::string> allowed;
    for (const std::string& node : all) {
      if (has_one ? has_constraint(step, "node.id==" + node)
                  : !has_constraint(step, "node.id!=" + node)) {
        allowed.push_back(node);
      }
    }
    for (const std::string& node : tasks) EXPECT_EQ(std::ranges::count(allowed, node), 1);
    for (const std::string& node : paused) std::erase(allowed, node);
    while (tasks.size() < number_at(step, kReplicasPath)) {
      std::ranges::shuffle(allowed, random);
      tasks.push_back(*std::ranges::min_element(
          allowed, {}, [&](const std::string& node) { return std::ranges::count(tasks, node); }));
    }
  }
  return tasks;
}

TEST(MigrationPlacement, EveryReplicaReturnsToItsData) {
  const std::set<std::string> all = {"a", "b", "c", "d", "e"};
  for (unsigned seed = 0; seed < 300; ++seed) {
    std::mt19937 random(seed);
    std::vector<std::string> nodes(1 + random() % 4);
    for (std::string& node : nodes) node = std::string(1, static_cast<char>('a' + random() % 5));
    const auto spec_with = [&nodes](const char* source) {
      return at(service_document("db", "",
                                 {{kMountsPath, volume_mount(source)},
                                  {kReplicasPath, std::to_string(nodes.size())}}),
                "Spec");
    };
    const std::set<std::string> used(nodes.begin(), nodes.end());
    const auto alike =
        schedule_steps(placing_steps(spec_with("d"), nodes, all).value(), all, random);
    EXPECT_EQ(std::set(alike.begin(), alike.end()), used) << seed;

    const auto steps = placing_steps(spec_with("d{{.Task.Slot}}"), nodes, all);
    EXPECT_EQ(schedule_steps(*steps, all, random), nodes) << seed;
  }
}

TEST(MigrationPlacement, InALargeClusterOnlyServicesWithDataAreRefused) {
  std::set<std::string> all;
  for (int i = 0; i < 100; ++i) all.insert(std::to_string(i));
  Value spec = at(service_document("web", "", {{kReplicasPath, "2"}}), "Spec");
  EXPECT_TRUE(placing_steps(spec, {"1", "2"}, all)->empty());
  put(spec, kMountsPath, document_of(volume_mount("data")));
  EXPECT_FALSE(placing_steps(spec, {"1", "2"}, all));
  EXPECT_EQ(placing_steps(spec, {"1", "1"}, all)->size(), 1);
}

}  // namespace
}  // namespace shoal::cli::migrate
