// cluster_sim runs whole clusters in virtual time. docs/internals/cluster-simulator.md is its
// manual.
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <sstream>
#include <stdexcept>
#include <string>
#include <vector>

#include "tests/sim/cluster/calibration.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/random_run.h"
#include "tests/sim/cluster/scenarios.h"

namespace shoal::cluster_sim {
namespace {

// A run that takes this many seconds of real time is stuck.
constexpr unsigned kRunTimeout = 3600;
constexpr size_t kDefaultHosts = 40;

struct Options {
  uint64_t seed = 1;
  uint64_t seeds = 1;
  size_t max_hosts = 8;
  std::string scenario;
  size_t hosts = 0;
  size_t calibrate = 0;
  bool trace = false;
  bool coverage = false;
};

struct Outcome {
  Report report;
  std::string digest;
};

Report run_one(World& world, const Options& options, const Scenario* scenario) {
  if (scenario == nullptr) return run_random(world, options.max_hosts);
  if (scenario->run != nullptr) return scenario->run(world);
  return scenario->run_on(world, options.hosts != 0 ? options.hosts : kDefaultHosts);
}

// Returns lines that begin with a letter for their kind.
std::string run_and_encode(const Options& options, uint64_t seed, const Scenario* scenario) {
  std::ostringstream out;
  World world(seed, options.trace);
  try {
    const Report report = run_one(world, options, scenario);
    for (const std::string& violation : report.violations) out << 'V' << violation << '\n';
    for (const auto& [name, count] : report.seen) out << 'S' << count << ' ' << name << '\n';
    out << 'D' << std::hex << world.digest() << '\n';
  } catch (const SetUpFailed& error) {
    out << 'V' << "set-up failed: " << error.what() << '\n';
  }
  return out.str();
}

Outcome decode(const std::string& text) {
  Outcome outcome;
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    const std::string rest = line.substr(1);
    if (line[0] == 'V') outcome.report.violations.push_back(rest);
    if (line[0] == 'S') outcome.report.seen[rest.substr(rest.find(' ') + 1)] = std::stoull(rest);
    if (line[0] == 'D') outcome.digest = rest;
  }
  if (text.empty()) outcome.report.violations.emplace_back("the run crashed or hung");
  return outcome;
}

// Each run has a process of its own. The product's process-wide state then cannot carry over from
// one seed to the next, and a crash still names its seed.
Outcome run_in_child(const Options& options, uint64_t seed, const Scenario* scenario) {
  std::array<int, 2> ends{};
  std::cout.flush();
  SHOAL_CHECK(pipe(ends.data()) == 0, "cannot create a pipe");
  const pid_t child = fork();
  SHOAL_CHECK(child >= 0, "cannot fork");
  if (child == 0) {
    alarm(kRunTimeout);
    if (options.trace) std::cout << std::unitbuf;
    const std::string text = run_and_encode(options, seed, scenario);
    _exit(write(ends[1], text.data(), text.size()) < 0 ? EXIT_FAILURE : EXIT_SUCCESS);
  }
  close(ends[1]);
  std::string text;
  std::array<char, 4096> chunk{};
  for (ssize_t size = 0; (size = read(ends[0], chunk.data(), chunk.size())) > 0;) {
    text.append(chunk.data(), static_cast<size_t>(size));
  }
  close(ends[0]);
  waitpid(child, nullptr, 0);
  return decode(text);
}

// Returns whether the runs met every fault, and every situation that a rule is about.
bool check_coverage(const std::map<std::string, uint64_t>& seen) {
  std::vector<std::string> needed = fault_names();
  needed.insert(needed.end(), Checker::kSituations.begin(), Checker::kSituations.end());
  for (const auto& [name, count] : seen) std::cout << count << '\t' << name << '\n';
  std::erase_if(needed, [&seen](const std::string& name) { return seen.contains(name); });
  for (const std::string& name : needed) std::cout << "FAILED: no run reached: " << name << '\n';
  return needed.empty();
}

bool run_seeds(const Options& options, const Scenario* scenario) {
  std::string command = scenario != nullptr
                            ? "cluster_sim --scenario " + options.scenario
                            : "cluster_sim --max-hosts " + std::to_string(options.max_hosts);
  if (options.hosts != 0) command += " --hosts " + std::to_string(options.hosts);
  std::map<std::string, uint64_t> seen;
  uint64_t failed = 0;
  for (uint64_t seed = options.seed; seed < options.seed + options.seeds; ++seed) {
    Outcome outcome = run_in_child(options, seed, scenario);
    const bool repeats = options.coverage && seed % 10 == 1;
    if (repeats && run_in_child(options, seed, scenario).digest != outcome.digest) {
      outcome.report.violations.emplace_back("a second run of this seed differs");
    }
    for (const auto& [name, count] : outcome.report.seen) seen[name] += count;
    if (outcome.report.violations.empty()) continue;
    ++failed;
    std::cout << "seed " << seed << " FAILED\n";
    for (const std::string& each : outcome.report.violations) std::cout << "  " << each << '\n';
    std::cout << "  replay: " << command << " --seed " << seed << " --trace\n";
  }
  const bool covered = !options.coverage || check_coverage(seen);
  std::cout << options.seeds << " seeds, " << failed << " failed\n";
  return failed == 0 && covered;
}

int run(int argc, char** argv) {
  Options options;
  std::vector<std::string> names;
  for (const Scenario& scenario : scenarios()) names.emplace_back(scenario.name);
  CLI::App app("Runs whole Shoal clusters in virtual time");
  app.add_option("--seed", options.seed, "First seed (default 1)");
  app.add_option("--seeds", options.seeds, "Number of seeds (default 1)")
      ->check(CLI::PositiveNumber);
  auto* const hosts =
      app.add_option("--max-hosts", options.max_hosts, "Largest cluster (default 8)")
          ->check(CLI::Range(3, 200));
  auto* const coverage = app.add_flag(
      "--coverage", options.coverage,
      "Fail unless every fault and situation occurs, and every tenth seed repeats exactly");
  auto* const script = app.add_option("--scenario", options.scenario, "Run a scripted scenario")
                           ->check(CLI::IsMember(names))
                           ->excludes(hosts, coverage);
  app.add_option("--hosts", options.hosts, "Size of the scenario large-cluster (default 40)")
      ->check(CLI::Range(10, 2000))
      ->needs(script);
  app.add_option("--calibrate", options.calibrate,
                 "Print the work of a cluster with this many hosts")
      ->check(CLI::Range(4, 200))
      ->excludes(hosts, coverage, script, "--seeds");
  app.add_flag("--trace", options.trace, "Print the daemons' logs and the run's events");
  CLI11_PARSE(app, argc, argv);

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
