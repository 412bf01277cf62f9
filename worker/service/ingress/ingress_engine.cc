#include "worker/service/ingress/ingress_engine.h"

#include <linux/rtnetlink.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <array>
#include <bit>
#include <cerrno>

#include "base/runtime/files.h"
#include "base/runtime/system_ports.h"
#include "vxlan/netlink/errno_error.h"
#include "worker/kernel/probe.h"
#include "worker/kernel/rule_plan.h"

namespace shoal::worker {

std::set<std::string> IngressPass::failures() const {
  std::set<std::string> out;
  for (const auto* errors : {&this->errors, &problems}) {
    for (const Error& error : *errors) out.insert(error.message);
  }
  return out;
}

Result<std::unique_ptr<IngressEngine>> IngressEngine::open(const IngressPlaneOptions& options) {
  SHOAL_TRY(make_directories(options.run_dir));
  vxlan::NamespaceFd host =
      SHOAL_TRY(options.host_namespace.empty() ? vxlan::NamespaceFd::open_own()
                                               : vxlan::NamespaceFd::open(options.host_namespace));
  WatchSet watches = SHOAL_TRY(WatchSet::make());
  std::unique_ptr<IngressEngine> engine(
      new IngressEngine(options.run_dir, std::move(host), std::move(watches), probe_egress_hook()));
  engine->on_faults_ = options.on_faults;
  const auto table = std::bit_cast<std::array<char, sizeof(uint32_t)>>(kIngressTableNumber);
  SHOAL_TRY(engine->watch({RTNLGRP_IPV4_RULE, RTNLGRP_IPV6_RULE}, ""));
  SHOAL_TRY(engine->watch({RTNLGRP_IPV4_ROUTE, RTNLGRP_IPV6_ROUTE}, {table.begin(), table.end()}));
  // The kernel removes the IPv4 routes of an interface that goes down, and does not report that.
  SHOAL_TRY(engine->watch({RTNLGRP_LINK}, std::string(vxlan::kIngressLink)));
  engine->probe_timer_ = UniqueFd(timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK));
  if (!engine->probe_timer_.valid()) return vxlan::errno_error(errno, "create a timer");
  engine->probe_token_ = SHOAL_TRY(engine->watches_.add(engine->probe_timer_.get()));
  return engine;
}

// The kernel does not announce a released port. When a service moves here from another program,
// its clients are refused until the next probe.
void IngressEngine::time_port_probes() {
  constexpr timespec kProbeInterval{0, 250'000'000};
  if (ports_.has_conflicts() == probing_) return;
  probing_ = !probing_;
  const itimerspec period = probing_ ? itimerspec{kProbeInterval, kProbeInterval} : itimerspec{};
  timerfd_settime(probe_timer_.get(), 0, &period, nullptr);
}

Status IngressEngine::watch(const std::vector<int>& groups, std::string text) {
  vxlan::NetlinkMonitor monitor = SHOAL_TRY(vxlan::NetlinkMonitor::open(host_, groups));
  const uint64_t token = SHOAL_TRY(watches_.add(monitor.fd()));
  monitors_.emplace(token, Watch{std::move(monitor), std::move(text)});
  return ok_status();
}

bool IngressEngine::handle_event(uint64_t token) {
  if (token == probe_token_) {
    uint64_t ticks = 0;
    if (read(probe_timer_.get(), &ticks, sizeof ticks) < 0) return false;
    port_freed_ = ports_.has_freed_port(host_);
    return port_freed_;
  }
  const auto found = monitors_.find(token);
  if (found == monitors_.end()) return false;
  Watch& watch = found->second;
  if (!watch.monitor.drain_naming(watch.text) || !state_ || state_->network.empty()) return false;
  passage_.note_routing_change();
  return true;
}

void IngressEngine::filter_ports(const PublishedServices& services) {
  const auto [before, after] =
      PublishedServices::between(state_ ? state_->services : PublishedServices(), services);
  for (const auto& service : before) {
    if (services.find(service->id) == nullptr) filtered_.want(service->id, {}, false);
  }
  for (const auto& service : after) {
    vxlan::PortSpans ports;
    for (const IngressPort& port : service->ports) {
      for (const Family family : {Family::kV4, Family::kV6}) {
        const Ip address = port.address.value_or(Ip::from_number(family, 0));
        ports.push_back({port.protocol, address, port.published, port.published});
      }
    }
    filtered_.want(service->id, std::move(ports), service->allowed && !service->audit);
  }
}

IngressPass IngressEngine::pass(Look look, bool) {
  const Instant start = SystemClock().now();
  IngressPass result;
  const bool everywhere = look == Look::kEverywhere || first_;
  first_ = false;
  const bool families_changed = fallback_.review(look != Look::kBelieve);
  if (families_changed) want(fallback_.filtered());
  if (fallback_.crossed()) {
    const Result<size_t> removed = passage_.remove(host_, true);
    if (!removed.ok()) result.errors.push_back(removed.error());
  }
  const MeshFaults faults = pass_host(everywhere, result);
  if (std::exchange(faults_, faults) != faults && on_faults_) on_faults_(faults);
  time_port_probes();
  returns_.apply(*state_, everywhere, result);
  if (families_changed) result.ops = 0;  // following the MTU is not a repair
  result.elapsed = SystemClock().now() - start;
  return result;
}

MeshFaults IngressEngine::pass_host(bool look, IngressPass& result) {
  const Result<bool> repaired = policy_.filter().extend(host_, look);
  if (!repaired) result.errors.push_back(repaired.error());
  if (repaired && *repaired) ++result.ops;
  ports_.want(repaired ? state_->services : policy_.with_limited_ports_closed());
  const size_t errors = result.errors.size();
  pass_ports(look, result);
  for (Error& problem : policy_.problems()) result.problems.push_back(std::move(problem));
  MeshFaults faults{.unconfigured = result.errors.size() > errors,
                    .unfiltered = !repaired.ok(),
                    .ipv4_only = fallback_.applies(),
                    .taken = ports_.taken()};
  // A port that could not be removed keeps its limit.
  if (faults.unconfigured) return faults;
  if (const Status pruned = policy_.filter().prune(); !pruned) {
    result.errors.push_back(pruned.error());
  }
  return faults;
}

void IngressEngine::pass_ports(bool look, IngressPass& result) {
  const auto take = [&](const Result<size_t>& done) {
    if (done.ok()) {
      result.ops += *done;
    } else {
      result.errors.push_back(done.error().wrap("cannot configure the routing mesh"));
    }
    return done.ok();
  };
  if (state_->network.empty()) {
    take(filtered_.around([&] { return ports_.remove(host_, look); }));
    take(passage_.remove(host_, look));
    return;
  }
  // Nothing is led where there is no way yet.
  bool open = false;
  if (state_->own_gate) {
    open = take(passage_.ensure(
        host_, {state_->network, state_->subnets, *state_->own_gate, state_->neighbours}, look));
  }
  look = std::exchange(port_freed_, false) || look;
  take(filtered_.around([&] { return ports_.apply(host_, open, look); }));
  result.problems = ports_.conflicts();
}

}  // namespace shoal::worker
