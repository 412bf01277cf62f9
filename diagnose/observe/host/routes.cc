// Serves CheckHost: copies the node's state on the strand, runs the checks of checks.h
// concurrently, and merges their findings with the node's health warnings.
#include <sys/utsname.h>
#include <unistd.h>

#include <atomic>

#include "base/codec/unicode.h"
#include "base/runtime/thread_start.h"
#include "base/version/version.h"
#include "diagnose/observe/agent.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/host/checks.h"
#include "diagnose/observe/host/name_check.h"
#include "diagnose/observe/host/task_images.h"
#include "diagnose/observe/live_swarm.h"
#include "diagnose/observe/overlay_ports.h"
#include "model/ipam/node_addresses.h"
#include "model/security/x509.h"
#include "proto/agent_host.pb.h"
#include "vxlan/crypt/node_tunnel.h"
#include "worker/kernel/firewall_watch.h"

namespace shoal::diagnose {
namespace host_check {
namespace {

// TCP repeats a lost SYN after one second, and the answer to that one still counts.
constexpr std::chrono::milliseconds kProbeTime{1600};
constexpr std::chrono::milliseconds kRuntimeTime{2000};
// A check that takes longer is reported as skipped.
constexpr std::chrono::milliseconds kAnswerTime{2300};

constexpr size_t kMaxFlappingPeers = 64;

struct Snapshot {
  NodeView view;
  std::optional<NodeIdentity> identity;
  bool has_session = false;
  bool has_tasks = false;
  std::vector<ManagerTarget> known_managers;
  std::vector<std::string> esp_networks;
  std::vector<HealthWarning> warnings;
  Outcome names{};
  std::vector<NamedNamespace> workloads{};
  std::map<NodeId, Duration> flapping{};
};

void copy_local_networks(ObservedHost& host, NodeView& view) {
  const worker::Book& book = host.networks().book();
  view.configured_upstreams = host.configured_upstreams();
  for (const Prefix& server : host.networks().name_servers()) {
    view.needed.push_back({server.ip, "a name server"});
  }
  for (const worker::LocalPool& pool : book.pools()) view.local_pools.push_back(pool.base);
  const Result<const manager::Network*> bridge = book.find_network(worker::kDefaultBridge);
  for (NetworkSubnet& subnet : bridge_subnets(book)) {
    const bool is_default = subnet.network == worker::kDefaultBridge;
    if (is_default) view.default_bridge.push_back(subnet.subnet);
    // The default bridge moves out of the way of new routes while it is unused.
    const bool moves = is_default && !book.in_use((*bridge)->id);
    (moves ? view.unused : view.subnets).push_back(std::move(subnet));
  }
}

std::vector<NamedNamespace> list_namespaces(const worker::EndpointTable& table) {
  std::vector<NamedNamespace> out;
  std::set<std::string> seen;
  for (const worker::Scope scope : {worker::Scope::kOverlay, worker::Scope::kLocal}) {
    for (const auto& [id, endpoint] : table.all(scope)) {
      const worker::Attachment& record = endpoint.record;
      if (record.space.is_host() || !seen.insert(worker::space_key(record.space)).second) continue;
      out.emplace_back(record.endpoint.spec.name, record.space);
    }
  }
  return out;
}

void copy_known_managers(ObservedWorker& part, const NodeIdentity& identity, Snapshot& out) {
  for (const HostPort& address : part.session().managers()) {
    if (address == identity.advertise || out.known_managers.size() == kMaxManagers) continue;
    ManagerTarget target{part.session().addresses().likeliest(address).str()};
    if (const auto& cluster = part.worker().cluster()) {
      for (const manager::Node& node : cluster->managers) {
        if (node.addresses.control != address) continue;
        target.hostname = node.description.hostname;
        if (const auto& gossip = node.addresses.gossip) target.gossip_port = gossip->port;
      }
    }
    out.known_managers.push_back(std::move(target));
  }
}

void copy_cluster(ObservedWorker& part, const NodeIdentity& identity, Snapshot& out) {
  const worker::Catalogue& catalogue = part.worker().catalogue();
  NodeView& view = out.view;
  out.has_session = part.session().reachable();
  out.has_tasks = !catalogue.tasks().empty();
  for (const auto& [id, network] : catalogue.networks()) {
    if (network->is_removed() || network->spec.driver != "overlay") continue;
    if (manager::is_by_esp(network->spec)) out.esp_networks.push_back(network->spec.name);
    for (const manager::Subnet& subnet : network->subnets) {
      view.subnets.push_back({network->spec.name, subnet.prefix, true});
    }
  }
  const auto self = catalogue.nodes().find(identity.node);
  const std::optional<Ip> own_router =
      self == catalogue.nodes().end() ? std::nullopt : self->second.addresses.nat_address;
  for (const auto& [id, node] : catalogue.nodes()) {
    const std::optional<HostPort>& gossip = node.addresses.gossip;
    if (id == identity.node || !gossip) continue;
    if (node.addresses.nat_address && node.addresses.nat_address != own_router) continue;
    view.peers.push_back({gossip->ip, node.addresses.data_path.value_or(gossip->ip)});
    for (const Ip& address : manager::underlay_addresses(node.addresses)) {
      view.needed.push_back({address, "node " + escape_line(node.description.hostname)});
    }
  }
  view.uses_esp = !out.esp_networks.empty();
  const OverlayPorts ports = needed_overlay_ports(part.worker());
  view.uses_vxlan = ports.vxlan;
  view.encrypts = ports.tunnel;
  view.holds_vxlan = !part.worker().sandboxes().table().all(worker::Scope::kOverlay).empty() &&
                     std::ranges::count(out.warnings, WarningCode(Code::kOverlayNetwork),
                                        &HealthWarning::code) == 0;
  if (!out.has_session) return copy_known_managers(part, identity, out);
  // The leader's warnings are current only while the session lasts.
  if (const auto& cluster = part.worker().cluster()) {
    for (const HealthWarning& warning : cluster->warnings) {
      if (warning.code != Code::kOtherNodes) out.warnings.push_back(warning);
    }
  }
}

Snapshot copy_on_strand(const AgentContext& node) {
  Snapshot out{.warnings = node.warnings()};
  const RunningParts parts = node.parts();
  if (parts.host != nullptr) {
    copy_local_networks(*parts.host, out.view);
    out.names = check_ambiguous_names(parts.host->sandboxes());
    out.workloads = list_namespaces(parts.host->sandboxes().table());
  }
  if (!parts.identity) return out;
  const NodeIdentity& identity = out.identity.emplace(*parts.identity);
  NodeView& view = out.view;
  view.member = true;
  view.manager = identity.role == manager::Role::kManager;
  view.cluster_id = identity.cluster.str();
  view.listen = identity.listen;
  view.advertise = identity.advertise.ip;
  view.data_path = identity.data_path;
  view.gossip_port = identity.gossip_port;
  view.data_path_port = identity.data_path_port;
  if (parts.worker == nullptr) return out;
  copy_cluster(*parts.worker, identity, out);
  out.flapping = parts.worker->worker().peers().outages().flapping(node.clock.now());
  return out;
}

Snapshot take_snapshot(const AgentContext& node) {
  Snapshot out = node.strand.call([&node] { return copy_on_strand(node); });
  out.view.host = read_hostname();
  if (!out.view.member) {
    const NodePorts ports = default_ports(is_swarm_running());
    out.view.listen.port = ports.cluster;
    out.view.gossip_port = ports.gossip;
  }
  if (const Result<vxlan::NamespaceFd> own = vxlan::NamespaceFd::open_own()) {
    out.view.needs = worker::FirewallWatch::of(*own)->needs();
  }
  return out;
}

Outcome check_limits(const Snapshot& snapshot, Moment deadline) {
  const WarningCode full = Code::kConntrackTableFull;
  return {
      describe_limits(),
      judge_recent_events(snapshot.view.host, read_recent_events(snapshot.workloads, deadline),
                          std::ranges::count(snapshot.warnings, full, &HealthWarning::code) != 0)};
}

agent::CheckHostResponse check_only_limits(const AgentContext& node) {
  const Snapshot snapshot = take_snapshot(node);
  Outcome limits = check_limits(snapshot, std::chrono::steady_clock::now() + kProbeTime);
  agent::CheckHostResponse out;
  for (Finding& finding : limits.findings) {
    finding.add_nodes(snapshot.view.host);
    *out.add_findings() = std::move(finding);
  }
  return out;
}

int64_t microseconds_of(WallTime time) { return time.nanoseconds / 1000; }

// One call. Its destructor waits for the checks that overran, so the answer must be sent before.
class Examination {
 public:
  // `runtime_seen` records that containerd has listened during this daemon's life.
  Examination(const AgentContext& node, std::atomic<bool>& runtime_seen,
              const std::vector<std::string>& managers)
      : node_(node), snapshot_(take_snapshot(node)), view_(snapshot_.view) {
    std::vector<ManagerTarget> targets;
    std::vector<Ip> numeric;
    for (const std::string& text : managers) {
      if (std::ranges::count(targets, text, &ManagerTarget::address) > 0) continue;
      targets.push_back({text});
      if (const Result<Ip> ip = Ip::parse(text)) {
        numeric.push_back(*ip);
      } else if (const Result<HostPort> both = HostPort::parse(text, kDefaultClusterPort)) {
        numeric.push_back(both->ip);
      }
    }
    if (targets.empty()) targets = snapshot_.known_managers;
    const std::shared_future<RuntimeFacts> runtime =
        concurrently([this, &runtime_seen] { return find_runtime(runtime_seen); });
    const Moment deadline = started_ + kProbeTime;
    in_line("kernel", [this] { return check_kernel(); });
    start("limits", [this, deadline] { return check_limits(snapshot_, deadline); });
    start("containerd", [this, runtime] { return judge_runtime(view_.host, runtime.get()); });
    start("containers", [this, runtime] {
      // The list may have to wait for containerd.
      if (runtime.get().version.empty()) return Outcome{"not listed"};
      return check_containers(view_.host, node_);
    });
    task_images_ = concurrently([this, runtime] {
      const bool has_any = snapshot_.has_tasks && !runtime.get().version.empty();
      return has_any ? list_task_images(node_) : std::vector<agent::TaskImage>();
    });
    start("firewall", [this, numeric] { return check_firewall(view_, numeric); });
    start("forwarding", [this] { return check_forwarding(view_, node_.settings.ip_forward); });
    start("routes", [this, numeric] { return check_routes(view_, numeric); });
    in_line("clock", [this] { return judge_clock(view_.host, node_.clock.wall(), synchronized_); });
    start("ports", [this] { return check_ports(view_); });
    start("disk", [this, runtime] { return check_disks(runtime.get().root); });
    if (const std::optional<NodeIdentity>& identity = snapshot_.identity) {
      in_line("certificate", [this, own = &*identity] {
        return judge_certificate(view_.host, own->certificate, own->root_certificate,
                                 node_.clock.wall());
      });
    }
    start("dns", [this, deadline] { return check_upstreams(view_, node_.settings, deadline); });
    in_line("names", [this] { return snapshot_.names; });
    for (const ManagerTarget& target : targets) {
      start(
          "manager",
          [this, target, deadline] { return check_manager(view_, target, node_, deadline); },
          "the check of " + target.address + " took too long; its name may resolve slowly");
    }
    in_line("health", [] { return Outcome{"no other warnings"}; });
  }

