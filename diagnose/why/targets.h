// Examines the far ends of some legs and the underlay paths to them, all concurrently.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "diagnose/verdict/why/verdict.h"
#include "diagnose/why/lookup.h"

namespace shoal::diagnose::why {

// These bound the calls of one run, so that no node gets more than it accepts at a time.
inline constexpr size_t kMaxBackends = 12;
inline constexpr size_t kMaxConcurrentWalks = 4;

// Returns at most kMaxBackends addresses, on as many different nodes as possible.
std::vector<std::string> choose_backends(const Directory& directory,
                                         std::vector<std::string> addresses);

// Probes the cluster's ports between two nodes.
doctor::LinkReport examine_link(const Directory& directory, const std::string& one,
                                const std::string& other);
// Returns the reason why gossip does not pass between the two nodes, if the probes find one.
std::optional<Finding> find_gossip_fault(const Directory& directory, const std::string& one,
                                         const std::string& other);

// Call the methods in this order. The caller's probes should run between start() and finish().
class Targets {
 public:
  Targets(const Directory& directory, std::string from_node)
      : directory_(directory), from_node_(std::move(from_node)) {}

  // `trace` holds the hops on the sending node. With `on_overlay`, the target may be on any node.
  // An address on shoal_gwbridge identifies no workload, so `endpoint_id` can do that instead.
  void add(const agent::DestinationTrace& trace, bool on_overlay, std::string endpoint_id = "");
  // `transport` is as in CheckPathsRequest.
  void start(const std::string& transport);
  // `probes` is empty, or has the probes' results in the order of add().
  void finish(const std::vector<agent::DestinationTrace>& probes);

  std::vector<Leg>& legs() { return legs_; }
  // Is absent if no workload has the leg's address.
  const std::optional<Located>& workload(size_t leg) const { return ends_[leg].workload; }

 private:
  struct End {
    std::string node_id;
    std::string endpoint_id;
    std::optional<Located> workload;
  };

  void describe();
  void probe_control_ports();
  // Returns the answer for each leg that `wanted` selects.
  std::map<size_t, Result<agent::TraceTargetResponse>> trace(
      const std::vector<size_t>& wanted) const;
  void count_arrivals();
  void add_paths();
  void add_link();
  void add_applications();

  const Directory& directory_;
  const std::string from_node_;
  std::vector<Leg> legs_;
  std::vector<End> ends_;
  std::optional<api::Pending<agent::CheckPathsResponse>> paths_;
};

}  // namespace shoal::diagnose::why
