#include "worker/kernel/firewall_watch.h"

#include <fcntl.h>
#include <pthread.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <utility>

#include "base/runtime/health.h"
#include "base/runtime/log.h"
#include "base/runtime/namespaces.h"
#include "base/types/backoff.h"
#include "vxlan/filter/foreign_check.h"
#include "vxlan/filter/foreign_nat.h"
#include "vxlan/filter/ingress_table.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/netlink/socket.h"
#include "worker/kernel/docker_forward.h"
#include "worker/kernel/nat_exemptions.h"
#include "worker/kernel/port_filter.h"

namespace shoal::worker {
namespace {

// A program that changes its rules all the time causes at most one check in each tick.
constexpr std::chrono::seconds kFirewallTick{1};
// No notification announces changes of iptables-legacy, and the default route is not watched.
constexpr int kLegacyCheckTicks = 4;
constexpr int kFullCheckTicks = 60;
constexpr Backoff kFirewallRetry{kFirewallTick, kFullCheckTicks * kFirewallTick};
// A check can fail because the rules changed while it ran, so one failure is not reported.
constexpr int kReportedFailures = 2;

HealthWarning check_failed(const Error& error) {
  return {Code::kFirewallCheckFailed,
          "cannot check whether the host firewall drops Shoal's traffic (" + error.message + ")",
          "if containers lack connectivity, follow the section on firewalls in the installation "
          "guide"};
}

struct FirewallChanges {
  bool foreign = false;
  bool port_filter = false;  // Another process has changed the PortFilter's table.
  bool no_nat = false;
};

// Every attach changes Shoal's own tables, which the check ignores.
FirewallChanges read_rule_changes(vxlan::NetlinkMonitor& rules, const PortFilter* filter) {
  FirewallChanges out;
  const bool whole = rules.read_each([&](const nlmsghdr* message) {
    const std::string table = vxlan::notified_table(message);
    const bool own =
        table == "shoal" || (table.starts_with("shoal-") && table != vxlan::kUserTable);
    out.foreign = out.foreign || !(table.empty() || own);
    // The copies also hold the networks' source addresses, which change with the whole table.
    constexpr uint16_t kNewTable = 0x0a00;  // NFT_MSG_NEWTABLE of NFNL_SUBSYS_NFTABLES
    const bool replaced = message->nlmsg_type == kNewTable;
    out.no_nat = out.no_nat || table == vxlan::kNoNatTable || (replaced && table == "shoal");
    out.port_filter =
        out.port_filter || (filter != nullptr && table == vxlan::kFirewallTable.name &&
                            message->nlmsg_pid != filter->port_id());
  });
  return whole ? out : FirewallChanges{true, true, true};
}

// Returns whether another firewall has changed. `tick` counts from 0.
bool follow_rules(Result<vxlan::NetlinkMonitor>& rules, NatExemptions& exemptions, int tick) {
  const std::shared_ptr<PortFilter> filter = PortFilter::current();
  const FirewallChanges changes =
      rules ? read_rule_changes(*rules, filter.get()) : FirewallChanges();
  exemptions.tick(changes.foreign || changes.no_nat || tick == 0 ||
                  (tick % kLegacyCheckTicks == 0 && vxlan::has_legacy_nat()));
  const bool due = tick == 0 || (tick % kLegacyCheckTicks == 0 && vxlan::has_legacy_firewall());
  if (filter != nullptr) filter->tick(changes.foreign || due, changes.port_filter);
  return changes.foreign;
}

// The warning about a firewall must come before a service is stopped in Swarm to move here.
void expect_routing_mesh(vxlan::FirewallNeeds& needs) {
  const vxlan::ForwardedLink mesh{
      std::string(vxlan::kIngressLink), vxlan::ForwardedLink::Kind::kIngress, {}};
  if (std::ranges::count(needs.links, mesh) == 0) needs.links.push_back(mesh);
}

// Adds the first packet of a connection, and the reply to it.
void add_flow_queries(const PublishedFlow& flow, const std::string& link,
                      std::vector<vxlan::FirewallQuery>& out) {
  constexpr uint8_t kSyn = 0x02;
  constexpr uint8_t kSynAck = 0x12;
  vxlan::FirewallQuery first;
  first.path = vxlan::FirewallQuery::Path::kForward;
  first.packet.family = flow.address.family();
  first.packet.in = link;
  first.packet.out = first.link = std::string(vxlan::kIngressLink);
  first.packet.port = flow.target;
  first.packet.protocol = flow.protocol;
  first.packet.dnat = true;
  vxlan::FirewallQuery reply = first;
  std::swap(reply.packet.in, reply.packet.out);
  std::swap(reply.packet.port, reply.packet.source_port);
  reply.packet.state = vxlan::SamplePacket::State::kEstablished;
  first.original_destination = flow.address;
  first.original_port = flow.published;
  if (flow.protocol == vxlan::kSampleTcp) {
    first.packet.tcp_flags = kSyn;
    reply.packet.tcp_flags = kSynAck;
  }
  out.push_back(std::move(first));
  out.push_back(std::move(reply));
}

Result<std::set<PublishedFlow>> find_dropped_flows(const FirewallWatch::Flows& flows) {
  std::vector<vxlan::FirewallQuery> queries;
  for (const auto& [flow, link] : flows) add_flow_queries(flow, link, queries);
  const auto drops = SHOAL_TRY(vxlan::find_firewall_drops(queries));
  std::set<PublishedFlow> out;
  auto answer = drops.begin();
  for (const auto& [flow, link] : flows) {
    const auto is_certain = [](const auto& drop) { return drop && drop->certain; };
    if (std::any_of(answer, answer + 2, is_certain)) out.insert(flow);
    answer += 2;
  }
  return out;
}

}  // namespace

std::shared_ptr<FirewallWatch> FirewallWatch::of(const vxlan::NamespaceFd& host) {
  static std::mutex mutex;
  static std::map<uint64_t, std::weak_ptr<FirewallWatch>> watches;
  const std::lock_guard lock(mutex);
  std::weak_ptr<FirewallWatch>& known = watches[host.identity().inode];
  std::shared_ptr<FirewallWatch> watch = known.lock();
  if (!watch) watch.reset(new FirewallWatch(host));
  known = watch;
  return watch;
}

FirewallWatch::FirewallWatch(const vxlan::NamespaceFd& host)
    : thread_(&FirewallWatch::run, this, UniqueFd(fcntl(host.get(), F_DUPFD_CLOEXEC, 0))) {
  pthread_setname_np(thread_.native_handle(), "shoal-firewall");
}

FirewallWatch::~FirewallWatch() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  stop_.notify_all();
  thread_.join();
}

