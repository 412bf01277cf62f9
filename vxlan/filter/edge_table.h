// The tables that enforce shoal.allow.out and shoal.allow.published in the host's namespace. Their
// rules never change: workloads, ports and allow lists are set elements. Pure.
//
// "table bridge shoal-edge" drops every frame from a restricted bridge port whose source is not an
// address of the workload. The address therefore identifies the port in the other tables, and a
// workload cannot pose as either direction of another's connection.
//
// "table inet shoal-edge" judges what workloads send (prerouting, before DNAT), and what reaches
// their published ports through DNAT, by direct routing or on [::1] (forward and output).
// "table inet shoal-mesh-policy" does the latter for the routing mesh. Each has the same writer as
// the DNAT that it limits, so a port's limit can precede its DNAT.
//
// The rules judge both directions of a connection by its original tuple. A verdict for an existing
// connection is cached for kEdgeCacheMs, so the length of a list costs only a connection's first
// packet, and a change reaches open connections without the daemon. A forbidden TCP connection is
// then reset. While the rules judge a packet, `meta priority` holds the number of the allow list.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "vxlan/filter/nft_table.h"

namespace shoal::vxlan {

inline constexpr TableId kEdgeTable{TableFamily::kInet, "shoal-edge"};
inline constexpr TableId kEdgePortTable{TableFamily::kBridge, "shoal-edge"};
inline constexpr TableId kMeshPolicyTable{TableFamily::kInet, "shoal-mesh-policy"};

// The kernel lists a timeout as it was given only if that is a whole number of its clock ticks.
inline constexpr uint32_t kEdgeCacheMs = 200;
// A record outlasts the time for which a host keeps its tasks without a daemon.
inline constexpr uint32_t kEdgeRecordMs = 20 * 60'000;
// This applies to each set of records. A full set changes no verdict.
inline constexpr uint32_t kMaxEdgeRecords = 16'384;
// Overlapping port ranges multiply the elements of a list. This many take about 20 MB.
inline constexpr size_t kMaxListElements = 131'072;

// These return the tables without the elements below. No two of their sets have the same name.
std::vector<nft::Table> render_edge_tables(std::span<const Prefix> non_internet);
std::vector<nft::Table> render_mesh_policy_tables();

struct EdgeRule {
  std::optional<Prefix> peers;  // absent: the internet
  uint8_t protocol = 0;         // 0: every port of every protocol
  uint16_t first_port = 0;
  uint16_t last_port = 0;

  friend auto operator<=>(const EdgeRule&, const EdgeRule&) = default;
};

// Returns the elements of an allow list, whose rules may overlap. An audited list drops nothing.
// kResourceExhausted beyond kMaxListElements.
Result<std::vector<MapElement>> list_elements(uint32_t list, std::span<const EdgeRule> rules,
                                              bool audit);
// Whether the set holds allow lists. A list must be complete while anything refers to it.
bool is_list_set(std::string_view set);

// Each of these appends the elements that subject some traffic to a list.
void add_sender(const Ip& address, uint32_t list, std::vector<MapElement>& out);
// The ports of the list `direct` are the workload's own, and those of `list` are the host's.
void add_publisher(const Ip& address, uint32_t list, uint32_t direct, std::vector<MapElement>& out);
// This is a port of [::1] in kEdgeTable, and a port of the routing mesh in kMeshPolicyTable.
void add_limited_port(uint8_t protocol, uint16_t port, uint32_t list, std::vector<MapElement>& out);
// This is a port of the routing mesh at a single address.
void add_limited_address(uint8_t protocol, const HostPort& at, uint32_t list,
                         std::vector<MapElement>& out);
// Lets a bridge port send only from these addresses.
void add_pinned_port(std::string_view port, std::span<const Ip> addresses,
                     std::vector<MapElement>& out);
// The workloads on a bridge's subnet are not judged when they talk to each other.
void add_neighbours(const Prefix& subnet, std::vector<MapElement>& out);
// Excludes an address from the internet.
MapElement node_element(const Ip& address);
bool is_node_set(std::string_view set);

enum class EdgeVerdict : uint8_t { kPassed, kDenied, kAudited };

// Only kEdgeTable has the sets with `outgoing`.
struct EdgeRecordSet {
  std::string_view name;
  bool outgoing = false;
  EdgeVerdict verdict = EdgeVerdict::kPassed;
  Family family = Family::kV4;
};
std::span<const EdgeRecordSet> edge_record_sets();

struct EdgeRecord {
  Ip local;  // the workload's address; the host's for the routing mesh and for [::1]
  Ip peer;
  uint8_t protocol = 0;
  uint16_t port = 0;  // the original destination port; 0 for a protocol without ports
};
std::optional<EdgeRecord> parse_edge_record(ByteView key);
// Returns the elements that can make the rules write this record.
std::vector<MapElement> causes_of(const TableId& table, const EdgeRecordSet& set,
                                  const EdgeRecord& record);

}  // namespace shoal::vxlan
