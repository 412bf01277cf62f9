// TrafficMeter turns the byte counters of workloads' interfaces into totals for each network and
// each service. It adds only the growth since the last scrape, so a total does not fall when an
// interface goes away. The bytes between an interface's last scrape and its removal are not
// counted.
//
// It does no IO, and one thread at a time uses it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace shoal::diagnose::metrics {

// The directions are those of the workload.
struct ByteCounts {
  uint64_t received = 0;
  uint64_t sent = 0;

  friend bool operator==(const ByteCounts&, const ByteCounts&) = default;
};

struct InterfaceSample {
  std::string key;  // identifies the interface from one scrape to the next
  std::string network;
  std::string service;  // empty if the workload is not a task
  // An earlier daemon may have reported this interface's bytes, so its first sample adds nothing.
  bool predates_daemon = false;
  std::optional<ByteCounts> bytes;  // absent if the interface could not be read
};

class TrafficMeter {
 public:
  struct Totals {
    std::map<std::string, ByteCounts> by_name;  // at most kMaxNamed names, and kOther
    size_t folded = 0;
  };

  // `networks` and `services` name the objects that exist. The totals of all others are dropped.
  void update(const std::vector<InterfaceSample>& samples, const std::set<std::string>& networks,
              const std::set<std::string>& services);

  const Totals& networks() const { return networks_; }
  const Totals& services() const { return services_; }

 private:
  std::map<std::string, ByteCounts> last_;  // by InterfaceSample::key
  Totals networks_;
  Totals services_;
};

}  // namespace shoal::diagnose::metrics
