#include "api/view/status_view.h"

#include "api/view/node_view.h"
#include "api/view/released_shapes.h"
#include "api/view/swarm_view.h"
#include "api/view/values.h"
#include "base/codec/unicode.h"
#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::cli {
namespace {

// Returns a line for each endpoint whose frames the node has dropped
// (diagnose/observe/dropped_frames.h).
std::string dropped_frames_text(const control::StatusResponse& status) {
  const std::map<std::string, uint64_t> sorted(status.counters().begin(), status.counters().end());
  std::string out;
  for (const auto& [name, count] : sorted) {
    const bool spoofed = name.starts_with("frames_spoofed_by/");
    if (!spoofed && !name.starts_with("frames_over_rate_by/")) continue;
    const size_t network = name.find('/') + 1;
    const size_t slash = name.find('/', network);
    out += "Dropped:    " + escape_line(name.substr(slash + 1)) + " on " +
           escape_line(name.substr(network, slash - network)) + ": " + std::to_string(count) +
           (spoofed ? " spoofed" : " multicast") + (count == 1 ? " frame" : " frames") +
           (spoofed ? " (see shoal.spoof_check)\n" : " (see shoal.multicast_rate)\n");
  }
  return out;
}

std::string floating_ip_text(const control::FloatingIp& ip) {
  std::string out = "Floating:   " + ip.address();
  if (!ip.node_id().empty()) {
    out += " on " + escape_line(ip.hostname().empty() ? ip.node_id() : ip.hostname());
  } else {
    out += " " + ip.state() + (ip.mac().empty() ? "" : " by " + ip.mac());
  }
  return out + " (" + escape_line(join(ip.services(), ", ")) + ")\n";
}

std::string cluster_version_text(const control::StatusResponse& status) {
  if (status.cluster_version().empty()) return "";
  const std::string line = "Cluster version: " + status.cluster_version();
  if (status.outdated_nodes().empty()) return line + "\n";
  const std::vector<std::string> nodes(std::from_range, status.outdated_nodes());
  return format("{} ({} waits for {})\n", line, status.version(),
                escape_line(abbreviated_list(nodes)));
}

}  // namespace

Value status_document(const control::StatusResponse& status) {
  Value document = Value::object({{"Membership", membership_text(status)},
                                  {"Version", status.version()},
                                  {"ClusterID", status.cluster_id()},
                                  {"NodeID", status.node().id()},
                                  {"Role", role_text(status.node().spec().role())}});
  if (status.has_node()) document.set("Node", node_document(status.node()));
  Value managers = Value::array();
  for (const auto& manager : status.managers()) {
    managers.push(Value::object({{"NodeID", manager.node_id()},
                                 {"Address", manager.address()},
                                 {"Leader", manager.leader()},
                                 {"Connected", manager.connected()}}));
  }
  Value members = Value::array();
  for (const auto& member : status.members()) {
    members.push(Value::object({{"NodeID", member.node_id()},
                                {"Hostname", member.hostname()},
                                {"Address", member.gossip_address()},
                                {"State", member.state()}}));
  }
  document.set("Managers", managers);
  document.set("Members", members);
  Value floating_ips = Value::array();
  for (const auto& ip : status.floating_ips()) {
    floating_ips.push(Value::object({{"Address", ip.address()},
                                     {"State", ip.state()},
                                     {"NodeID", ip.node_id()},
                                     {"Hostname", ip.hostname()},
                                     {"MacAddress", ip.mac()},
                                     {"Interface", ip.interface()},
                                     {"Services", list_value(ip.services())}}));
  }
  document.set("FloatingIPs", floating_ips);
  document.set("ClusterVersion", status.cluster_version());
  document.set("OutdatedNodes", list_value(status.outdated_nodes()));
  document.set("EncryptByDefault", status.encrypt_by_default());
  document.set("EncryptionWaitsFor", status.encryption_waits_for());
  document.set("Networks", status.networks());
  document.set("Endpoints", status.endpoints());
  document.set("Warnings", list_value(status.warnings()));
  document.set("Health", warnings_value(status.health()));
  if (status.has_raft()) {
    document.set("Raft", Value::object({{"ID", status.raft().raft_id()},
                                        {"Leader", status.raft().leader_id()},
                                        {"Term", status.raft().term()},
                                        {"CommitIndex", status.raft().commit_index()},
                                        {"AppliedIndex", status.raft().applied_index()}}));
  }
  Value counters = Value::object({});
  const std::map<std::string, uint64_t> sorted(status.counters().begin(), status.counters().end());
  for (const auto& [name, count] : sorted) counters.set(name, count);
  document.set("Counters", counters);
  return document;
}

