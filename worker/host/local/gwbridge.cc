#include "worker/host/local/gwbridge.h"

#include <algorithm>
#include <array>

#include "base/runtime/log.h"
#include "model/container/ipv6_option.h"
#include "worker/host/local/published.h"
#include "worker/sandbox/sandboxes.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "gwbridge";
constexpr size_t kShortId = 12;

void tell_disk(const Status& saved) {
  if (!saved.ok())
    log::error(kLog, "cannot persist the gateway bridge's state error={}", saved.error().message);
}

const EndpointId& id_of_wanted(const std::shared_ptr<const HostEndpoint>& endpoint) {
  return endpoint->desired.id;
}

}  // namespace

Gwbridge::Gwbridge(LocalPorts& ports, Home home)
    : ports_(ports),
      home_(std::move(home)),
      timer_(ports.make_timer()),
      ipv4_servers_(ports, [this](const NamespaceRef& space) { ports_changed(space); }) {}

void Gwbridge::adopt() {
  for (const manager::Network* network : home_.book().networks()) {
    if (network->spec.name != kGwbridgeName) continue;
    network_ = network->id;
    // The host was rebooted without IPv6, so the bridge is recreated without it.
    moving_ = network->spec.ipv6 && !settings_.kernel_ipv6;
  }
  recorded_ = !network_.empty();
}

bool Gwbridge::adopt(const Attachment& attachment) {
  if (!is_leg(attachment.endpoint)) return false;
  Space& space = spaces_[space_key(attachment.space)];
  if (space.leg) {  // a crash between one and the next
    home_.book().release(attachment.endpoint.id);
    home_.depart(attachment);
    return true;
  }
  space.ref = attachment.space;
  space.priority = attachment.endpoint.spec.gateway_priority;
  space.leg = Leg{attachment};
  put_wanted(attachment);
  return true;
}

std::shared_ptr<const HostEndpoint> Gwbridge::wanted_of(const Attachment& record) const {
  const manager::Endpoint& endpoint = record.endpoint;
  const Placement placement{.id = endpoint.id,
                            .mac = endpoint.mac,
                            .addresses = endpoint.addresses,
                            .ifname = {},
                            .gateway = true,
                            .published = !endpoint.ports.empty()};
  const Book& book = home_.book();
  return std::make_shared<const HostEndpoint>(HostEndpoint{
      book.driver(network_).endpoint(*book.network(network_), placement),
      record.space,
      0,
      ipv4_servers_.kernel_forwards(record.space, forwards_of(endpoint)),
      {},
      {},
      host_policy_of(endpoint.spec.policy, endpoint.spec.names.servers, endpoint.ports)});
}

std::map<std::string, EndpointId> Gwbridge::endpoint_ids() const {
  std::map<std::string, EndpointId> out;
  for (const auto& [key, space] : spaces_) {
    if (space.leg) out.emplace(key, space.leg->record.endpoint.id);
  }
  return out;
}

std::vector<manager::Endpoint> Gwbridge::endpoints() const {
  std::vector<manager::Endpoint> out;
  for (const auto& [key, space] : spaces_) {
    if (space.leg) out.push_back(space.leg->record.endpoint);
  }
  return out;
}

HostEndpoints::iterator Gwbridge::find_wanted(const EndpointId& id) {
  return std::ranges::lower_bound(wanted_, id, {}, id_of_wanted);
}

void Gwbridge::put_wanted(const Attachment& record) {
  const auto at = find_wanted(record.endpoint.id);
  if (at != wanted_.end() && id_of_wanted(*at) == record.endpoint.id) {
    *at = wanted_of(record);
  } else {
    wanted_.insert(at, wanted_of(record));
  }
}

void Gwbridge::add_wanted(HostEndpoints& endpoints) const {
  const auto middle = endpoints.insert(endpoints.end(), wanted_.begin(), wanted_.end());
  std::ranges::inplace_merge(endpoints, middle, {}, id_of_wanted);
}

