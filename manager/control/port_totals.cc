#include "manager/control/port_totals.h"

#include <algorithm>

#include "model/port_limits.h"
#include "model/settings/service_labels.h"

namespace shoal::manager::control {
namespace {

// A command must fit in a raft entry of 1.5 MiB, together with the service's other settings. Only
// ports with a long address can reach this size.
constexpr size_t kMaxPortListBytes = size_t{768} * 1024;

struct PortTotals {
  PortTotals() = default;
  explicit PortTotals(const ServiceSpec& spec) : all(spec.ports.size()) {
    if (!spec.client_affinity && !parse_service_labels(spec).client_affinity) return;
    with_affinity = static_cast<size_t>(
        std::ranges::count(spec.ports, PublishMode::kIngress, &ServicePort::mode));
  }

  size_t all = 0;
  size_t with_affinity = 0;
};

Status check_port_list_size(const ServiceSpec& spec) {
  constexpr size_t kMaxBytesBesideAddress = 18;
  size_t bytes = 0;
  for (const ServicePort& port : spec.ports) {
    bytes += kMaxBytesBesideAddress + (port.address ? port.address->str().size() : 0);
  }
  if (bytes <= kMaxPortListBytes) return ok_status();
  return invalid_argument("the " + std::to_string(spec.ports.size()) +
                          " published ports and their addresses take " + std::to_string(bytes) +
                          " bytes (the limit is " + std::to_string(kMaxPortListBytes) +
                          "): publish fewer ports, or omit the address");
}

}  // namespace

Status check_port_totals(const Store& store, const ServiceSpec& spec, const Service* before) {
  SHOAL_TRY(check_port_list_size(spec));
  const PortTotals now(spec);
  const PortTotals old = before == nullptr ? PortTotals() : PortTotals(before->spec);
  if (now.with_affinity > std::max(old.with_affinity, kMaxAffinityPorts)) {
    return invalid_argument(
        "a service with client affinity can publish at most " + std::to_string(kMaxAffinityPorts) +
        " ingress ports, but this one has " + std::to_string(now.with_affinity) +
        ": remove client affinity, or publish with mode=host");
  }
  if (now.all <= old.all) return ok_status();
  size_t total = now.all - old.all;
  for (const Service* service : store.services()) total += service->spec.ports.size();
  if (total <= kMaxClusterPorts) return ok_status();
  return resource_exhausted("all services together can publish at most " +
                            std::to_string(kMaxClusterPorts) +
                            " ports, but this one would bring the total to " +
                            std::to_string(total) + ": remove unused published ports first");
}

}  // namespace shoal::manager::control
