#include "worker/overlay/paths/path_warnings.h"

#include <algorithm>
#include <map>
#include <ranges>
#include <tuple>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr size_t kMaxSeparateWarnings = 3;
constexpr size_t kMaxNamedPeers = 8;

// `ends` are as path_ends() orders them.
HealthWarning word_fault(const PathStatus& path, const std::vector<std::string>& ends) {
  const bool one_way =
      path.direction == PathDirection::kOutbound || path.direction == PathDirection::kInbound;
  const std::string where =
      one_way ? "from " + ends[0] + " to " + ends[1]
              : "between " + ends[0] + " and " + ends[1] +
                    (path.direction == PathDirection::kBoth ? " in both directions" : "");
  const std::string traffic =
      path.transport == PathTransport::kVxlan ? "overlay traffic" : "encrypted overlay traffic";
  if (path.state == PathState::kMtuBlackHole) {
    return {Code::kMtuBlackHole,
            "full-size packets of " + traffic + " on " + path.port + " are lost " + where +
                ", while small packets pass",
            "give the hosts' interfaces the MTU that the network between them carries (`ip link "
            "set dev INTERFACE mtu SIZE`), or raise that network's MTU"};
  }
  if (path.state == PathState::kTcpCorrupted) {
    return {Code::kTcpCorrupted,
            "TCP in " + traffic + " on " + path.port + " is corrupted or lost " + where +
                ", while ping passes",
            "the usual cause is faulty checksum offload; run `ethtool -K INTERFACE "
            "tx-checksum-ip-generic off` for the underlay interface on " +
                (one_way ? ends[0] : "each of these hosts")};
  }
  if (path.state == PathState::kLossy) {
    // The rate is left out, or each measurement would raise a new warning.
    return {Code::kPacketLoss, "some packets of " + traffic + " are lost " + where,
            std::string(kLossRemedy)};
  }
  if (path.dropped_here || path.dropped_by_peer) {
    return {Code::kSourceFilterDrops,
            "Shoal's own source filter drops " + traffic + " " + where +
                ", because it arrives on an interface that workloads use",
            source_filter_remedy(one_way ? ends[1] : "each host")};
  }
  const std::string lost = traffic + " on " + path.port + " is lost " + where;
  if (path.behind_nat) {
    return {Code::kPathBroken, lost,
            "a node behind NAT needs no open port, but it must reach " + path.port +
                " of the managers, which relay its traffic; run `shoal doctor` on a manager"};
  }
  return {Code::kPathBroken, lost,
          "the cause may be a firewall that does not allow " + path.port +
              ", a wrong route or a broken link; `shoal doctor` on a manager tells them apart"};
}

std::string name_peers(const std::vector<const PathStatus*>& paths) {
  std::vector<std::string> names;
  names.reserve(paths.size());
  for (const PathStatus* path : paths) names.push_back(path->hostname);
  std::ranges::sort(names);
  return format("{} nodes ({}{})", names.size(),
                shoal::join(names | std::views::take(kMaxNamedPeers), ", "),
                names.size() > kMaxNamedPeers ? ", ..." : "");
}

}  // namespace

std::string source_filter_remedy(const std::string& receiver) {
  return "compare the interface that `nft list set inet shoal-vxlan spoofed_from` shows on " +
         receiver +
         " with `ip route get` of the sender's address, and correct the routes or the neighbor "
         "entries so that the two agree";
}

std::vector<std::string> path_ends(const std::string& self, const PathStatus& path) {
  const bool self_first = path.direction == PathDirection::kOutbound ||
                          (path.direction != PathDirection::kInbound && self < path.hostname);
  if (self_first) return {self, path.hostname};
  return {path.hostname, self};
}

HealthWarning path_warning(const std::string& self, const PathStatus& path) {
  return word_fault(path, path_ends(self, path));
}

std::vector<HealthWarning> path_warnings(const std::string& self,
                                         const std::vector<PathStatus>& paths) {
  using Fault = std::tuple<PathState, PathTransport, std::string, PathDirection, bool, bool>;
  std::map<Fault, std::vector<const PathStatus*>> faults;
  for (const PathStatus& path : paths) {
    if (!is_faulty(path.state)) continue;
    const bool own = path.dropped_here || path.dropped_by_peer;
    faults[{path.state, path.transport, path.port, path.direction, own, path.behind_nat}].push_back(
        &path);
  }
  std::vector<HealthWarning> out;
  for (const auto& [fault, alike] : faults) {
    if (alike.size() <= kMaxSeparateWarnings) {
      for (const PathStatus* path : alike) out.push_back(path_warning(self, *path));
      continue;
    }
    std::vector<std::string> ends{self, name_peers(alike)};
    if (alike.front()->direction == PathDirection::kInbound) std::swap(ends[0], ends[1]);
    out.push_back(word_fault(*alike.front(), ends));
  }
  return out;
}

}  // namespace shoal::worker
