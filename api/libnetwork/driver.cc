#include "api/libnetwork/driver.h"

#include <sys/eventfd.h>

#include <algorithm>
#include <array>

#include "api/backend/external_sysctls.h"
#include "api/docker/http/connection.h"
#include "api/libnetwork/messages.h"
#include "base/runtime/log.h"

namespace shoal::api::libnetwork {
namespace {

constexpr std::chrono::seconds kNameTimeout{10};
// dockerd's API does not answer while the daemon starts, and that start must not be held up.
constexpr std::chrono::seconds kStaleCheckTimeout{2};
// After a reboot, dockerd starts containers before this node has found a manager. This is less than
// the deadline of a call, so a call that has already waited for a manager is not repeated.
constexpr std::chrono::seconds kManagerTimeout{15};
constexpr std::chrono::milliseconds kManagerRetryPause{250};
// Docker's two requests follow each other immediately, unless dockerd fails in between.
constexpr std::chrono::seconds kSecondAddressTimeout{5};

Value empty_answer() { return Value::object({}); }

std::string without_length(const std::string& address) {
  return address.substr(0, address.find('/'));
}

Error with_remedy(Error error, const std::string& overlay) {
  if (error.code != ErrorClass::kNotFound) return error;
  return not_found("Shoal has no overlay \"" + overlay +
                   "\": run `shoal network create -d overlay --attachable " + overlay +
                   "` on a manager, or create the Docker network with -o network=OVERLAY");
}

Error endpoint_is_gone() {
  return not_found("Shoal no longer has the container's endpoint: start the container again");
}

}  // namespace

Result<Dockerd> Driver::locate(int pid) {
  const std::lock_guard lock(mutex_);
  if (last_caller_ && last_caller_->instance == instance_of(pid)) return *last_caller_;
  Dockerd found = SHOAL_TRY(locate_dockerd(pid, dockerd_socket_));
  last_caller_ = found;
  return found;
}

void Driver::watch(const Dockerd& dockerd) {
  {
    const std::lock_guard lock(context_.mutex);
    if (context_.inventory.networks_of(dockerd.socket).empty()) return;
  }
  const std::lock_guard lock(mutex_);
  auto found = watchers_.find(dockerd.socket);
  if (found == watchers_.end()) {
    UniqueFd wake(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
    if (!wake.valid()) return log::warn(kLog, "cannot follow dockerd: too many open files");
    auto watcher = std::make_unique<Watcher>(context_, std::move(wake));
    found = watchers_.emplace(dockerd.socket, std::move(watcher)).first;
  }
  found->second->attach(dockerd);
  found->second->check_after(kCreationGrace);
}

void Driver::each_watcher(const std::function<void(Watcher&)>& act) {
  const std::lock_guard lock(mutex_);
  for (const auto& [socket, watcher] : watchers_) act(*watcher);
}

void Driver::find_daemons() {
  {
    const std::lock_guard lock(context_.mutex);
    if (context_.inventory.networks.empty()) return;
  }
  for (const int pid : running_dockerds()) {
    if (const Result<Dockerd> dockerd = locate(pid)) watch(*dockerd);
  }
}

Result<Value> Driver::answer(const std::string& method, const JsonInput& request, int caller) {
  if (method == "Plugin.Activate") {
    if (const Result<Dockerd> dockerd = locate(caller)) watch(*dockerd);
    return Value::object({{"Implements", Value::array({"NetworkDriver", "IpamDriver"})}});
  }
  if (method == "NetworkDriver.GetCapabilities") {
    return Value::object({{"Scope", "local"}, {"ConnectivityScope", "global"}});
  }
  // With RequiresMACAddress, Docker would choose every MAC address itself.
  if (method == "IpamDriver.GetCapabilities") {
    return Value::object({{"RequiresMACAddress", false}, {"RequiresRequestReplay", false}});
  }
  if (method == "IpamDriver.GetDefaultAddressSpaces") {
    return Value::object({{"LocalDefaultAddressSpace", kAddressSpace},
                          {"GlobalDefaultAddressSpace", kAddressSpace}});
  }
  if (method == "NetworkDriver.EndpointOperInfo") return Value::object({{"Value", empty_answer()}});
  // A pool holds nothing, and Docker publishes ports through docker_gwbridge.
  constexpr std::array<std::string_view, 5> kWithoutEffect = {
      "IpamDriver.ReleasePool", "NetworkDriver.ProgramExternalConnectivity",
      "NetworkDriver.RevokeExternalConnectivity", "NetworkDriver.DiscoverNew",
      "NetworkDriver.DiscoverDelete"};
  if (std::ranges::count(kWithoutEffect, method) > 0) return empty_answer();
  // When a connection breaks during a call, Docker repeats the call without its body.
  if (!request.present()) {
    each_watcher([](Watcher& watcher) { watcher.reconcile_now(); });
    return unavailable("shoald restarted during the request: try again");
  }
  if (method == "IpamDriver.RequestPool") return request_pool(request);
  if (method == "IpamDriver.RequestAddress") return request_address(request, caller);
  if (method == "IpamDriver.ReleaseAddress") return release_address(request, caller);
  if (method == "NetworkDriver.CreateNetwork") return create_network(request, caller);
  if (method == "NetworkDriver.CreateEndpoint") return create_endpoint(request, caller);
  if (method == "NetworkDriver.Join") return join(request);
  if (method == "NetworkDriver.Leave") return leave(request);
  if (method == "NetworkDriver.DeleteEndpoint") return delete_endpoint(request);
  if (method == "NetworkDriver.DeleteNetwork") {
    SHOAL_TRY(context_.remove_network(request["NetworkID"].string()));
    each_watcher([](Watcher& watcher) { watcher.check_after({}); });
    return empty_answer();
  }
  if (method == "NetworkDriver.AllocateNetwork") {
    return invalid_argument("a shoal network cannot have the scope swarm: omit --scope");
  }
  return unimplemented("the shoal plugin does not implement this call");
}

Result<Value> Driver::request_pool(const JsonInput& request) {
  const std::lock_guard lock(context_.mutex);
  std::string id;
  do {
    id = make_pool_id(request["V6"].boolean(), rng_.next());
  } while (context_.inventory.find_pool(id) != nullptr);
  return answer_pool_request(request, id);
}

Status Driver::check(const DockerNetwork& network) {
  external::CheckExternalRequest request;
  request.set_network(network.overlay);
  const auto overlay = context_.call(rpc::kCheckExternal, request);
  if (!overlay) return with_remedy(overlay.error(), network.overlay);
  return check_overlay(network, *overlay);
}

Result<Value> Driver::create_network(const JsonInput& request, int caller) {
  DockerNetwork network = SHOAL_TRY(parse_new_network(request));
  const Dockerd dockerd = SHOAL_TRY(locate(caller));
  if (network.by_option) SHOAL_TRY(check(network));
  network.dockerd = dockerd.socket;
  network.touched = docker::monotonic_now();
  const Status saved = context_.save_network(network);
  watch(dockerd);
  SHOAL_TRY(saved);
  // The name must be on disk before a restart of dockerd needs it.
  each_watcher([](Watcher& watcher) { watcher.check_after(std::chrono::milliseconds(100)); });
  return empty_answer();
}

Result<DockerNetwork> Driver::network_of_pool(const std::string& pool, const Dockerd& dockerd) {
  const auto find = [&]() -> Result<DockerNetwork> {
    const std::lock_guard lock(context_.mutex);
    if (const DockerNetwork* const found = context_.inventory.find_pool(pool)) return *found;
    return not_found(
        "the address pool belongs to no shoal network: create the Docker network again with both "
        "-d shoal and --ipam-driver shoal, and without --aux-address");
  };
  DockerNetwork network = SHOAL_TRY(find());
  if (network.dockerd != dockerd.socket) {
    network.dockerd = dockerd.socket;
    SHOAL_TRY(context_.save_network(network));
  }
  watch(dockerd);
  if (!network.overlay.empty()) return network;
  const auto asked = context_.reconcile(dockerd, network.id, kNameTimeout);
  if (!asked) return asked.error().wrap("cannot find the Docker network's name");
  network = SHOAL_TRY(find());
  if (!network.overlay.empty()) return network;
  return not_found("the daemon at " + dockerd.socket +
                   " does not have this network: correct dockerd-socket in shoald.toml");
}

Result<DockerEndpoint> Driver::reserve_once(const Dockerd& dockerd, const std::string& network_id,
                                            const external::Settings& settings) {
  external::ReserveExternalRequest request;
  *request.mutable_owner() = make_owner(network_id, dockerd.instance, rng_.next());
  *request.mutable_settings() = settings;
  const auto reserved = context_.call(rpc::kReserveExternal, request);
  if (!reserved) {
    // The call may have taken effect. If this fails too, the watcher tries again.
    (void)context_.release(request.owner());
    return with_remedy(reserved.error(), settings.network());
  }
  const DockerEndpoint endpoint{reserved->endpoint(), docker::monotonic_now()};
  {
    const std::lock_guard lock(context_.mutex);
    context_.inventory.endpoints[endpoint.key()] = endpoint;
  }
  each_watcher([](Watcher& watcher) { watcher.check_after(kCreationGrace); });
  return endpoint;
}

// Returns whether an endpoint was released. A restarted dockerd removes its old endpoints without
// DeleteEndpoint, and then starts containers with --ip before its API can confirm that.
bool Driver::release_stale(const Dockerd& dockerd, const std::string& network_id) {
  if (!context_.load_endpoints()) return false;
  std::vector<external::Owner> stale;
  std::unique_lock lock(context_.mutex);
  for (const auto& [key, endpoint] : context_.inventory.endpoints) {
    if (endpoint.network() != network_id || endpoint.was_created_by(dockerd.instance)) continue;
    if (endpoint.released || !has_namespace(dockerd, endpoint.record.netns())) {
      stale.push_back(endpoint.record.owner());
    }
  }
  lock.unlock();
  const auto release = [this](const external::Owner& owner) {
    return context_.release(owner).ok();
  };
  if (std::ranges::count_if(stale, release) > 0) return true;
  const auto reconciled = context_.reconcile(dockerd, network_id, kStaleCheckTimeout);
  return reconciled && reconciled->released > 0;
}

Result<DockerEndpoint> Driver::reserve(const Dockerd& dockerd, const DockerNetwork& network,
                                       external::Settings settings) {
  settings.set_network(network.overlay);
  const auto attempt = [&]() -> Result<DockerEndpoint> {
    if (!network.subnets.empty() || !network.pool_v6.empty()) SHOAL_TRY(check(network));
    return reserve_once(dockerd, network.id, settings);
  };
  const Instant deadline = docker::monotonic_now() + kManagerTimeout;
  Result<DockerEndpoint> reserved = attempt();
  while (!reserved) {
    const ErrorClass code = reserved.error().code;
    const bool taken = code == ErrorClass::kAlreadyExists || code == ErrorClass::kResourceExhausted;
    const bool again = taken
                           ? release_stale(dockerd, network.id)
                           : code == ErrorClass::kUnavailable && context_.sleep(kManagerRetryPause);
    if (!again || docker::monotonic_now() > deadline) return reserved;
    reserved = attempt();
  }
  // A name such as "db" must not select the overlay whose ID happens to begin with it.
  if (!network.by_option && reserved->record.network_name() != network.overlay) {
    SHOAL_TRY(context_.release(reserved->record.owner()));
    return with_remedy(not_found(""), network.overlay);
  }
  return reserved;
}

// Docker tells --ip6 and --mac-address only after the endpoint has been reserved.
Result<DockerEndpoint> Driver::replace(const Dockerd& dockerd, const DockerNetwork& network,
                                       const DockerEndpoint& old, const std::string& v6,
                                       const std::string& mac) {
  external::Settings settings;
  for (const std::string& address : {old.address(false), v6}) {
    if (!address.empty()) settings.add_addresses(without_length(address));
  }
  settings.set_mac(mac);
  SHOAL_TRY(context_.release(old.record.owner()));
  return reserve(dockerd, network, std::move(settings));
}

// Nothing relates Docker's request for an IPv6 address to its request for the IPv4 address. Only
// one endpoint of a network may therefore be between the two.
void Driver::await_v6(const DockerEndpoint& endpoint, const Dockerd& dockerd) {
  std::unique_lock lock(context_.mutex);
  auto& endpoints = context_.inventory.endpoints;
  while (true) {
    const auto other = std::ranges::find_if(endpoints, [&](const auto& item) {
      return item.second.awaits_v6 && item.second.network() == endpoint.network();
    });
    if (other == endpoints.end()) break;
    const Duration left = other->second.touched + kSecondAddressTimeout - docker::monotonic_now();
    if (left > Duration() && other->second.was_created_by(dockerd.instance)) {
      context_.v6_assigned.wait_for(lock, left);
    } else {
      other->second.awaits_v6 = false;
    }
  }
  if (const auto own = endpoints.find(endpoint.key()); own != endpoints.end()) {
    own->second.awaits_v6 = true;
    own->second.touched = docker::monotonic_now();
  }
}

Result<DockerEndpoint> Driver::assign_v6(const Dockerd& dockerd, const DockerNetwork& network,
                                         const std::string& wanted) {
  DockerEndpoint endpoint = SHOAL_TRY(touch(
      [&](const DockerEndpoint& each) { return each.awaits_v6 && each.network() == network.id; }));
  if (wanted.empty() || endpoint.has_address(wanted)) return endpoint;
  return replace(dockerd, network, endpoint, wanted, "");
}

Result<Value> Driver::request_address(const JsonInput& request, int caller) {
  const std::string pool = request["PoolID"].string();
  const std::string wanted = request["Address"].string();
  SHOAL_TRY(check_address_options(request));
  SHOAL_TRY(request.status());
  const Dockerd dockerd = SHOAL_TRY(locate(caller));
  const DockerNetwork network = SHOAL_TRY(network_of_pool(pool, dockerd));
  const bool v6 = pool == network.pool_v6;
  external::Settings settings;
  if (!wanted.empty()) settings.add_addresses(wanted);
  const Result<DockerEndpoint> endpoint = v6 && !network.pool_v4.empty()
                                              ? assign_v6(dockerd, network, wanted)
                                              : reserve(dockerd, network, std::move(settings));
  if (!endpoint) return endpoint.error();
  const std::string address = endpoint->address(v6);
  if (address.empty()) {
    SHOAL_TRY(context_.release(endpoint->record.owner()));
    return invalid_argument("Shoal network \"" + network.overlay + "\" has no " +
                            (v6 ? "IPv6" : "IPv4") + " subnet: create the Docker network " +
                            (v6 ? "without --ipv6" : "with --ipv4=false"));
  }
  if (!v6 && !network.pool_v6.empty()) await_v6(*endpoint, dockerd);
  return Value::object({{"Address", address}});
}

Result<Value> Driver::release_address(const JsonInput& request, int caller) {
  const std::string address = request["Address"].string();
  const std::string instance = instance_of(caller);
  bool held = false;
  {
    const std::lock_guard lock(context_.mutex);
    const DockerNetwork* const network = context_.inventory.find_pool(request["PoolID"].string());
    for (auto& [key, endpoint] : context_.inventory.endpoints) {
      if (network == nullptr || endpoint.network() != network->id) continue;
      if (!endpoint.has_address(address)) continue;
      held = true;
      endpoint.released = !endpoint.was_created_by(instance);
    }
  }
  if (held) each_watcher([](Watcher& watcher) { watcher.reconcile_now(); });
  return empty_answer();
}

Result<DockerEndpoint> Driver::touch(const std::function<bool(const DockerEndpoint&)>& matches) {
  for (const bool reloaded : {false, true}) {
    if (reloaded) SHOAL_TRY(context_.load_endpoints());
    const std::lock_guard lock(context_.mutex);
    for (auto& [key, endpoint] : context_.inventory.endpoints) {
      if (!matches(endpoint)) continue;
      endpoint.touched = docker::monotonic_now();
      endpoint.confirmed = false;  // Docker's API omits an endpoint while it leaves its container.
      if (std::exchange(endpoint.awaits_v6, false)) context_.v6_assigned.notify_all();
      return endpoint;
    }
  }
  return endpoint_is_gone();
}

Result<DockerEndpoint> Driver::touch(const JsonInput& request) {
  const std::string id = request["EndpointID"].string();
  if (id.empty()) return invalid_argument("the request names no endpoint");
  return touch([&id](const DockerEndpoint& each) { return each.record.reference() == id; });
}

Result<Value> Driver::create_endpoint(const JsonInput& request, int caller) {
  const std::string id = request["EndpointID"].string();
  const std::string network_id = request["NetworkID"].string();
  const std::string v4 = request["Interface"]["Address"].string();
  const std::string v6 = request["Interface"]["AddressIPv6"].string();
  const std::string mac = request["Interface"]["MacAddress"].string();
  SHOAL_TRY(request.status());
  const Dockerd dockerd = SHOAL_TRY(locate(caller));
  std::unique_lock lock(context_.mutex);
  const DockerNetwork* const known = context_.inventory.find_network(network_id);
  if (known == nullptr || id.empty()) return endpoint_is_gone();
  const DockerNetwork network = *known;
  lock.unlock();
  DockerEndpoint endpoint = SHOAL_TRY(touch([&](const DockerEndpoint& each) {
    return each.network() == network_id && each.was_created_by(dockerd.instance) &&
           (each.record.reference().empty() || each.record.reference() == id) &&
           each.has_address(v4.empty() ? v6 : v4) && (v6.empty() || each.has_address(v6));
  }));
  if (const Status valid = check_endpoint_options(request); !valid) {
    SHOAL_TRY(context_.release(endpoint.record.owner()));
    return valid.error();
  }
  if (!mac.empty() && mac != endpoint.record.interfaces(0).mac()) {
    endpoint = SHOAL_TRY(replace(dockerd, network, endpoint, endpoint.address(true), mac));
  }
  external::UpdateExternalRequest update;
  *update.mutable_owner() = endpoint.record.owner();
  update.set_reference(id);
  // Docker 28 requests no IPv6 address for a container that has disabled IPv6.
  const std::string sysctls = request["Options"]["com.docker.network.endpoint.sysctls"].string();
  update.set_disable_ipv6((v6.empty() && !network.pool_v6.empty()) ||
                          endpoint_sysctls_disable_ipv6(sysctls));
  endpoint = SHOAL_TRY(context_.update(update));
  // Docker refuses values that it already has. The endpoint has an address of each of the overlay's
  // families, and DNS publishes them all, so the container gets them even without --ipv6.
  Value link = empty_answer();
  if (mac.empty()) link.set("MacAddress", endpoint.record.interfaces(0).mac());
  if (network.pool_v4.empty()) link.set("Address", endpoint.address(false));
  if (network.pool_v6.empty()) link.set("AddressIPv6", endpoint.address(true));
  return Value::object({{"Interface", link}});
}

Result<Value> Driver::join(const JsonInput& request) {
  const DockerEndpoint endpoint = SHOAL_TRY(touch(request));
  external::UpdateExternalRequest update;
  *update.mutable_owner() = endpoint.record.owner();
  update.set_netns(request["SandboxKey"].string());
  if (update.netns().empty()) return invalid_argument("the request names no network namespace");
  return answer_join(SHOAL_TRY(context_.update(update)).record);
}

Result<Value> Driver::leave(const JsonInput& request) {
  Result<DockerEndpoint> endpoint = touch(request);
  if (endpoint) {
    external::UpdateExternalRequest update;
    *update.mutable_owner() = endpoint->record.owner();
    update.set_netns("");
    endpoint = context_.update(update);
  }
  if (endpoint || endpoint.error().code == ErrorClass::kNotFound) return empty_answer();
  return endpoint.error();
}

Result<Value> Driver::delete_endpoint(const JsonInput& request) {
  const Result<DockerEndpoint> endpoint = touch(request);
  const Status released = endpoint ? context_.release(endpoint->record.owner()) : endpoint.error();
  if (released || released.error().code == ErrorClass::kNotFound) return empty_answer();
  each_watcher([](Watcher& watcher) { watcher.reconcile_now(); });
  return released.error();
}

}  // namespace shoal::api::libnetwork
