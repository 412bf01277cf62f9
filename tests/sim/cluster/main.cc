// cluster_sim runs whole clusters in virtual time. docs/internals/cluster-simulator.md is its
// manual.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <map>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tests/sim/cluster/calibration.h"
#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/run.h"
#include "tests/sim/cluster/scenarios.h"
#include "tests/sim/cluster/search/child_run.h"
#include "tests/sim/cluster/search/generator.h"
#include "tests/sim/cluster/search/shrinker.h"
#include "tests/sim/cluster/search/tally.h"

namespace shoal::cluster_sim {
namespace {

constexpr size_t kDefaultHosts = 40;
constexpr std::string_view kSplitScenario = "former-manager-meets-a-restore";

struct Options {
  uint64_t seed = 1;
  uint64_t seeds = 1;
  uint32_t max_hosts = 10;
  std::vector<uint32_t> steps;  // Empty means all.
  std::string expect;
  std::string find;
  std::string scenario;
  size_t hosts = 0;
  size_t calibrate = 0;
  bool trace = false;
  bool coverage = false;
  bool shrink = false;
  bool plan = false;
};

RunPlan plan_of(const Options& options, uint64_t seed) {
  RunPlan plan = generate_plan(seed, options.max_hosts);
  if (options.steps.empty()) return plan;
  if (const uint32_t last = std::ranges::max(options.steps); last > plan.steps.size()) {
    throw std::invalid_argument("the seed has no step " + std::to_string(last) + ": see --plan");
  }
  std::erase_if(plan.steps, [&options](const Step& step) {
    return std::ranges::count(options.steps, step.number) == 0;
  });
  return plan;
}

RunResult run_in_world(uint64_t seed, bool trace, const std::function<Report(World&)>& body) {
  return run_in_child([&] {
    World world(seed, trace);
    RunResult result;
    try {
      result.report = body(world);
    } catch (const SetUpFailed& error) {
      result.report.violations.push_back({"run/set-up-fails", error.what()});
    }
    result.digest = world.digest();
    return result;
  });
}

RunResult run_planned(uint64_t seed, bool trace, const RunPlan& plan) {
  return run_in_world(seed, trace, [&plan](World& world) { return run_plan(world, plan); });
}

RunResult run_seed(const Options& options, uint64_t seed, const Scenario* scenario) {
  if (scenario == nullptr) return run_planned(seed, options.trace, plan_of(options, seed));
  return run_in_world(seed, options.trace, [&](World& world) {
    if (scenario->run != nullptr) return scenario->run(world);
    return scenario->run_on(world, options.hosts != 0 ? options.hosts : kDefaultHosts);
  });
}

void print_replay(const Options& options, uint64_t seed) {
  std::cout << "  replay: cluster_sim ";
  if (options.scenario.empty()) {
    std::cout << "--max-hosts " << options.max_hosts;
  } else {
    std::cout << "--scenario " << options.scenario;
  }
  if (options.hosts != 0) std::cout << " --hosts " << options.hosts;
  std::cout << " --seed " << seed;
  for (size_t i = 0; i < options.steps.size(); ++i) {
    std::cout << (i == 0 ? " --steps " : ",") << options.steps[i];
  }
  std::cout << " --trace\n";
}

void print_shrunk(Options options, uint64_t seed, Violation violation) {
  const RunPlan shrunk = shrink(plan_of(options, seed), [&](const RunPlan& plan) {
    const std::vector<Violation> found = run_planned(seed, false, plan).report.violations;
    const auto same = std::ranges::find(found, violation.kind, &Violation::kind);
    if (same != found.end()) violation = *same;
    return same != found.end();
  });
  std::cout << "seed " << seed << " shrunk for " << violation.kind << ": " << violation.text
            << "\n  " << describe(shrunk);
  options.steps.clear();
  for (const Step& step : shrunk.steps) options.steps.push_back(step.number);
  if (options.steps.empty()) options.steps.push_back(0);
  print_replay(options, seed);
}

// `tally` holds the earlier seeds, so that only the first seed of each kind is shrunk.
void print_failures(const Options& options, uint64_t seed, std::vector<Violation> violations,
                    const Tally& tally) {
  std::erase_if(violations, [&](const Violation& each) {
    return options.find.empty() ? tally.expects(each.kind) : each.kind != options.find;
  });
  if (violations.empty()) return;
  std::cout << "seed " << seed << " FAILED\n";
  for (const auto& [kind, text] : violations) std::cout << "  " << kind << ": " << text << '\n';
  print_replay(options, seed);
  for (const Violation& each : violations) {
    if (options.shrink && !tally.has_found(each.kind)) print_shrunk(options, seed, each);
  }
}

// Few random runs split a cluster, so a scenario adds that step to the coverage. Its other steps do
// not count, because the random runs must reach them.
std::map<std::string, uint64_t> with_scripted_split(std::map<std::string, uint64_t> seen) {
  const auto scenario = std::ranges::find(scenarios(), kSplitScenario, &Scenario::name);
  if (scenario == scenarios().end()) throw std::logic_error("the scenario of a split is missing");
  const Report report = run_seed({}, scenario->first_seed, &*scenario).report;
  const auto step = report.seen.find(info_of(Action::kSettleSplit).name);
  if (step != report.seen.end() && report.violations.empty()) seen[step->first] += step->second;
  return seen;
}

// Returns whether the runs met every action, and every situation that a rule is about.
bool check_coverage(const std::map<std::string, uint64_t>& seen) {
  std::vector<std::string> needed(Checker::kSituations.begin(), Checker::kSituations.end());
  for (const ActionInfo& info : all_actions()) needed.emplace_back(info.name);
  for (const auto& [name, count] : seen) std::cout << count << '\t' << name << '\n';
  std::erase_if(needed, [&seen](const std::string& name) { return seen.contains(name); });
  for (const std::string& name : needed) std::cout << "FAILED: no run reached: " << name << '\n';
  return needed.empty();
}

bool run_seeds(const Options& options, const Scenario* scenario) {
  std::ifstream file(options.expect);
  Tally tally(read_kinds(file));
  for (uint64_t seed = options.seed; seed < options.seed + options.seeds; ++seed) {
    RunResult result = run_seed(options, seed, scenario);
    const bool repeats = options.coverage && seed % 10 == 1;
    if (repeats && run_seed(options, seed, scenario).digest != result.digest) {
      result.report.violations.push_back({"run/differs", "a second run of this seed differs"});
    }
    print_failures(options, seed, result.report.violations, tally);
    tally.add(seed, result.report);
    if (tally.has_found(options.find)) break;
  }
  const bool covered = !options.coverage || check_coverage(with_scripted_split(tally.seen()));
  std::cout << tally.summary();
  return tally.passed() && covered;
}

void print_plans(const Options& options) {
  for (uint64_t seed = options.seed; seed < options.seed + options.seeds; ++seed) {
    const RunPlan plan = plan_of(options, seed);
    std::cout << "seed " << seed << ", " << describe(plan);
  }
}

int run(int argc, char** argv) {
  Options options;
  std::vector<std::string> names;
  for (const Scenario& scenario : scenarios()) names.emplace_back(scenario.name);
  CLI::App app("Runs whole Shoal clusters in virtual time");
  app.add_option("--seed", options.seed, "First seed (default 1, or that of a saved plan)");
  app.add_option("--seeds", options.seeds, "Number of seeds (default 1)")
      ->check(CLI::PositiveNumber);
  auto* const hosts =
      app.add_option("--max-hosts", options.max_hosts, "Largest cluster (default 10)")
          ->check(CLI::Range(3, 200));
  auto* const coverage = app.add_flag(
      "--coverage", options.coverage,
      "Fail unless every fault and situation occurs, and every tenth seed repeats exactly");
  auto* const script = app.add_option("--scenario", options.scenario, "Run a scripted scenario")
                           ->check(CLI::IsMember(names))
                           ->excludes(hosts, coverage);
  app.add_option("--expect", options.expect, "File that lists the expected kinds of failure")
      ->check(CLI::ExistingFile);
  app.add_option("--find", options.find, "Stop at the first failure of this kind")
      ->excludes(coverage);
  app.add_flag("--shrink", options.shrink, "Shrink the first seed of each kind of failure")
      ->excludes(script);
  app.add_option("--steps", options.steps, "Run only these steps, such as 1,4,7 (0 for none)")
      ->delimiter(',')
      ->excludes(script, "--seeds");
  app.add_flag("--plan", options.plan, "Print the seeds' steps without running them")
      ->excludes(script, coverage, "--expect", "--find", "--shrink");
  app.add_option("--hosts", options.hosts, "Size of a scenario that scales (default 40)")
      ->check(CLI::Range(10, 2000))
      ->needs(script);
  app.add_option("--calibrate", options.calibrate,
                 "Print the work of a cluster with this many hosts")
      ->check(CLI::Range(4, 200))
      ->excludes(hosts, coverage, script, "--seeds", "--expect", "--find", "--shrink", "--steps",
                 "--plan");
  app.add_flag("--trace", options.trace, "Print the daemons' logs and the run's events");
  CLI11_PARSE(app, argc, argv);

  if (options.plan) {
    print_plans(options);
    return EXIT_SUCCESS;
  }
  if (options.calibrate != 0) {
    World world(options.seed, options.trace);
    print_calibration(world, options.calibrate);
    return EXIT_SUCCESS;
  }
  const auto found = std::ranges::find(scenarios(), options.scenario, &Scenario::name);
  if (options.hosts != 0 && found->run_on == nullptr) {
    throw std::invalid_argument("the scenario " + options.scenario +
                                " has a fixed size: omit --hosts");
  }
  if (found != scenarios().end() && app.count("--seed") == 0) options.seed = found->first_seed;
  return run_seeds(options, found == scenarios().end() ? nullptr : &*found) ? EXIT_SUCCESS
                                                                            : EXIT_FAILURE;
}

}  // namespace
}  // namespace shoal::cluster_sim

// jemalloc reads this. A large cluster spends much of its time on TLB misses without huge pages.
extern "C" const char* malloc_conf;
const char* malloc_conf = "narenas:1,thp:always,metadata_thp:always,dirty_decay_ms:-1";

int main(int argc, char** argv) {
  try {
    return shoal::cluster_sim::run(argc, argv);
  } catch (const std::exception& error) {
    std::cerr << "cluster_sim: " << error.what() << '\n';
    return EXIT_FAILURE;
  }
}