void Gwbridge::lead(const NamespaceRef& space, bool wanted, const std::vector<Prefix>& overlays,
                    int32_t priority) {
  const std::string key = space_key(space);
  if (!wanted && !spaces_.contains(key)) return;
  Space& led = spaces_[key];
  led.ref = space;
  led.wanted = wanted;
  if (wanted && std::exchange(led.priority, priority) != priority && led.leg) {
    led.leg->record.endpoint.spec.gateway_priority = priority;
    save_leg(*led.leg);
  }
  if (wanted && overlaps(overlays)) return move();
  review(key);
}

void Gwbridge::serve_plugin(const NamespaceRef& space, bool wanted) {
  const std::string key = space_key(space);
  if (!wanted && !spaces_.contains(key)) return;
  spaces_[key].ref = space;
  spaces_[key].for_plugin = wanted;
  review(key);
  if (!wanted) tell(key);
}

void Gwbridge::when_led(const NamespaceRef& space, std::function<void(Status)> done) {
  const std::string key = space_key(space);
  const auto found = spaces_.find(key);
  if (found == spaces_.end()) return done(ok_status());
  found->second.waiting.push_back(std::move(done));
  tell(key);
}

Status Gwbridge::check_room(const NamespaceRef& space) const {
  if (network_.empty()) return ok_status();
  const size_t limit = home_.book().driver(network_).most_endpoints();
  const std::string key = space_key(space);
  if (wanted_.size() < limit || has_leg(key) || home_.way_out(key) != nullptr) return ok_status();
  return resource_exhausted("this host has reached its limit of " + std::to_string(limit) +
                            " workloads on " + std::string(kGwbridgeName) +
                            ", which connects overlays to the outside: detach one, or use "
                            "another host or an internal network");
}

void Gwbridge::settle() {
  settled_ = true;
  review_all();
  // What an earlier process published for endpoints that are gone.
  for (auto& [key, space] : spaces_) {
    if (space.leg && space.leg->record.endpoint.ports != ports_of(key)) ports_changed(space.ref);
  }
  rest();
}

void Gwbridge::close(std::function<void()> done) {
  settled_ = true;
  closing_.push_back(std::move(done));
  for (auto& [key, space] : spaces_) space.wanted = false;
  review_all();
  rest();
}

bool Gwbridge::on_gone(const EndpointId& id) {
  const auto wanted = find_wanted(id);
  if (wanted == wanted_.end() || id_of_wanted(*wanted) != id) return false;
  const auto found = spaces_.find(space_key((*wanted)->space));
  found->second.wanted = false;
  found->second.for_plugin.reset();
  take_leg(found->first, found->second);
  return true;
}

bool Gwbridge::is_due(const std::string& key, const Space& space) const {
  // An adopted leg stays until the overlays have reported, unless it was there for a plugin.
  const bool for_overlay =
      space.wanted || (!settled_ && space.leg && !space.for_plugin.has_value());
  if ((!for_overlay && !space.is_needed()) || moving_) return false;
  // A local network wins a tie, because it needs no additional interface.
  const manager::Endpoint* const local = home_.way_out(key);
  return local == nullptr || (for_overlay && space.priority > local->spec.gateway_priority);
}

bool Gwbridge::has_leg(const std::string& key) const {
  const auto found = spaces_.find(key);
  return found != spaces_.end() && found->second.leg.has_value();
}

EndpointId Gwbridge::leg_id(const std::string& key) const {
  const auto found = spaces_.find(key);
  if (found == spaces_.end()) return {};
  const std::optional<Leg>& leg = found->second.leg;
  return leg ? leg->record.endpoint.id : EndpointId();
}

void Gwbridge::review(const std::string& key) {
  const auto found = spaces_.find(key);
  if (found == spaces_.end()) return;
  Space& space = found->second;
  const bool due = is_due(key, space);
  if (due && !space.leg && network_.empty()) {
    make_network();
  } else if (due && !space.leg && !changing_) {
    put_leg(key, space);
  } else if (!due && space.leg) {
    take_leg(key, space);
  } else if (space.leg) {
    review_policy(key, *space.leg);
  }
  relay_ports(key);
}

void Gwbridge::review_all() {
  std::vector<std::string> keys;
  for (const auto& [key, space] : spaces_) keys.push_back(key);
  for (const std::string& key : keys) review(key);
}