  agent::CheckHostResponse finish(WallTime received) {
    std::vector<Outcome> outcomes;
    outcomes.reserve(checks_.size());
    for (Check& check : checks_) {
      const auto state = check.outcome.wait_until(started_ + kAnswerTime);
      outcomes.push_back(state == std::future_status::timeout
                             ? incomplete(view_.host, check.name, check.if_late)
                             : check.outcome.get());
    }
    add_warnings(outcomes);
    agent::CheckHostResponse out;
    for (size_t i = 0; i < checks_.size(); ++i) {
      agent::HostCheck& check = *out.add_checks();
      check.set_name(checks_[i].name);
      check.set_detail(escape_line(outcomes[i].detail));
      check.set_passed(true);
      for (diagnose::Finding& finding : outcomes[i].findings) {
        if (finding.severity() != diagnose::Finding::NOTE) check.set_passed(false);
        if (finding.nodes().empty()) finding.add_nodes(view_.host);
        *out.add_findings() = std::move(finding);
      }
    }
    std::stable_sort(out.mutable_findings()->pointer_begin(), out.mutable_findings()->pointer_end(),
                     [](const auto* a, const auto* b) { return a->severity() < b->severity(); });
    add_facts(out);
    if (task_images_.wait_until(started_ + kAnswerTime) != std::future_status::timeout) {
      for (agent::TaskImage& image : task_images_.get()) *out.add_task_images() = std::move(image);
    }
    out.set_received_unix_us(microseconds_of(received));
    out.set_answered_unix_us(microseconds_of(node_.clock.wall()));
    return out;
  }

