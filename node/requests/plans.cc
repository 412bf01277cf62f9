#include "node/requests/plans.h"

#include <algorithm>

#include "diagnose/observe/host.h"
#include "diagnose/observe/live_swarm.h"
#include "manager/security/data_key.h"
#include "manager/security/token.h"
#include "model/ipam/subnet_plan.h"
#include "model/rules/rules.h"
#include "model/security/x509.h"
#include "model/swarm_vnis.h"
#include "model/wire/common_wire.h"
#include "node/address/addresses.h"
#include "node/identity/sealed_key.h"
#include "node/membership/recovery.h"
#include "worker/overlay/attach/data_path_port.h"

namespace shoal::node {
namespace {

constexpr uint16_t kClusterPort = 2377;
constexpr uint16_t kDataPathPort = 4789;
// This is shorter than the validity of the root certificate.
constexpr Duration kLongestCertExpiry = std::chrono::hours(24 * 3650);

Result<uint16_t> port_or(uint32_t asked, uint16_t otherwise, uint32_t lowest, const char* option) {
  if (asked == 0) return otherwise;
  if (asked < lowest || asked > UINT16_MAX) {
    return invalid_argument("invalid " + std::string(option) + " " + std::to_string(asked) +
                            ": expected a port from " + std::to_string(lowest) + " to 65535");
  }
  return static_cast<uint16_t>(asked);
}

template <typename Id>
Id random_id(Rng& rng) {
  std::array<uint8_t, 16> random;
  rng.fill(random);
  return Id::from_random(random);
}

std::string random_bytes(Rng& rng, size_t size) {
  Bytes out(size);
  rng.fill(out);
  return std::string(as_text(out));
}

Status set_pools(const control::InitRequest& request, Rng& rng, manager::Cluster& cluster) {
  manager::Pools pools;
  bool has_v6 = false;
  for (const std::string& text : request.default_addr_pools()) {
    const Result<Prefix> pool = Prefix::parse(text);
    if (!pool) return pool.error().wrap("--default-addr-pool");
    has_v6 = has_v6 || pool->ip.is_v6();
    pools.prefixes.push_back(*pool);
  }
  const bool has_v4 = pools.prefixes.size() > 0 && pools.prefixes.front().ip.is_v4();
  if (!has_v4) {
    bool any_v4 = false;
    for (const Prefix& pool : pools.prefixes) any_v4 = any_v4 || pool.ip.is_v4();
    if (!any_v4) pools.prefixes.insert(pools.prefixes.begin(), manager::default_pool_v4());
  }
  if (!has_v6) pools.prefixes.push_back(manager::random_ula_pool(rng));
  if (request.default_addr_pool_mask_length() > 32) {
    return invalid_argument("invalid --default-addr-pool-mask-length " +
                            std::to_string(request.default_addr_pool_mask_length()) +
                            ": expected an IPv4 prefix length, such as 24");
  }
  if (request.default_addr_pool_mask_length() != 0) {
    pools.mask_length_v4 = static_cast<uint8_t>(request.default_addr_pool_mask_length());
  }
  SHOAL_TRY(manager::check_pools(pools));
  cluster.address_pools = pools.prefixes;
  cluster.mask_length_v4 = pools.mask_length_v4;
  cluster.mask_length_v6 = pools.mask_length_v6;
  return ok_status();
}

Status set_expiry(const control::InitRequest& request, Duration shortest, Duration longest,
                  manager::Cluster& cluster) {
  if (request.cert_expiry_seconds() == 0) return ok_status();
  const auto hours_of = [](Duration duration) {
    return std::to_string(std::chrono::duration_cast<std::chrono::hours>(duration).count()) + "h";
  };
  const auto most =
      static_cast<uint64_t>(std::chrono::duration_cast<std::chrono::seconds>(longest).count());
  const uint64_t seconds = std::min(request.cert_expiry_seconds(), most + 1);
  const Duration asked = std::chrono::seconds(static_cast<int64_t>(seconds));
  if (asked < shortest || asked > longest) {
    return invalid_argument("invalid --cert-expiry: expected a duration from " +
                            hours_of(shortest) + " to " + hours_of(longest));
  }
  cluster.node_certificate_validity = asked;
  return ok_status();
}

// As in Docker, a cluster that will never have a second node may advertise a loopback address.
std::optional<HostPort> loopback_address(const control::InitRequest& request, uint16_t port) {
  const Result<Ip> bare = Ip::parse(request.advertise_addr());
  const Result<HostPort> address = bare ? Result<HostPort>(HostPort{*bare, port})
                                        : HostPort::parse(request.advertise_addr(), port);
  return address && address->ip.is_loopback() ? std::optional(*address) : std::nullopt;
}
std::optional<HostPort> loopback_address(const control::JoinRequest&, uint16_t) {
  return std::nullopt;
}

diagnose::NodePorts usual_ports() { return diagnose::default_ports(diagnose::is_swarm_running()); }

// Returns the ports of the backup's cluster, except for those that Swarm needs on this host.
Result<diagnose::NodePorts> restored_ports(const control::InitRequest& request,
                                           const std::vector<manager::Object>& objects) {
  const std::vector<InterfaceAddress> addresses = SHOAL_TRY(diagnose::interface_addresses());
  std::vector<Ip> own;
  if (const Result<Ip> named = Ip::parse(request.advertise_addr())) own.push_back(*named);
  for (const InterfaceAddress& each : addresses) own.push_back(each.address);
  diagnose::NodePorts ports = usual_ports();
  const auto former = membership::former_manager(objects, own).value_or(manager::NodeAddresses());
  if (former.control && former.control->port != diagnose::kStandardPorts.cluster) {
    ports.cluster = former.control->port;
  }
  if (former.gossip && former.gossip->port != diagnose::kStandardPorts.gossip) {
    ports.gossip = former.gossip->port;
  }
  return ports;
}

// Chooses the addresses of init, restore or join. `routed` is the address to advertise if neither
// a flag nor a configuration key names one. The request overrides `ports`.
template <typename Request>
Result<Identity> plan_addresses(const Request& request, const std::optional<Ip>& routed,
                                diagnose::NodePorts ports, HostWatch& watch) {
  const std::vector<InterfaceAddress> addresses = SHOAL_TRY(diagnose::interface_addresses());
  const AddressSettings& settings = watch.settings();
  const std::string& advertise =
      request.advertise_addr().empty() ? settings.advertise : request.advertise_addr();
  const std::string& data_path =
      request.data_path_addr().empty() ? settings.data_path : request.data_path_addr();
  if (ports.cluster != diagnose::kStandardPorts.cluster) {
    ports.cluster = named_port(request.listen_addr()).value_or(ports.cluster);
  }
  Identity out;
  if (const std::optional<HostPort> loopback = loopback_address(request, ports.cluster)) {
    out.advertise = *loopback;
  } else if (advertise.empty() && routed && !routed->is_loopback()) {
    out.advertise = {*routed, ports.cluster};
  } else {
    const AdvertiseChoice chosen = SHOAL_TRY(resolve_advertise(advertise, ports.cluster));
    out.advertise = chosen.address;
    out.advertise_name = chosen.name;
  }
  const Result<HostPort> listen =
      choose_listen(request.listen_addr(), out.advertise.ip.family(), out.advertise.port);
  const Result<HostPort> by_interface =
      listen ? listen : choose_advertise(addresses, request.listen_addr(), out.advertise.port);
  if (!by_interface) return listen.error();
  out.listen = *by_interface;
  out.data_path = out.advertise.ip;
  if (!data_path.empty() && data_path != out.advertise.ip.str()) {
    out.data_path = SHOAL_TRY(choose_address(addresses, data_path, "--data-path-addr"));
  }
  out.gossip_port = SHOAL_TRY(port_or(request.gossip_port(), ports.gossip, 1, "--gossip-port"));
  record_origins(out, advertise.empty(), settings, watch.network(out));
  return out;
}

Status check_ports(const Identity& identity) {
  SHOAL_TRY(diagnose::check_port_free(identity.listen, true, false, "cluster"));
  SHOAL_TRY(
      diagnose::check_port_free({identity.listen.ip, identity.gossip_port}, true, true, "gossip"));
  // A joining node learns this port from the managers, and its status warns until it is free.
  if (identity.data_path_port == 0) return ok_status();
  return worker::check_data_path_port(identity.data_path, identity.data_path_port);
}

Result<Identity> plan_manager(const Context& c, const control::InitRequest& request,
                              diagnose::NodePorts ports, uint16_t data_path_port) {
  Identity out = SHOAL_TRY(plan_addresses(request, std::nullopt, ports, *c.host_watch));
  out.role = manager::Role::kManager;
  out.data_path_port = data_path_port;
  out.managers = {out.advertise};
  out.node = random_id<NodeId>(c.rng);
  SHOAL_TRY(check_ports(out));
  return out;
}

// A worker from outside tries the advertised addresses last, because each may cost a timeout.
std::vector<HostPort> managers_to_dial(const Issued& issued, const std::vector<HostPort>& remotes,
                                       Family family) {
  if (!issued.from_outside || issued.role == manager::Role::kManager) return issued.managers;
  constexpr size_t kMaxTried = 8;
  std::vector<HostPort> out;
  const auto add = [&out](const HostPort& address) {
    if (std::ranges::count(out, address) == 0) out.push_back(address);
  };
  std::ranges::for_each(remotes, add);
  for (const std::string& text :
       std::span(issued.alternates).first(std::min(kMaxTried, issued.alternates.size()))) {
    const Result<std::vector<HostPort>> resolved = diagnose::resolve_remote(text, kClusterPort);
    if (!resolved) continue;
    for (const HostPort& address : *resolved) {
      if (address.ip.family() == family) add(address);
    }
  }
  std::ranges::for_each(issued.managers, add);
  return out;
}

}  // namespace

Result<Identity> plan_init(const Context& c, const control::InitRequest& request,
                           manager::InitCluster& init) {
  // As in Docker, the ports below 1024 are left to system services.
  const uint16_t data_path_port =
      SHOAL_TRY(port_or(request.data_path_port(), kDataPathPort, 1024, "--data-path-port"));
  Identity out = SHOAL_TRY(plan_manager(c, request, usual_ports(), data_path_port));
  SHOAL_TRY(set_pools(request, c.rng, init.cluster));
  SHOAL_TRY(set_expiry(request, c.shortest_cert_expiry, kLongestCertExpiry, init.cluster));
  out.cluster = random_id<ClusterId>(c.rng);
  const WallTime now = c.clock.wall();
  const manager::KeyPair root = SHOAL_TRY(manager::make_root_ca(now));
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  out.root_certificate = root.certificate;
  out.private_key = signing.private_key;
  out.certificate = SHOAL_TRY(manager::sign_node_certificate(
      root, signing.csr, {out.node, out.cluster, manager::Role::kManager},
      init.cluster.node_certificate_validity, now));

  manager::Cluster& cluster = init.cluster;
  cluster.id = out.cluster;
  cluster.root_certificate = root.certificate;
  cluster.root_key = root.private_key;
  cluster.worker_secret = random_bytes(c.rng, manager::kTokenSecretSize);
  cluster.manager_secret = random_bytes(c.rng, manager::kTokenSecretSize);
  if (request.autolock()) cluster.unlock_key = random_bytes(c.rng, manager::kUnlockKeySize);
  cluster.encrypt_by_default = request.encrypt_by_default() || !request.clear_by_default();
  if (request.dispatcher_heartbeat_ms() != 0) {
    cluster.heartbeat_period = std::chrono::milliseconds(request.dispatcher_heartbeat_ms());
    SHOAL_TRY(manager::check_heartbeat(cluster.heartbeat_period));
  }
  cluster.gossip_keys.keys = {{1, random_bytes(c.rng, 32)}};
  cluster.data_path_port = out.data_path_port;
  cluster.created_at = now;
  if (request.autolock()) SHOAL_TRY(add_worker_certificate(out, cluster, "", now));
  manager::Node& node = init.node;
  node.id = out.node;
  node.spec.role = node.certified_role = manager::Role::kManager;
  node.spec.availability = SHOAL_TRY(manager::wire::from_wire(request.availability()));
  node.description = c.description;
  node.addresses = addresses_of(out);
  node.created_at = now;
  return out;
}

Result<Identity> plan_restore(const Context& c, const control::InitRequest& settings,
                              const manager::Cluster& cluster, manager::Restoration& restoration) {
  if (settings.gossip_port() == 0 && diagnose::is_swarm_running()) {
    std::vector<const manager::Network*> networks;
    for (const manager::Object& object : restoration.objects) {
      if (const auto* network = std::get_if<manager::Network>(&object)) networks.push_back(network);
    }
    SHOAL_TRY(manager::check_no_swarm_vnis(cluster, networks));
  }
  const diagnose::NodePorts ports = SHOAL_TRY(restored_ports(settings, restoration.objects));
  Identity out = SHOAL_TRY(plan_manager(c, settings, ports, cluster.data_path_port));
  out.cluster = cluster.id;
  const WallTime now = c.clock.wall();
  const manager::SigningRequest signing = SHOAL_TRY(manager::make_signing_request());
  out.root_certificate = cluster.root_certificate;
  out.private_key = signing.private_key;
  out.certificate = SHOAL_TRY(manager::sign_node_certificate(
      {cluster.root_certificate, cluster.root_key}, signing.csr,
      {out.node, out.cluster, manager::Role::kManager}, cluster.node_certificate_validity, now));
  if (!cluster.unlock_key.empty()) {
    // Like the certificate above, this one comes from the root that all nodes know.
    manager::Cluster issuer = cluster;
    issuer.ca_rotation.reset();
    SHOAL_TRY(add_worker_certificate(out, issuer, "", now));
  }
  manager::Node& node = restoration.self;
  node.id = out.node;
  node.spec.role = manager::Role::kManager;
  node.spec.availability = SHOAL_TRY(manager::wire::from_wire(settings.availability()));
  node.description = c.description;
  node.addresses = addresses_of(out);
  return out;
}

Result<membership::Joining> plan_join(const Context& c, const control::JoinRequest& request) {
  SHOAL_TRY(manager::parse_token(request.token()));
  std::vector<HostPort> remotes;
  std::vector<std::string> names;
  for (const std::string& text : request.remotes()) {
    const std::vector<HostPort> resolved = SHOAL_TRY(diagnose::resolve_remote(text, kClusterPort));
    remotes.insert(remotes.end(), resolved.begin(), resolved.end());
    constexpr size_t kMaxHost = 254;
    const std::string host = text.substr(0, text.rfind(':'));
    if (Ip::parse(text) || HostPort::parse(text, kClusterPort) || host.size() > kMaxHost) continue;
    names.push_back(host + ":" + std::to_string(resolved.front().port));
  }
  if (remotes.empty()) return invalid_argument("missing manager address: expected HOST:PORT");
  const manager::Availability availability =
      SHOAL_TRY(manager::wire::from_wire(request.availability()));
  // The managers can answer to the address from which this host reaches them.
  std::optional<Ip> routed;
  if (request.advertise_addr().empty())
    routed = SHOAL_TRY(diagnose::address_towards(remotes.front()));
  Identity addresses = SHOAL_TRY(plan_addresses(request, routed, usual_ports(), *c.host_watch));
  addresses.manager_names = names;
  addresses.data_path_port = 0;  // The managers name it.
  SHOAL_TRY(check_ports(addresses));
  const auto certify = [&c, &request, remotes, availability](Identity& identity) -> Status {
    // Before 0.3.0, a host with Swarm could join only with --gossip-port. That keeps working.
    const bool avoid_swarm_vnis = request.gossip_port() == 0 && diagnose::is_swarm_running();
    const Issued issued =
        SHOAL_TRY(request_certificate(request.token(), remotes, c.description, availability,
                                      avoid_swarm_vnis, c.clock, c.join_work.token()));
    identity.node = issued.node;
    identity.cluster = issued.cluster;
    identity.role = issued.role;
    identity.certificate = issued.certificate;
    identity.private_key = issued.private_key;
    identity.worker_certificate = issued.worker_certificate;
    identity.worker_key = issued.worker_key;
    identity.root_certificate = issued.root_certificate;
    identity.managers = managers_to_dial(issued, remotes, identity.advertise.ip.family());
    identity.data_path_port = issued.data_path_port;
    return ok_status();
  };
  return membership::Joining{addresses, certify};
}

// The token's secret stays unused, because the node's certificate proves its membership.
Result<HostPort> plan_rejoin(const Context& c, const control::JoinRequest& request) {
  std::vector<HostPort> remotes;
  for (const std::string& text : request.remotes()) {
    const std::vector<HostPort> resolved = SHOAL_TRY(diagnose::resolve_remote(text, kClusterPort));
    remotes.insert(remotes.end(), resolved.begin(), resolved.end());
  }
  const diagnose::ManagerProbe probe =
      SHOAL_TRY(probe_with_token(request.token(), remotes, c.clock, c.join_work.token()));
  const manager::CertificateInfo shown = SHOAL_TRY(manager::read_certificate(probe.certificate));
  if (shown.claims.cluster == c.member.self().cluster) return probe.address;
  return membership::already_in_cluster().wrap("the manager at " + probe.address.str() +
                                               " belongs to another cluster");
}

}  // namespace shoal::node