void Gwbridge::put_leg(const std::string& key, Space& space) {
  std::array<uint8_t, 16> random;
  ports_.rng.fill(random);
  const EndpointId id = EndpointId::from_random(random);
  manager::EndpointSpec spec;
  spec.name = "gateway_" + id.str().substr(0, kShortId);
  spec.gateway_priority = space.priority;
  const EndpointTable::List served = ports_.sandboxes.table().in_namespace(key);
  if (!served.empty() && std::ranges::all_of(served, [](const SandboxEndpoint* each) {
        return manager::options_disable_ipv6(each->record.endpoint.spec.driver_options);
      })) {
    manager::append_disable_ipv6(spec.driver_options[manager::kEndpointSysctlsOption]);
  }
  const Result<manager::Endpoint> lease = home_.book().lease(
      network_, id, spec, Mac::from_random(ports_.rng.next()), ports_.clock.wall());
  if (!lease) {
    space.last = lease.error();
    return fail(lease.error());
  }
  Attachment record;
  record.phase = Attachment::Phase::kAttached;
  record.endpoint = *lease;
  record.network_name = kGwbridgeName;
  record.endpoint.ports = ports_of(key);
  record.space = space.ref;
  update_policy(key, record.endpoint.spec);
  put_wanted(record);
  space.leg = Leg{std::move(record)};
  save_leg(*space.leg);
  home_.egress_changed(space.ref);
  if (has_outgoing_rules(key)) ports_.sandboxes.review_resolver(space.ref);
  pass_soon(key);
}

// Beside the making: what a crash leaves of a leg that is not written down is found by its mark.
void Gwbridge::save_leg(const Leg& leg) {
  if (recorded_) ports_.disk.save_endpoint(leg.record, tell_disk);
}

void Gwbridge::take_leg(const std::string& key, Space& space) {
  home_.depart(space.leg->record);
  next_.taken.push_back(space.leg->record.endpoint.id);
  wanted_.erase(find_wanted(space.leg->record.endpoint.id));
  space.leg.reset();
  watch_servers(key);
  space.last = ok_status();
  home_.egress_changed(space.ref);
  pass_soon(key);
}

// When who called has said all: one pass for whatever belongs together.
void Gwbridge::pass_soon(const std::string& key) {
  ++spaces_[key].passes;
  next_.keys.push_back(key);
  if (next_.keys.size() > 1) return;
  ports_.post(lifetime_.guard([this] {
    home_.refresh_kernel(lifetime_.guard(
        [this, turn = std::exchange(next_, {})](const HostPass& pass) { passed(turn, pass); }));
  }));
}

void Gwbridge::passed(const Turn& turn, const HostPass& pass) {
  for (const EndpointId& id : turn.taken) home_.book().release(id);
  for (const EndpointId& id : turn.withdrawn) ports_.host_ports.release(id);
  const auto broken = pass.network_errors.find(network_);
  for (const std::string& key : turn.keys) {
    Space& space = spaces_.at(key);
    --space.passes;
    home_.egress_applied(key);
    if (space.leg) {
      const auto failed = pass.endpoint_errors.find(space.leg->record.endpoint.id);
      if (failed != pass.endpoint_errors.end()) space.last = failed->second;
      if (broken != pass.network_errors.end()) space.last = broken->second;
    }
  }
  for (const std::string& key : turn.keys) tell(key);
  const auto lacks = [this](const auto& item) {
    return !item.second.leg && is_due(item.first, item.second);
  };
  if (!problem_.empty() && std::none_of(spaces_.begin(), spaces_.end(), lacks)) problem_.clear();
  rest();
}

void Gwbridge::tell(const std::string& key) {
  const auto found = spaces_.find(key);
  if (found == spaces_.end()) return;
  Space& space = found->second;
  const bool coming = !space.leg && (changing_ || moving_) && space.is_needed();
  if (space.passes > 0 || coming) return;
  const Status last = space.last;
  const auto waiting = std::exchange(space.waiting, {});
  if (!space.is_needed() && !space.leg) spaces_.erase(found);
  for (const auto& done : waiting) done(last);
}

