// Provided records what Shoal has set up inside one workload's network namespace.
//
// The kernel cannot tell an address or a route that the workload has removed from one that Shoal
// has yet to add. With this record, Shoal adds each of them once, and then leaves it to the
// workload. Routes belong to the namespace, because the default route moves between its endpoints.
// An endpoint without a record, such as one of an older release, is completed once.
//
// The record ends with the namespace's last endpoint. Only the removed routes of a namespace that
// is named by a process stay, because that process may be reconnected.
//
// Pure values. worker/kernel/provided_file.h stores them.
#pragma once

#include <set>
#include <string>
#include <string_view>

#include "vxlan/model/model.h"

namespace shoal::vxlan {

struct Provision {
  // These letters are stored.
  enum class Kind : char {
    kEndpoint = 'e',   // The endpoint has had an interface in this namespace.
    kInterface = 'i',  // Its present interface was set up completely.
    kAddress = 'a',    // That interface got the address `prefix`.
    kRoute = 'r',      // That interface got the route to `prefix`.
    kRemoved = 'x',    // The workload has removed the route to `prefix`. `endpoint` is empty.
    kProcess = 'p',    // `endpoint` is Provided::process.
  };

  Kind kind = Kind::kEndpoint;
  EndpointId endpoint{};
  Prefix prefix{};

  friend auto operator<=>(const Provision&, const Provision&) = default;
};

using Provisions = std::set<Provision>;

// The destinations of the routes that the kernel has reported as changed since the last plan.
struct RouteEdits {
  std::set<Prefix> deleted;   // Shoal's routes, unless they went with their interface
  std::set<Prefix> replaced;  // default routes that the workload has set with Docker's metric
};

struct Provided {
  Provisions done;     // The planner edits these. They must be stored before the plan is applied.
  Provisions planned;  // These hold once the plan has succeeded.
  RouteEdits edits;
  // Identifies the running process that names the namespace, if there is one. The kernel reuses a
  // namespace's inode, so only this tells whether a record without endpoints is still valid.
  std::string process{};

  // Notes which routes of the endpoint the workload has removed. `inside` has the endpoint's
  // routes, and all links.
  void review(const EndpointId& id, const NamespaceState& inside);
  void note_removed(const Prefix& destination);
  void forget(const EndpointId& id);
  // Forgets the endpoints that have no interface. Their namespace may be an earlier one that had
  // the same inode.
  void forget_absent(const NamespaceState& inside);
};

// Clears a record that has no endpoint, except for the routes that `process` has removed.
void end_if_unused(Provisions& provisions, const std::string& process);

std::string to_text(const Provisions& provisions);
// Ignores the lines that it cannot read.
Provisions parse_provisions(std::string_view text);

}  // namespace shoal::vxlan
