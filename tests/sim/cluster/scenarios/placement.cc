// Scenarios in which tasks fail or cannot start.
#include <algorithm>

#include "model/settings/service_labels.h"
#include "tests/sim/cluster/scenarios/support.h"

namespace shoal::cluster_sim {
namespace {

// Every task fails at once on one node, which is therefore the emptiest. A single attempt must be
// enough to get away from it. The control is a service without a limit on attempts.
Report failing_node_is_avoided(World& world) {
  Run run(world, {4, 1});
  run.cluster.machine(3).containerd.processes_fail = true;
  manager::ServiceSpec plain = run.user.web_service("plain", kWebPort, 4);
  plain.task.restart.delay = 1s;
  deploy(run, plain);
  world.run_for(40s);
  require(running_tasks(run, "plain").size() == 4, "the control does not run");

  manager::ServiceSpec limited = run.user.web_service("limited", kAppPort, 4);
  limited.task.restart.most_attempts = 1;
  run.user.must(run.user.create(limited));
  world.run_for(40s);
  expect(run, running_tasks(run, "limited").size() == 4, "the only retry went to the failing node");
  return report_of(run);
}

// An update names an image that no node can get. The old tasks must go on serving. The control is
// the corrected update, which must complete.
void mistype_image(Run& run, const manager::ServiceSpec& spec) {
  const Tasks before = deploy(run, spec);
  const auto set_image = [&](const std::string& image) {
    run.user.must(
        run.user.update(spec.name, "set the image of",
                        [image](manager::ServiceSpec& next) { next.task.image = image; }));
    run.world.run_for(40s);
  };
  set_image("typo:2");
  expect(run, count_lost(run, spec.name, before) == 0,
         "a mistyped image stopped a task of " + spec.name);
  set_image("web:2");
  require(count_lost(run, spec.name, before) == spec.replicas &&
              running_tasks(run, spec.name).size() == spec.replicas,
          "the corrected update of " + spec.name + " does not complete");
}

Report missing_image_keeps_old_task(World& world) {
  Run run(world, {3, 1});
  for (HostIndex host = 0; host < run.cluster.size(); ++host) {
    run.cluster.machine(host).containerd.missing_images = {"typo:2"};
  }
  mistype_image(run, run.user.web_service("web", kWebPort, 1));
  manager::ServiceSpec agent = run.user.web_service("agent", kAppPort, 3);
  agent.mode = manager::ServiceMode::kGlobal;
  agent.update.on_failure = manager::FailureAction::kContinue;
  mistype_image(run, agent);
  manager::ServiceSpec db = run.user.web_service("db", kAppPort + 1, 2);
  db.labels[manager::kStableLabel] = "true";
  db.update.on_failure = manager::FailureAction::kRollback;
  mistype_image(run, db);
  run.checker.expect_rest(60s);
  return report_of(run);
}

// A task fails at once, and has no restart delay. The control is that it is restarted at all.
Report restarts_are_paced(World& world) {
  Run run(world, {1, 1});
  Containerd& containerd = run.cluster.machine(0).containerd;
  containerd.processes_fail = true;
  std::vector<Instant> starts;
  const auto check = containerd.observer.starting;
  containerd.observer.starting = [&](const Container& container) {
    starts.push_back(world.now());
    check(container);
  };
  manager::ServiceSpec web = run.user.web_service("web", kWebPort, 1);
  web.task.restart.delay = Duration::zero();
  run.user.must(run.user.create(web));
  world.run_for(20s);
  containerd.observer.starting = check;
  require(starts.size() >= 15, "the task is restarted less than once a second");
  const auto too_close = [](Instant first, Instant second) { return second - first < 500ms; };
  expect(run, std::ranges::adjacent_find(starts, too_close) == starts.end(),
         "the slot started " + std::to_string(starts.size()) + " tasks in 20 s");
  return report_of(run);
}

}  // namespace

std::vector<Scenario> placement_scenarios() {
  return {
      {"failing-node-is-avoided", failing_node_is_avoided},
      {"missing-image-keeps-old-task", missing_image_keeps_old_task},
      {"restarts-are-paced", restarts_are_paced},
  };
}

}  // namespace shoal::cluster_sim