void FirewallWatch::set_links(std::vector<vxlan::ForwardedLink> links) {
  const std::lock_guard lock(mutex_);
  changed_ = changed_ || links != needs_.links || !has_links_;
  has_links_ = true;
  needs_.links = std::move(links);
}

void FirewallWatch::set_docker(std::string run_dir, bool has_network) {
  const std::lock_guard lock(mutex_);
  changed_ = true;
  run_dir_ = std::move(run_dir);
  docker_has_network_ = has_network;
}

void FirewallWatch::watch_swarm(SwarmCheck has_swarm, std::vector<std::string> future_links) {
  const std::lock_guard lock(mutex_);
  has_swarm_ = std::move(has_swarm);
  future_links_ = std::move(future_links);
}

void FirewallWatch::set_cluster(vxlan::ClusterTraffic cluster) {
  const std::lock_guard lock(mutex_);
  changed_ = changed_ || cluster != needs_.cluster;
  needs_.cluster = std::move(cluster);
}

vxlan::FirewallNeeds FirewallWatch::needs() {
  const std::lock_guard lock(mutex_);
  return needs_;
}

void FirewallWatch::watch_flows(Flows flows) {
  const std::lock_guard lock(mutex_);
  changed_ = changed_ || flows != flows_;
  flows_ = std::move(flows);
}