void Gwbridge::tell_all() {
  std::vector<std::string> keys;
  for (const auto& [key, space] : spaces_) keys.push_back(key);
  for (const std::string& key : keys) tell(key);
}

void Gwbridge::make_network() {
  if (changing_) return;
  changing_ = true;
  timer_->cancel();
  ports_.kernel.host_routes(lifetime_.guard([this](const Result<std::vector<Prefix>>& routes) {
    const Result<NetworkId> made =
        routes ? create_network(*routes) : Result<NetworkId>(routes.error());
    changing_ = false;
    if (made) {
      network_ = *made;
      record();
      review_all();
    } else {
      for (auto& [key, space] : spaces_) space.last = made.error();
      fail(made.error());
    }
    tell_all();
    rest();
  }));
}

void Gwbridge::record() {
  home_.networks_changed(lifetime_.guard([this, network = network_](const Status& saved) {
    tell_disk(saved);
    if (!saved || network != network_) return;
    recorded_ = true;
    for (const auto& [key, space] : spaces_) {
      if (space.leg) save_leg(*space.leg);
    }
  }));
}

void Gwbridge::remove_network() {
  timer_->cancel();
  if (const Status removed = home_.book().remove(network_); !removed) {
    return log::error(kLog, "cannot remove the gateway bridge error={}", removed.error().message);
  }
  log::info(kLog, "removed network={}", network_.str());
  network_ = {};
  recorded_ = false;
  changing_ = true;
  removing_ = true;
  home_.networks_changed(tell_disk);
  home_.refresh_kernel(lifetime_.guard([this](const HostPass&) {
    changing_ = false;
    removing_ = false;
    moving_ = false;
    review_all();
    tell_all();
    rest();
  }));
}

bool Gwbridge::overlaps(const std::vector<Prefix>& overlays) const {
  if (network_.empty() || moving_) return false;
  const auto& own = home_.book().network(network_)->subnets;
  return std::any_of(overlays.begin(), overlays.end(), [&](const Prefix& overlay) {
    return std::any_of(own.begin(), own.end(), [&](const manager::Subnet& subnet) {
      return subnet.prefix.overlaps(overlay);
    });
  });
}

void Gwbridge::move() {
  log::warn(kLog,
            "moving the gateway bridge to another subnet because an overlay network overlaps it; "
            "outbound connections will break network={}",
            kGwbridgeName);
  moving_ = true;
  review_all();
  rest();
}

void Gwbridge::rest() {
  const auto keeps_leg = [](const auto& item) { return item.second.leg.has_value(); };
  const auto is_busy = [](const auto& item) { return item.second.passes > 0; };
  // The legs that close() left belong to plugins, so the bridge stays.
  if (!closing_.empty() && std::ranges::any_of(spaces_, keeps_leg) &&
      std::ranges::none_of(spaces_, is_busy)) {
    for (const auto& done : std::exchange(closing_, {})) done();
  }
  if (!is_idle()) return;
  if (network_.empty()) {
    for (const auto& done : std::exchange(closing_, {})) done();
    return;
  }
  if (moving_ || !closing_.empty()) return remove_network();
  const bool due = std::any_of(spaces_.begin(), spaces_.end(), [this](const auto& item) {
    return is_due(item.first, item.second);
  });
  if (due) return;
  timer_->wake_at(ports_.clock.now() + kLinger, lifetime_.guard([this] {
    if (is_idle() && !network_.empty()) remove_network();
  }));
}

bool Gwbridge::is_idle() const {
  return !changing_ && std::none_of(spaces_.begin(), spaces_.end(), [](const auto& item) {
    return item.second.leg || item.second.passes > 0;
  });
}

// Told in the status, and in the log when it is new.
void Gwbridge::fail(const Error& error) {
  const std::string problem =
      "endpoints on overlay networks have no external connectivity through " +
      std::string(kGwbridgeName) + ": " + error.message;
  if (problem != problem_) log::warn(kLog, "{}", problem);
  problem_ = problem;
  timer_->wake_at(ports_.clock.now() + kRetry, lifetime_.guard([this] { review_all(); }));
}

}  // namespace shoal::worker