std::string init_text(const control::InitResponse& created) {
  std::string out =
      "Cluster initialized: this node (" + created.node_id() + ") is now a manager.\n\n";
  if (!created.port_notice().empty()) out += created.port_notice() + "\n";
  return out + "To add a worker, run this on another host:\n\n    shoal join --token " +
         created.worker_token() + " " + created.manager_address() +
         "\n\nTo add a manager, run 'shoal join-token manager' and follow the instructions.\n";
}

std::string join_text(const control::JoinResponse& joined) {
  if (joined.reconnected()) {
    return "This node (" + joined.node_id() +
           ") has reconnected to its cluster, and keeps its role and its settings.\n";
  }
  std::string out = "This node (" + joined.node_id() + ") joined the cluster as a " +
                    (joined.role() == common::ROLE_MANAGER ? "manager" : "worker") + ".\n";
  if (!joined.nat_address().empty()) {
    out += joined.remote() ? "The managers use another address family"
                           : "It is behind NAT at " + joined.nat_address();
    out += ", so only encrypted overlay networks reach it from other sites.\n";
  }
  return joined.port_notice().empty() ? out : out + "\n" + joined.port_notice();
}

std::string status_text(const control::StatusResponse& status) {
  std::string out = "Cluster:    " + membership_text(status);
  if (!status.cluster_id().empty()) out += " (" + status.cluster_id() + ")";
  out += "\nVersion:    " + status.version() + "\n" + cluster_version_text(status);
  if (status.membership() == control::StatusResponse::INACTIVE) {
    out +=
        "This host is not part of a cluster: create one with `shoal init`, or join one with `shoal "
        "join`.\n";
  } else {
    out += "Node:       " + status.node().id() + " (" +
           escape_line(status.node().description().hostname()) + ", " +
           role_text(status.node().spec().role()) + ")\n";
    if (const auto& addresses = status.node().addresses(); !addresses.nat_address().empty()) {
      out += "Network:    " + site_text(addresses) + " at " + addresses.nat_address();
      if (!addresses.virtual_address().empty()) {
        out += ", virtual address " + addresses.virtual_address();
      }
      out += "\n";
    }
    for (const auto& manager : status.managers()) {
      out += "Manager:    " + manager.address() + (manager.leader() ? " leader" : "") +
             (manager.connected() ? " connected" : "") + "\n";
    }
    for (const auto& member : status.members()) {
      out += "Member:     " +
             escape_line(member.hostname().empty() ? member.node_id() : member.hostname()) + " " +
             member.gossip_address() + " " + member.state() + "\n";
    }
    for (const auto& ip : status.floating_ips()) out += floating_ip_text(ip);
    out += "Networks:   " + std::to_string(status.networks()) +
           (status.encrypt_by_default() ? ", encrypted by default" : "") + "\n";
    if (!status.encryption_waits_for().empty()) {
      out += "Encryption: becomes the default once " + escape_line(status.encryption_waits_for()) +
             "\n";
    }
    out += "Endpoints:  " + std::to_string(status.endpoints()) + " on this node\n";
    if (status.has_raft()) {
      out += "Raft:       term " + std::to_string(status.raft().term()) + ", commit index " +
             std::to_string(status.raft().commit_index()) + ", applied index " +
             std::to_string(status.raft().applied_index()) + "\n";
    }
  }
  out += dropped_frames_text(status);
  for (const auto& warning : status.health()) out += "WARNING:    " + health_text(warning) + "\n";
  return out;
}

std::string health_text(const common::HealthWarning& warning) {
  return escape_line(warning.cause() + ": " + warning.remedy() + " [" + warning.code() + "]");
}

}  // namespace shoal::cli