 private:
  struct Check {
    std::string name;
    std::future<Outcome> outcome;
    std::string if_late;
  };

  void start(std::string name, std::function<Outcome()> work,
             std::string if_late = "it did not finish in time") {
    checks_.push_back({std::move(name), concurrently(std::move(work)), std::move(if_late)});
  }
  // These checks never wait, so they need no thread.
  void in_line(std::string name, std::function<Outcome()> work) {
    checks_.push_back({std::move(name), std::async(std::launch::deferred, std::move(work))});
  }

  RuntimeFacts find_runtime(std::atomic<bool>& seen) const {
    std::string expected;
    if (seen) expected = "containerd has listened on it since shoald started";
    if (snapshot_.has_tasks) expected = "the managers have assigned tasks to this node";
    RuntimeFacts facts =
        examine_runtime(node_.settings, std::move(expected), started_ + kRuntimeTime);
    if (!facts.version.empty()) seen = true;
    return facts;
  }

  Outcome check_kernel() const {
    utsname kernel{};
    uname(&kernel);
    return judge_kernel(view_.host, kernel.release, node_.missing_features, snapshot_.esp_networks);
  }

  Outcome check_disks(const std::string& runtime_root) const {
    const std::vector<DiskFacts> disks = examine_disks(node_.settings, runtime_root);
    if (disks.empty()) return incomplete(view_.host, "disk", "the state directory is unreadable");
    return judge_disks(view_.host, disks);
  }

