// Finds out whether another firewall on the host drops Shoal's traffic (foreign_advice.h).
//
// Other programs write those rules, in formats that may be newer than this code. The daemon
// therefore lists only table and chain names. A short-lived child process reads the rules, and
// neither its crash nor its timeout affects the daemon.
#pragma once

#include <optional>

#include "base/codec/bytes.h"
#include "base/types/result.h"
#include "vxlan/filter/foreign_advice.h"
#include "vxlan/filter/input_verdict.h"

namespace shoal::vxlan {

// Both functions work in the calling thread's network namespace. The check blocks for some
// milliseconds, and for at most ten seconds.
Result<std::optional<HealthWarning>> check_foreign_firewalls(const FirewallNeeds& needs);
// The kernel sends no notification when such a firewall changes.
bool has_legacy_firewall();
bool has_legacy_nat();

// Returns an answer for each query, which is empty if the packet passes. It reads nftables,
// iptables-nft and iptables-legacy in the calling thread's network namespace. Of Shoal's tables, it
// reads only "shoal" and "shoal-user". It blocks for some milliseconds, and for at most 2 seconds.
Result<std::vector<std::optional<FirewallDrop>>> find_firewall_drops(
    std::span<const FirewallQuery> queries);

// These work in the calling thread's network namespace too. The first lists the addresses at which
// outside clients can arrive, without those on the interfaces `own`.
Result<std::vector<HostInlet>> find_inlets(std::span<const std::string> own);
// It blocks for some milliseconds, and for at most ten seconds.
Result<InputVerdict> read_input_verdict(const std::vector<HostInlet>& inlets);
// Returns the result of encode_nat_exemptions() (foreign_nat.h), and blocks in the same way.
Result<Bytes> read_nat_exemptions();

}  // namespace shoal::vxlan
