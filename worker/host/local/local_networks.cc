#include "worker/host/local/local_networks.h"

#include <algorithm>

#include "base/runtime/log.h"
#include "base/runtime/mirrored_file.h"
#include "base/types/error_reason.h"
#include "model/ipam/subnet_plan.h"
#include "vxlan/netlink/ipv6_support.h"
#include "worker/host/drivers/endpoint_options.h"
#include "worker/host/drivers/network_options.h"
#include "worker/host/local/host_bridge_spec.h"
#include "worker/host/local/needed_addresses.h"
#include "worker/host/local/published.h"
#include "worker/session/host_routes.h"

namespace shoal::worker {
namespace {

constexpr char kLog[] = "local";
constexpr size_t kShortId = 12;
constexpr size_t kToldText = 64;  // of what came from outside, in a message

void tell(const Status& saved) {
  if (!saved.ok())
    log::error(kLog, "cannot persist local network state error={}", saved.error().message);
}

bool asks_for_ipv6(const manager::NetworkSpec& spec) {
  return spec.ipv6 || std::ranges::any_of(spec.subnets, [](const manager::SubnetSpec& each) {
           return each.subnet && each.subnet->ip.is_v6();
         });
}

}  // namespace

LocalNetworks::LocalNetworks(LocalPorts ports)
    : ports_(std::move(ports)),
      gwbridge_(ports_, gwbridge_home()),
      swarm_networks_(ports_, swarm_home()) {}

LocalNetworks::~LocalNetworks() { stop(); }

void LocalNetworks::stop() {
  if (stopping_) return;
  stopping_ = true;
  lifetime_.end();
  ports_.sandboxes.remove_driver(Scope::kLocal);
  unanswered_.answer_all(left_open());
}

Status LocalNetworks::start(const LocalRecords& records, const EndpointRecords& attachments,
                            const std::vector<Prefix>& routes) {
  direct_routing_ = settings_.direct_routing;
  pool_v6_ = records.pool_v6;
  if (pool_v6_.length == 0) pool_v6_ = random_local_pool_v6(ports_.rng).base;
  book_ = std::make_unique<Book>(all_pools());
  if (!plugins_) use_plugins(no_plugins(ports_.post), {});
  for (const manager::Network& network : records.networks) {
    if (!is_predefined(network.spec.name)) SHOAL_TRY(book_->restore(network));
  }
  SHOAL_TRY(predefine(records, attachments, routes));
  ports_.sandboxes.add_driver(Scope::kLocal, *this, ports_.disk);
  gwbridge_.adopt();
  note_networks();
  std::map<std::string, NamespaceRef> spaces;
  for (const auto& [id, attachment] : attachments) {
    if (attachment.phase == Attachment::Phase::kIntent) {
      log::info(kLog, "rolling back an interrupted attach endpoint={}", id.str());
      ports_.sandboxes.resume_removal(Scope::kLocal, attachment, false);
      continue;
    }
    // The file of endpoints is not as durable as that of networks, and may be of before or after.
    if (const Status restored = restore(attachment.endpoint); !restored) {
      log::warn(kLog, "removing an endpoint that cannot be restored error={}",
                restored.error().message);
      ports_.sandboxes.resume_removal(Scope::kLocal, attachment, false);
      continue;
    }
    if (gwbridge_.adopt(attachment)) continue;
    ports_.sandboxes.restore(Scope::kLocal, attachment);
    add_dns_records(attachment);
    spaces.emplace(space_key(attachment.space), attachment.space);
  }
  for (const auto& [key, space] : spaces) {
    const Status served = ports_.sandboxes.sync(Scope::kLocal, space);
    // A namespace that is gone, as after a reboot, needs no resolver.
    if (!served && served.error().code != ErrorClass::kNotFound)
      log::warn(kLog, "cannot start the DNS resolver of a network namespace error={}",
                served.error().message);
  }
  restore_plugin_egress(attachments);
  start_plugins();
  // Published when they are held, so that nobody has them in between.
  take_ports_again([this] {
    refresh_kernel([this](const HostPass&) {
      plugins_->settle();
      swarm_networks_.remove_unused();
    });
  });
  return ok_status();
}

std::vector<LocalPool> LocalNetworks::all_pools() const {
  const auto is_v6 = [](const LocalPool& pool) { return pool.base.ip.is_v6(); };
  std::vector<LocalPool> pools;
  if (std::ranges::all_of(settings_.pools, is_v6)) pools = default_local_pools();
  pools.insert(pools.end(), settings_.pools.begin(), settings_.pools.end());
  if (std::ranges::none_of(pools, is_v6)) pools.push_back({pool_v6_, 64});
  return pools;
}

void LocalNetworks::configure(LocalSettings settings) {
  settings_ = std::move(settings);
  gwbridge_.configure(settings_.gwbridge);
  if (plugins_) plugins_->set_default_binding(settings_.default_binding);
  if (!book_ || stopping_) return;
  book_->set_pools(all_pools());
  review_default_bridge([] {});
  if (on_ranges_) on_ranges_();
}

void LocalNetworks::review_ranges() const {
  if (on_ranges_) on_ranges_();
}

std::vector<Prefix> LocalNetworks::name_servers() const {
  return outside_name_servers(ports_, *book_);
}

manager::LocalRanges LocalNetworks::ranges() const {
  std::vector<Prefix> subnets = settings_.gwbridge.subnets;
  const auto add_named = [&subnets](const manager::NetworkSpec& spec) {
    for (const manager::SubnetSpec& each : spec.subnets) {
      if (each.subnet && !each.subnet->ip.is_unspecified()) subnets.push_back(*each.subnet);
    }
  };
  if (settings_.default_bridge) add_named(*settings_.default_bridge);
  for (const manager::Network* network : book_->networks()) {
    add_named(network->spec);  // A config-only network has no others.
    for (const manager::Subnet& subnet : network->subnets) subnets.push_back(subnet.prefix);
  }
  std::ranges::copy(name_servers(), std::back_inserter(subnets));
  std::vector<Prefix> pools;
  for (const LocalPool& pool : book_->pools()) pools.push_back(pool.base);
  std::vector<Ip> fixed;
  for (const Ip& ip : fixed_) {
    const auto is_local = [&](const Prefix& subnet) { return subnet.contains(ip); };
    if (std::ranges::none_of(subnets, is_local)) fixed.push_back(ip);
    if (fixed.size() == manager::kMaxFixedAddresses) break;
  }
  return {told_routes(std::move(subnets)), told_routes(std::move(pools)), std::move(fixed),
          fixed_unknown_};
}

void LocalNetworks::set_fixed_addresses(std::set<Ip> fixed) {
  fixed_ = std::move(fixed);
  fixed_unknown_ = false;
  if (on_ranges_) on_ranges_();
}

void LocalNetworks::create(manager::NetworkSpec spec,
                           std::function<void(Result<manager::Network>)> done) {
  create_as(draw_id<NetworkId>(), std::move(spec), std::move(done));
}

void LocalNetworks::create_as(const NetworkId& id, manager::NetworkSpec spec,
                              std::function<void(Result<manager::Network>)> done) {
  if (stopping_) return done(daemon_stopping());
  Result<manager::NetworkSpec> configured = book_->configured(std::move(spec));
  if (!configured) return done(configured.error());
  spec = std::move(*configured);
  if (const auto found = settings_.default_options.find(spec.driver);
      found != settings_.default_options.end()) {
    spec.options.insert(found->second.begin(), found->second.end());  // what is asked for wins
  }
  if (const Status read = read_family_options(spec); !read) return done(read.error());
  note_host_bridge(ports_, spec);
  done = unanswered_.keep(std::move(done));
  // A plugin is not asked for a network that cannot be created.
  if (const Status possible = check_creation(spec); !possible) return done(possible.error());
  const bool plugins = !spec.config_only && plugin::Plugins::concerned(spec);
  if (!settings_.gwbridge.kernel_ipv6 && !spec.config_only && asks_for_ipv6(spec)) {
    return done(unimplemented(vxlan::kNoIpv6));
  }
  if (plugins) return create_with_plugins(id, spec, done);
  create_whole(id, std::move(spec), std::move(done));
}

void LocalNetworks::create_whole(const NetworkId& id, manager::NetworkSpec spec,
                                 std::function<void(Result<manager::Network>)> done) {
  ports_.kernel.host_routes(
      lifetime_.guard([this, id, spec = std::move(spec),
                       done = std::move(done)](const Result<std::vector<Prefix>>& routes) {
        if (!routes) return done(routes.error());
        create_at(id, spec, *routes, done);
      }));
}

void LocalNetworks::create_at(const NetworkId& id, const manager::NetworkSpec& spec,
                              const std::vector<Prefix>& routes,
                              std::function<void(Result<manager::Network>)> done) {
  if (!spec.swarm_scope && ports_.cluster_has_network(spec.name)) {
    return done(already_exists("network \"" + spec.name.substr(0, kToldText) +
                               "\" already exists in the cluster: choose another name")
                    .because(ErrorReason::kNameInUse, spec.name));
  }
  std::vector<Prefix> avoid = ports_.cluster_subnets();
  avoid.insert(avoid.end(), routes.begin(), routes.end());
  std::ranges::copy(needed_addresses(ports_, *book_, policies_), std::back_inserter(avoid));
  avoid.insert(avoid.end(), settings_.gwbridge.subnets.begin(), settings_.gwbridge.subnets.end());
  // A node keeps one subnet of its pools for the gateway bridge, unless the user names that subnet.
  const bool keeps_room = manager::draws_subnets(spec) && !ports_.cluster_subnets().empty() &&
                          gwbridge_.check_pools(routes).ok();
  const Result<manager::Network> network = book_->create(
      spec, id, ports_.clock.wall(), avoid, Book::Maker::kUser, plugins_->skipped_gateways(id));
  if (const Status room = network && keeps_room ? gwbridge_.check_pools(routes) : ok_status();
      !room) {
    tell(book_->remove(id));
    return done(room.error().wrap("with one more network"));
  }
  if (!network && !spec.config_from.empty()) {
    return done(network.error().wrap("with the configuration of \"" + spec.config_from + "\""));
  }
  if (!network) return done(network.error());
  save_networks(
      lifetime_.guard([this, network = *network, done = std::move(done)](const Status& saved) {
        if (!saved) {
          tell(book_->remove(network.id));
          return done(saved.error().wrap("cannot persist the network"));
        }
        plugins_->make(network, lifetime_.guard([this, network, done](const Status& made) {
          HostPass failed;
          if (!made) failed.network_errors.emplace(network.id, made.error());
          if (!made) return create_made(network, failed, done);
          note_networks();
          refresh_kernel(
              [this, network, done](const HostPass& pass) { create_made(network, pass, done); });
        }));
      }));
}

void LocalNetworks::create_made(const manager::Network& network, const HostPass& pass,
                                std::function<void(Result<manager::Network>)> done) {
  const auto failed = pass.network_errors.find(network.id);
  if (failed == pass.network_errors.end()) {
    log::info(kLog, "created network={} name={} driver={}", network.id.str(), network.spec.name,
              network.spec.driver);
    return done(network);
  }
  const Error error = failed->second;
  // Somebody was quick to attach to it: then it stays, and is told as a problem.
  if (const Status removed = book_->remove(network.id); !removed) return done(error);
  save_networks(lifetime_.guard([this, error, done = std::move(done)](const Status& saved) {
    tell(saved);
    note_networks();
    refresh_kernel([error, done](const HostPass&) { done(error); });
  }));
}

void LocalNetworks::remove(const std::string& network,
                           std::function<void(Result<NetworkId>)> done) {
  if (stopping_) return done(daemon_stopping());
  const Result<const manager::Network*> found = book_->find_network(network);
  if (!found) return done(found.error());
  const manager::Network gone = **found;
  if (const Status possible = check_removal(gone.spec); !possible) return done(possible.error());
  if (gone.spec.name == kGwbridgeName) {
    return done(conflict("cannot remove " + gone.spec.name +
                         ": it gives overlay networks external connectivity, and is removed "
                         "automatically soon after the last endpoint that needs it"));
  }
  const Status removed = book_->remove(gone.id);
  if (!removed) return done(removed.error());
  done = unanswered_.keep(std::move(done));
  save_networks(lifetime_.guard([this, gone, done = std::move(done)](const Status& saved) {
    if (!saved) {
      tell(book_->restore(gone));
      return done(saved.error().wrap("cannot persist the removal of the network"));
    }
    log::info(kLog, "removed network={} name={}", gone.id.str(), gone.spec.name);
    note_networks();
    refresh_kernel([this, gone, done](const HostPass&) {
      if (!bridge_problem_.empty()) review_default_bridge([] {});
      plugins_->end(gone.id, lifetime_.guard([gone, done](const Status&) { done(gone.id); }));
    });
  }));
}

// What the kernel should hold: what did not change is the same object as before.
HostState LocalNetworks::desired() const {
  HostState state;
  state.networks = wanted_networks_;
  state.cluster_addresses = policies_.cluster_addresses();
  state.cluster_confirmed = policies_.cluster_confirmed();
  state.endpoints.reserve(wanted_.size());
  for (const auto& [id, wanted] : wanted_) state.endpoints.push_back(wanted);
  gwbridge_.add_wanted(state.endpoints);
  for (const auto& [id, removal] : ports_.sandboxes.removals(Scope::kLocal)) {
    if (!removal.in_kernel) continue;
    const Attachment& attachment = removal.record;
    const JoinAnswer* const answer = plugins_->answer(id);
    state.departed.push_back({id, attachment.endpoint.network_id, attachment.space,
                              answer == nullptr ? std::string() : answer->link});
  }
  return state;
}

void LocalNetworks::note_networks() {
  HostNetworks wanted;
  for (const manager::Network* network : book_->networks()) {
    if (!is_made(*network)) continue;
    wanted.push_back(book_->driver(network->id).network(*network));
    wanted.back().rules.trusts_all = direct_routing_;
  }
  wanted_networks_ = std::make_shared<const HostNetworks>(std::move(wanted));
}

void LocalNetworks::refresh_kernel(std::function<void(const HostPass&)> done) {
  ports_.kernel.set_state(desired(),
                          lifetime_.guard([this, done = std::move(done)](const HostPass& pass) {
                            problems_.clear();
                            for (const Error& problem : pass.problems)
                              problems_.push_back(problem.message);
                            for (const auto& [id, error] : pass.network_errors)
                              problems_.push_back(error.message);
                            for (const auto& [id, error] : pass.endpoint_errors) {
                              if (!pass.gone.contains(id)) problems_.push_back(error.message);
                            }
                            done(pass);
                          }));
}

HostEndpoint LocalNetworks::wanted_of(const SandboxEndpoint& local,
                                      const EndpointTable::List& here) const {
  const bool outranked = gwbridge_.has_leg(space_key(local.record.space));
  const auto leads = [&](std::optional<Family> family) {
    return !outranked && way_out(here, family) == &local;
  };
  const bool gateway = leads(Family::kV4) || leads(Family::kV6);
  const Attachment& record = local.record;
  const manager::Network& network = *book_->network(record.endpoint.network_id);
  manager::Endpoint endpoint = record.endpoint;
  // The gwbridge publishes these ports, through whichever endpoint has the default route.
  if (is_plugin(network.spec.driver)) endpoint.ports.clear();
  if (leads(std::nullopt)) {
    const auto overlays = gwbridge_.ports_of(space_key(record.space));
    endpoint.ports.insert(endpoint.ports.end(), overlays.begin(), overlays.end());
  }
  const Placement placement{record.endpoint.id,
                            record.endpoint.mac,
                            record.endpoint.addresses,
                            record.ifname,
                            gateway,
                            !endpoint.ports.empty()};
  HostEndpoint wanted{book_->driver(network.id).endpoint(network, placement),
                      record.space,
                      ports_.sandboxes.resolvers().port(record.space),
                      forwards_of(endpoint),
                      {}};
  if (direct_routing_ || book_->driver(network.id).is_open(network)) {
    wanted.open = open_ports_of(endpoint);
  }
  // It was read when the attach was asked for.
  auto options = parse_endpoint_options(record.endpoint.spec.driver_options);
  if (options) wanted.desired.sysctls = std::move(options->sysctls);
  for (const Prefix& address : link_local_of(record.endpoint.spec)) {
    wanted.desired.addresses.push_back(address);
  }
  const Siblings siblings = ports_.sandboxes.table().siblings_of(local);
  share_routes(siblings, wanted.desired);
  wanted.sibling_ips = siblings.ips;
  if (!endpoint.spec.policy.empty()) {
    const auto workload = ports_.sandboxes.table().in_namespace(space_key(record.space));
    wanted.policy = host_policy_of(endpoint.spec.policy, name_servers_in(workload), endpoint.ports);
  }
  add_answer(record.endpoint.id, gateway, wanted.desired);
  std::erase_if(wanted.desired.gateways, [&](const Ip& ip) { return !leads(ip.family()); });
  return wanted;
}

void LocalNetworks::update_wanted(const NamespaceRef& space) {
  const EndpointTable::List here = locals_in(space_key(space));
  const EndpointTable::List workload = ports_.sandboxes.table().in_namespace(space_key(space));
  for (const SandboxEndpoint* local : here) {
    const manager::Endpoint& endpoint = local->record.endpoint;
    if (auto policy = policies_.change_for(endpoint.spec.policy, workload)) {
      ports_.sandboxes.set_policy(endpoint.id, std::move(*policy));
    }
    std::shared_ptr<const HostEndpoint>& current = wanted_[endpoint.id];
    if (current == nullptr && endpoint.network_id == default_bridge_ && ++on_default_bridge_ == 1) {
      note_networks();
    }
    // The reconcile loop compares pointers, so an unchanged endpoint keeps its object.
    HostEndpoint wanted = wanted_of(*local, here);
    if (current == nullptr || *current != wanted) {
      current = std::make_shared<const HostEndpoint>(std::move(wanted));
    }
  }
}

Gwbridge::Home LocalNetworks::gwbridge_home() {
  return {
      .book = [this]() -> Book& { return *book_; },
      .way_out = [this](const std::string& space) -> const manager::Endpoint* {
        const SandboxEndpoint* const out = way_out(locals_in(space));
        return out == nullptr ? nullptr : &out->record.endpoint;
      },
      .policies = policies_,
      .egress_changed =
          [this](const NamespaceRef& space) {
            update_wanted(space);
            ports_.sandboxes.review_host_gateway(space);
          },
      .egress_applied = [this](const std::string& space) { tell_ways_out(space); },
      .depart =
          [this](const Attachment& leg) {
            ports_.sandboxes.resume_removal(Scope::kLocal, leg, false);
          },
      .networks_changed =
          [this](std::function<void(Status)> done) {
            note_networks();
            save_networks(std::move(done));
          },
      .refresh_kernel =
          [this](std::function<void(const HostPass&)> done) { refresh_kernel(std::move(done)); },
      .publishes_at = [this](const manager::Network& each) { return publishes_at(each); },
      .provide_addresses =
          std::bind_front(&LocalNetworks::provide_default_gateway, this, NetworkId())};
}

SwarmNetworks::Home LocalNetworks::swarm_home() {
  using Finished = std::function<void(Status)>;
  return {.book = [this]() -> const Book& { return *book_; },
          .create =
              [this](const manager::Network& network, const Finished& done) {
                create_as(network.id, network.spec,
                          [done](const auto& made) { done(status_of(made)); });
              },
          .remove =
              [this](const NetworkId& id, const Finished& done) {
                remove(id.str(), [done](const auto& removed) { done(status_of(removed)); });
              }};
}

std::vector<std::string> LocalNetworks::problems() const {
  std::vector<std::string> out = problems_;
  if (!bridge_problem_.empty()) out.push_back(bridge_problem_);
  if (!gwbridge_.problem().empty()) out.push_back(gwbridge_.problem());
  return out;
}

void LocalNetworks::add_dns_records(const Attachment& record) {
  const manager::Endpoint& endpoint = record.endpoint;
  if (endpoint.addresses.empty()) return;
  dns::NameEntry entry;
  entry.by_link_only = endpoint.network_id == default_bridge_;
  entry.network = endpoint.network_id;
  entry.network_name = book_->network(endpoint.network_id)->spec.name;
  entry.key = endpoint.id.str();
  entry.name = endpoint.spec.name;
  entry.aliases = further_names(endpoint.spec);
  entry.project = record.project;
  entry.short_id = entry.key.substr(0, kShortId);
  for (const Prefix& address : endpoint.addresses) entry.ips.push_back(address.ip);
  ports_.sandboxes.names().upsert(std::move(entry));
}

void LocalNetworks::save_networks(std::function<void(Status)> done) {
  LocalRecords records;
  records.pool_v6 = pool_v6_;
  for (const manager::Network* network : book_->networks()) records.networks.push_back(*network);
  ports_.disk.save_networks(std::move(records), std::move(done));
  if (on_ranges_) on_ranges_();
}

std::vector<manager::Endpoint> LocalNetworks::endpoints(const NetworkId& network) const {
  std::vector<manager::Endpoint> out;
  for (const auto& [id, local] : locals()) {
    const manager::Endpoint& endpoint = local.record.endpoint;
    if (local.record.phase != Attachment::Phase::kAttached) continue;
    if (network.empty() || endpoint.network_id == network) out.push_back(endpoint);
  }
  return out;
}

}  // namespace shoal::worker