  // A warning joins the check of its subject, unless a check has just found the same.
  void add_warnings(std::vector<Outcome>& outcomes) const {
    std::vector<HealthWarning> warnings = snapshot_.warnings;
    for (const Outcome& outcome : outcomes) {
      for (const diagnose::Finding& fresh : outcome.findings) {
        std::erase_if(warnings, [&](const HealthWarning& each) { return repeats(each, fresh); });
      }
    }
    for (const HealthWarning& warning : warnings) {
      const auto check = std::ranges::find(
          checks_, std::string(checklist_line(warning.code.info().category)), &Check::name);
      Outcome& outcome = check == checks_.end()
                             ? outcomes.back()
                             : outcomes[static_cast<size_t>(check - checks_.begin())];
      outcome.detail = "health warning " + warning.code.name();
      outcome.findings.push_back(finding_of_warning(view_.host, warning));
    }
  }

  void add_facts(agent::CheckHostResponse& out) const {
    out.set_hostname(view_.host);
    out.set_version(shoal::version());
    out.set_clock_synchronized(synchronized_);
    const std::optional<NodeIdentity>& identity = snapshot_.identity;
    if (!identity) return;
    out.set_node_id(identity->node.str());
    out.set_manager(view_.manager);
    out.set_has_session(snapshot_.has_session);
    for (const auto& [peer, age] : snapshot_.flapping) {
      if (out.flapping_peers().size() == kMaxFlappingPeers) break;
      (*out.mutable_flapping_peers())[peer.str()] =
          static_cast<uint32_t>(age / std::chrono::seconds(1));
    }
    if (const auto info = manager::read_certificate(identity->certificate)) {
      out.set_certificate_expires_unix(info->not_after.nanoseconds / std::nano::den);
    }
    out.set_advertise_address(view_.advertise.str());
    out.set_data_path_address(view_.data_path.str());
    out.set_cluster_port(identity->advertise.port);
    out.set_gossip_port(view_.gossip_port);
    out.set_data_path_port(view_.data_path_port);
    out.set_tunnel_port(vxlan::kTunnelPort);
  }

  const AgentContext& node_;
  const Snapshot snapshot_;
  const NodeView& view_;
  const Moment started_ = std::chrono::steady_clock::now();
  const bool synchronized_ = is_clock_synchronized();
  std::future<std::vector<agent::TaskImage>> task_images_;
  std::vector<Check> checks_;  // last, because the checks use the other members
};

}  // namespace
}  // namespace host_check

void add_host_check_routes(api::BlockingRoutes& routes, const AgentContext& node) {
  const auto runtime_seen =
      std::make_shared<std::atomic<bool>>(access(node.settings.containerd.c_str(), F_OK) == 0);
  routes.routes().add(rpc::kCheckHost, [&routes, node, runtime_seen](
                                           const agent::CheckHostRequest& request,
                                           const api::Reply<agent::CheckHostResponse>& reply) {
    const WallTime received = node.clock.wall();
    const std::vector<std::string> managers(request.managers().begin(), request.managers().end());
    Status accepted = host_check::check_manager_arguments(managers);
    if (accepted) {
      accepted = routes.post([node, runtime_seen, managers, received, reply,
                              only_limits = request.only_limits()](api::Caller&) {
        if (only_limits) return reply(host_check::check_only_limits(node));
        host_check::Examination examination(node, *runtime_seen, managers);
        reply(examination.finish(received));
      });
    }
    if (!accepted) reply(accepted.error());
  });
}

}  // namespace shoal::diagnose