std::set<PublishedFlow> FirewallWatch::dropped_flows() {
  std::unique_lock lock(mutex_);
  std::set<PublishedFlow> out = dropped_flows_;
  const Flows flows = flows_;
  lock.unlock();
  const std::shared_ptr<PortFilter> filter = PortFilter::current();
  for (const auto& [flow, link] : flows) {
    const vxlan::PortSpan port{flow.protocol, flow.address, flow.published, flow.published};
    if (filter != nullptr && filter->refuses_everyone(link, port)) out.insert(flow);
  }
  return out;
}

void FirewallWatch::run(UniqueFd fd) {
  health::Source warning;
  const Result<vxlan::NamespaceFd> host = vxlan::NamespaceFd::adopt(std::move(fd), "the host");
  if (!host) return warning.raise(check_failed(host.error()));
  if (!enter_namespace(host->get(), NamespaceType::kNetwork)) {
    return warning.raise(check_failed(vxlan::errno_error(errno, "enter the host's namespace")));
  }
  Result<vxlan::NetlinkMonitor> rules = vxlan::NetlinkMonitor::open_rules_here();
  // After a reboot, the first containers start before the first tick.
  NatExemptions exemptions(*host);
  exemptions.tick(true);
  int ticks = 0;
  int input_ticks = 0;
  int failures = 0;
  std::string exempt_error;
  Duration pause{};  // after a failure
  std::unique_lock lock(mutex_);
  while (!stop_.wait_for(lock, kFirewallTick, [this] { return stopping_; })) {
    lock.unlock();
    const bool moved = follow_rules(rules, exemptions, input_ticks++ % kFullCheckTicks);
    lock.lock();
    ++ticks;
    if (failures > 0 && ticks * kFirewallTick < pause) continue;
    const bool due = failures > 0 || ticks >= kFullCheckTicks ||
                     (ticks % kLegacyCheckTicks == 0 && vxlan::has_legacy_firewall());
    if (!std::exchange(changed_, false) && !moved && !due) continue;
    ticks = 0;
    vxlan::FirewallNeeds needs = needs_;
    const std::string run_dir = has_links_ ? run_dir_ : "";
    const bool has_network = docker_has_network_;
    const SwarmCheck has_swarm = has_swarm_;
    std::vector<std::string> exempt = future_links_;
    const Flows flows = flows_;
    lock.unlock();
    const bool swarm = has_swarm && has_swarm(needs.cluster.gossip_port);
    if (swarm && needs.cluster.gossip_port != 0 && !run_dir.empty()) {
      expect_routing_mesh(needs);
    } else {
      exempt.clear();
    }
    for (const vxlan::ForwardedLink& link : needs.links) {
      if ((swarm || has_network) && std::ranges::count(exempt, link.name) == 0) {
        exempt.push_back(link.name);
      }
    }
    // After a failure, the check below reports the dropped traffic with a remedy.
    const Status exempted = run_dir.empty() ? ok_status() : apply_docker_forward(run_dir, exempt);
    const std::string error = exempted ? "" : exempted.error().message;
    if (std::exchange(exempt_error, error) != error && !exempted) {
      log::warn("firewall", "cannot update the chain SHOAL-FORWARD error={}", error);
    }
    const Result<std::optional<HealthWarning>> found = vxlan::check_foreign_firewalls(needs);
    failures = found ? 0 : failures + 1;
    pause = found ? Duration() : kFirewallRetry.after(pause);
    if (failures >= kReportedFailures) warning.raise(check_failed(found.error()));
    if (found) {
      const std::optional<HealthWarning>& drop = *found;
      warning.set(drop ? std::vector{*drop} : std::vector<HealthWarning>());
    }
    // After a failure, the last answer stands until the next check.
    Result<std::set<PublishedFlow>> dropped = find_dropped_flows(flows);
    lock.lock();
    if (dropped) dropped_flows_ = *std::move(dropped);
  }
}

}  // namespace shoal::worker
