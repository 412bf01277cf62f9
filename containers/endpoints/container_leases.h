// These functions keep the leases in a container's record, and decide what follows from their loss.
// They do no I/O, so the cluster simulator calls them too. docs/internals/leases.md describes the
// design.
//
// `network` is the reference in one of the container's attachments, and `index` is the position of
// that attachment. A task has no leases of its own, and only a problem is recorded for it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "containers/network/lease_claim.h"
#include "proto/containers.pb.h"

namespace shoal::worker {

// Adds the leases of endpoints that have none, as in a record of 0.5.0 or earlier.
void adopt_leases(containers::Container& record);
// Returns the argument of ContainerLeases::restore().
std::vector<StoredLease> held_leases(const containers::Container& record);
// See lifecycle::StepDone.
bool has_leases(const containers::Container& record);

// An automatic attach must leave out a network for which this is true.
bool stays_off(const containers::Container& record, const std::string& network);
std::optional<LeaseClaim> claim_of(const containers::Container& record, const std::string& network,
                                   bool automatic);
// Returns the name that the interface had last. It is empty if there was none, or if an option
// takes precedence. `spec` has the settings of this attach.
std::string earlier_ifname(const containers::Container& record, const std::string& network,
                           const common::EndpointSpec& spec);
// Returns the endpoint to list in the record. If the container stays off the network, that is the
// one that it lost.
Result<common::Endpoint> note_attach(containers::Container& record, const std::string& network,
                                     const Result<Attached>& attached);

// Returns whether the container has this endpoint, or a lease for it.
bool refers_to(const containers::Container& record, const EndpointId& endpoint);

enum class LeaseVerdict : uint8_t { kSettled, kWait, kReconnect };
// Returns the argument of ContainerNetworks::report_lease, if there is anything to review.
std::optional<manager::Endpoint> endpoint_to_review(const containers::Container& record,
                                                    size_t index);
LeaseVerdict note_report(containers::Container& record, size_t index, const LeaseReport& report);
// A reconnect has failed, and will be tried again.
void note_problem(containers::Container& record, const std::string& network, const Error& error);
bool have_same_leases(const containers::Container& one, const containers::Container& other);

// Keeps only the memory of the addresses. Returns the arguments of ContainerLeases::release().
std::vector<EndpointId> end_leases(containers::Container& record);
// The stored record must not let a restart policy use a released lease after a power failure.
bool must_save_before_release(const containers::Container& record);

bool has_lost(const containers::Container& record, const std::string& network);
// Returns the record as clients see it, without the networks that the container has lost.
containers::Container as_connected(containers::Container record);

}  // namespace shoal::worker
