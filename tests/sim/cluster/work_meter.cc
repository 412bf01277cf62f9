#include "tests/sim/cluster/work_meter.h"

#include <unistd.h>
#include <valgrind/callgrind.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>

#include "tests/sim/cluster/operator.h"

namespace shoal::cluster_sim {

// The profile has the inclusive cost of each call of these three functions.
template <int kRole>
[[gnu::noipa]] void run_job_in_role(const Job& job) {
  job();
  asm volatile("");  // The call must not become a jump.
}

namespace {

constexpr std::array kRoleRunners = {run_job_in_role<0>, run_job_in_role<1>, run_job_in_role<2>};

// A call is three lines: "cfn=NAME", "calls=...", and a position with the cost.
void add_instructions(WorkMeter::Counts& counts) {
  static int dumps = 0;
  const std::string path = "growth." + std::to_string(getpid()) + "." + std::to_string(++dumps);
  constexpr std::string_view kName = "run_job_in_role<";
  std::ifstream profile(path);
  for (std::string line; std::getline(profile, line);) {
    const size_t name = line.starts_with("cfn=") ? line.find(kName) : std::string::npos;
    if (name == std::string::npos) continue;
    const auto role = static_cast<size_t>(line.at(name + kName.size()) - '0');
    uint64_t cost = 0;
    std::getline(profile, line) >> line >> cost;
    counts.at(role).front() += cost;
  }
  require(counts.front().front() > 0, "callgrind wrote no count to " + path);
  if (std::getenv("SHOAL_KEEP_COUNTS") == nullptr) std::filesystem::remove(path);
}

}  // namespace

WorkMeter::Counts WorkMeter::measure(Cluster& cluster, const Hosts& hosts, const Job& event) {
  for (size_t role = 0; role < hosts.size(); ++role) {
    for (const HostIndex host : hosts.at(role)) {
      Machine& machine = cluster.machine(host);
      machine.cpu.work = {};
      machine.cpu.run_job = kRoleRunners.at(role);
      machine.worker_files.whole_cache_bytes = 0;
    }
  }
  CALLGRIND_START_INSTRUMENTATION;
  CALLGRIND_ZERO_STATS;
  event();
  CALLGRIND_DUMP_STATS;
  Counts counts{};
  if (RUNNING_ON_VALGRIND != 0) add_instructions(counts);
  for (size_t role = 0; role < hosts.size(); ++role) {
    for (const HostIndex host : hosts.at(role)) {
      Machine& machine = cluster.machine(host);
      machine.cpu.run_job = nullptr;
      const auto of = [&](Work work) { return machine.cpu.work.at(static_cast<size_t>(work)); };
      counts.at(role).at(1) += of(Work::kMessage) + of(Work::kPacket);
      counts.at(role).at(2) += of(Work::kByte) + machine.worker_files.whole_cache_bytes;
    }
  }
  return counts;
}

void WorkMeter::rest() { CALLGRIND_STOP_INSTRUMENTATION; }

}  // namespace shoal::cluster_sim
