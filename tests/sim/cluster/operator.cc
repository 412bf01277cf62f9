#include "tests/sim/cluster/operator.h"

#include <algorithm>
#include <utility>

#include "manager/control/services.h"
#include "model/wire/common_wire.h"
#include "model/wire/service_wire.h"
#include "proto/containers.pb.h"
#include "tests/sim/cluster/api_call.h"
#include "tests/sim/cluster/manager_calls.h"

namespace shoal::cluster_sim {
namespace {

namespace commands = manager::control;
using commands::Draw;
using commands::Request;
using manager::Assembly;
using manager::StatusDone;
using manager::Store;

constexpr Duration kRetryInterval = 200ms;
constexpr size_t kMaxHostsOfDefaultSubnet = 60;

// Returns an attempt at a call of control.Cluster.
template <typename In, typename Out>
auto api_call(const rpc::Method<In, Out>& method, const In& message) {
  return [method, message](Assembly& leader, const Request& request, const StatusDone& done) {
    call_api(leader, method, message, request,
             [done](const Status& status, const Out& /*response*/) { done(status); });
  };
}

// Returns an attempt at a change that control.Cluster does not offer.
auto plain_command(const std::function<Result<manager::Command>(const Store&, Draw)>& build) {
  return [build](Assembly& leader, const Request& /*request*/, const StatusDone& done) {
    manager::change(
        leader, [&leader, build] { return build(leader.store(), {leader.wall(), leader.rng()}); },
        [done](const Result<manager::Answer>& answer) {
          done(answer ? ok_status() : Status(answer.error()));
        });
  };
}

auto node_update(const NodeId& node, const std::string& field, const manager::NodeSpec& spec) {
  control::UpdateNodeRequest message;
  message.set_node(node.str());
  message.add_fields(field);
  *message.mutable_spec() = manager::wire::to_wire(spec);
  return api_call(rpc::kUpdateNode, message);
}

}  // namespace

void add_mount(manager::ServiceSpec& spec, const std::string& type, const std::string& source) {
  containers::ContainerSpec container;
  SHOAL_CHECK(container.ParseFromString(spec.task.container), "a malformed container");
  containers::Mount& mount = *container.add_mounts();
  mount.set_type(type);
  mount.set_source(source);
  mount.set_target("/data" + std::to_string(container.mounts_size()));
  spec.task.container = container.SerializeAsString();
}

Operator::Done Operator::begin(const std::string& what) {
  World& world = cluster_.world();
  world.trace("operator", what);
  records_.push_back({what, world.now(), std::nullopt, std::make_shared<std::optional<Status>>()});
  Done done = [&world, &record = records_.back(), alive = lifetime_.watch()](const Status& status) {
    if (alive.ended() || record.ended) return;
    record.ended = world.now();
    *record.outcome = status;
    if (!status) world.trace("operator", record.what + " failed: " + status.error().message);
  };
  world.after(kDeadline, [done, what] { done(deadline_exceeded("no answer to: " + what)); });
  return done;
}

Operator::Outcome Operator::ask_leader(const std::string& what, const Attempt& attempt) {
  const Done done = begin(what);
  Outcome outcome = records_.back().outcome;
  try_leader(outcome, {random_id<NetworkId>(cluster_.world().rng()).str()}, attempt, done);
  return outcome;
}

void Operator::try_leader(const Outcome& outcome, const Request& request, const Attempt& attempt,
                          const Done& done) {
  if (*outcome) return;
  ManagerDaemon* const leader = cluster_.leader();
  Request repeated = request;
  if (leader != nullptr && repeated.since == 0) repeated.since = leader->store().applied_index();
  const Done tried = [=, this, &world = cluster_.world()](const Status& status) {
    if (status || !is_transient(status.error())) return done(status);
    world.after(kRetryInterval, [=, this] { try_leader(outcome, repeated, attempt, done); });
  };
  if (leader == nullptr) return tried(unavailable("there is no leader"));
  leader->process().post([=] {
    if (!leader->is_open()) return tried(unavailable("the manager has stopped"));
    if (*outcome) return;  // The leader was paused until after the deadline.
    Process::charge(Work::kMessage, 2);
    attempt(leader->assembly(), request, tried);
  });
}

Operator::Outcome Operator::ask_daemon(HostIndex host, const std::string& what,
                                       const std::function<void(Daemon&, const Done&)>& ask) {
  const Done done = begin(what + " on " + host_name(host));
  if (Daemon* const daemon = cluster_.daemon(host)) {
    cluster_.network().host(host).process->post([=] { ask(*daemon, done); });
  } else {
    done(unavailable("no daemon runs"));
  }
  return records_.back().outcome;
}

Operator::Outcome Operator::ask_worker(HostIndex host, const std::string& what,
                                       const std::function<void(WorkerDaemon&, const Done&)>& ask) {
  return ask_daemon(host, what, [ask](Daemon& daemon, const Done& done) {
    if (daemon.worker() == nullptr) return done(unavailable("no worker runs"));
    ask(*daemon.worker(), done);
  });
}

Status Operator::wait(const Outcome& outcome) {
  cluster_.world().run_until(kDeadline * 2, [&outcome] { return outcome->has_value(); });
  return outcome->value_or(internal_error("a request outlived its deadline"));
}

void Operator::must(const Outcome& outcome) {
  const Status status = wait(outcome);
  if (!status) throw SetUpFailed("a request failed: " + status.error().message);
}

void Operator::form_cluster() {
  const ClusterShape& shape = cluster_.shape();
  init();
  const size_t nodes = shape.hosts - shape.spare_hosts;
  for (HostIndex host = 1; host < nodes;) {
    const size_t batch = host < shape.managers ? 1 : shape.join_batch;
    const auto end = static_cast<HostIndex>(std::min(host + batch, nodes));
    join_all(std::exchange(host, end), end);
  }
  require(cluster_.world().run_until(30s, [this] { return cluster_.all_ready(); }),
          "the nodes do not become ready");
  const bool large = cluster_.size() > kMaxHostsOfDefaultSubnet;
  const auto subnet = large ? std::optional(*Prefix::parse("10.200.0.0/16")) : std::nullopt;
  must(create_network("net", subnet, shape.encrypted));
  network_ = (*cluster_.leader()->store().find_network("net"))->id;
  must(ask_leader("create the ingress network", plain_command(commands::create_ingress)));
}

void Operator::init() {
  const ClusterShape& shape = cluster_.shape();
  World& world = cluster_.world();
  manager::Cluster cluster{.root_certificate = "unused", .root_key = "unused"};
  cluster.data_path_port = shape.ports.data;
  cluster.encrypt_by_default = shape.encrypted_ingress;
  cluster.unlock_key = cluster_.unlock_key();
  if (shape.snapshot_interval != 0) {
    cluster.settings.snapshot_interval = shape.snapshot_interval;
    cluster.settings.kept_log_entries = shape.snapshot_interval / 2;
  }
  const auto attempt = [&] {
    cluster.id = random_id<ClusterId>(world.rng());
    return ask_daemon(0, "init",
                      [cluster](Daemon& daemon, const Done& done) { daemon.init(cluster, done); });
  };
  for (HostIndex host = 0; host < cluster_.size(); ++host) cluster_.start_daemon(host);
  world.run_for(100ms);
  Machine& first = cluster_.machine(0);
  first.fuse = {shape.init_fails_at, [this] { cluster_.power_off(0); }};
  const Outcome outcome = attempt();
  world.run_until(kDeadline, [&] { return outcome->has_value() || first.boots > 0; });
  first.fuse = {};
  if (first.boots == 0) return must(outcome);
  cluster_.start_daemon(0);
  world.run_for(1s);
  if (!cluster_.has_joined(0)) must(attempt());
  require(world.run_until(kDeadline, [this] { return cluster_.all_ready(); }),
          "the first manager does not return");
}

// The next worker need not wait for the leader's check for NAT.
void Operator::join_all(HostIndex first, HostIndex end) {
  const bool manages = first < cluster_.shape().managers;
  std::vector<Outcome> outcomes;
  for (HostIndex host = first; host < end; ++host) {
    outcomes.push_back(join(host, manages ? manager::Role::kManager : manager::Role::kWorker));
  }
  if (manages) must(outcomes.front());
  for (HostIndex host = first; host < end; ++host) {
    require(cluster_.world().run_until(kDeadline, [&] { return cluster_.has_joined(host); }),
            "a host does not join");
  }
}

std::vector<HostPort> Operator::managers() const {
  if (const ManagerDaemon* const leader = cluster_.leader()) return {leader->address()};
  std::vector<HostPort> all;
  for (HostIndex host = 0; host < cluster_.size(); ++host) {
    const ManagerDaemon* const each = cluster_.manager(host);
    if (each != nullptr && each->generation() == cluster_.generation()) {
      all.push_back(each->address());
    }
  }
  return all;
}

Operator::Outcome Operator::join(HostIndex host, manager::Role role) {
  return ask_daemon(host, "join", [remotes = managers(), role](Daemon& daemon, const Done& done) {
    daemon.join(remotes, role, done);
  });
}

Operator::Outcome Operator::back_up(std::function<void(node::membership::Snapshot)> keep) {
  const auto attempt = [this, keep = std::move(keep)](Assembly& leader, const Request&,
                                                      const Done& done) {
    leader.read([own = cluster_.network().host(Process::running()->host()).manager, keep,
                 done](const Status& current) {
      if (current) keep(own->backup());
      done(current);
    });
  };
  return ask_leader("back up", attempt);
}

Operator::Outcome Operator::yield(HostIndex host) {
  return ask_daemon(host, "yield", [](Daemon& daemon, const Done& done) {
    if (daemon.manager() == nullptr) return done(conflict("this node is not a manager"));
    done(daemon.manager()->succession().yield());
  });
}

manager::ServiceSpec Operator::web_service(const std::string& name, uint16_t port,
                                           uint32_t replicas) const {
  manager::ServiceSpec spec;
  spec.name = name;
  spec.replicas = replicas;
  spec.task.image = "web:1";
  spec.task.networks = {{network_}};
  spec.ports = {{.target = 80, .published = port}};
  return spec;
}

Operator::Outcome Operator::create(const manager::ServiceSpec& spec) {
  control::CreateServiceRequest message;
  *message.mutable_spec() = manager::wire::to_wire(spec);
  return ask_leader("create " + spec.name, api_call(rpc::kCreateService, message));
}

Operator::Outcome Operator::change(const std::string& service, const std::string& what,
                                   const Complete& complete) {
  const auto attempt = [service, complete](Assembly& leader, const Request& request,
                                           const Done& done) {
    leader.read([=, &leader](const Status& current) {
      if (!current) return done(current);
      const auto stored = leader.store().find_service(service);
      if (!stored) return done(stored.error());
      control::UpdateServiceRequest message;
      message.set_service(service);
      complete((*stored)->spec, message);
      api_call(rpc::kUpdateService, message)(leader, request, done);
    });
  };
  return ask_leader(what + " " + service, attempt);
}

Operator::Outcome Operator::update(const std::string& service, const std::string& what,
                                   const Edit& edit) {
  return change(service, what,
                [edit](manager::ServiceSpec spec, control::UpdateServiceRequest& message) {
                  edit(spec);
                  *message.mutable_spec() = manager::wire::to_wire(spec);
                });
}

Operator::Outcome Operator::stop(const std::string& service) {
  return change(service, "stop",
                [](const manager::ServiceSpec& spec, control::UpdateServiceRequest& message) {
                  *message.mutable_spec() = manager::wire::to_wire(spec);
                  message.set_stopped(true);
                });
}

Operator::Outcome Operator::use_copy(const std::string& service, HostIndex host) {
  const auto complete = [node = cluster_.machine(host).node.id](
                            manager::ServiceSpec spec, control::UpdateServiceRequest& message) {
    ++spec.task.force;
    copies::CopyChoice& choice = *message.mutable_use_copy();
    choice.set_node(node.str());
    *choice.mutable_spec() = manager::wire::to_wire(spec);
  };
  return change(service, "use the copy on " + host_name(host) + " for", complete);
}

Operator::Outcome Operator::scale(const std::string& service, uint32_t replicas) {
  return update(service, "scale to " + std::to_string(replicas) + ":",
                [replicas](manager::ServiceSpec& spec) { spec.replicas = replicas; });
}

Operator::Outcome Operator::roll_back(const std::string& service) {
  control::UpdateServiceRequest message;
  message.set_service(service);
  message.set_rollback(true);
  return ask_leader("roll back " + service, api_call(rpc::kUpdateService, message));
}

Operator::Outcome Operator::remove(const std::string& service) {
  control::RemoveServiceRequest message;
  message.set_service(service);
  return ask_leader("remove " + service, api_call(rpc::kRemoveService, message));
}

Operator::Outcome Operator::set_availability(HostIndex host, manager::Availability availability) {
  constexpr std::array kVerbs = {"activate ", "pause ", "drain "};
  return ask_leader(
      kVerbs.at(static_cast<size_t>(availability)) + host_name(host),
      node_update(cluster_.machine(host).node.id, "availability", {.availability = availability}));
}

Operator::Outcome Operator::set_role(HostIndex host, manager::Role role) {
  return ask_leader((role == manager::Role::kManager ? "promote " : "demote ") + host_name(host),
                    node_update(cluster_.machine(host).node.id, "role", {.role = role}));
}

Operator::Outcome Operator::remove_node(HostIndex host, bool force) {
  return remove_node(cluster_.machine(host).node.id, force);
}

Operator::Outcome Operator::remove_node(const NodeId& node, bool force) {
  control::RemoveNodeRequest message;
  message.set_node(node.str());
  message.set_force(force);
  return ask_leader("remove the node " + node.str(), api_call(rpc::kRemoveNode, message));
}

Operator::Outcome Operator::create_network(const std::string& name, std::optional<Prefix> subnet,
                                           bool encrypted) {
  manager::NetworkSpec spec{.name = name, .attachable = true};
  if (subnet) spec.subnets = {{.subnet = subnet}};
  if (encrypted != cluster_.shape().encrypted_ingress) {
    spec.options[manager::kEncryptedOption] = encrypted ? "" : "false";
  }
  control::CreateNetworkRequest message;
  *message.mutable_spec() = manager::wire::to_wire(spec);
  return ask_leader("create the network " + name, api_call(rpc::kCreateNetwork, message));
}

Operator::Outcome Operator::remove_network(const std::string& name) {
  control::RemoveNetworkRequest message;
  message.set_network(name);
  return ask_leader("remove the network " + name, api_call(rpc::kRemoveNetwork, message));
}

Operator::Outcome Operator::disconnect_by_force(const std::string& network,
                                                const std::string& endpoint) {
  control::ReleaseEndpointRequest message;
  message.set_network(network);
  message.set_endpoint(endpoint);
  return ask_leader("disconnect " + endpoint + " from " + network + " by force",
                    api_call(rpc::kReleaseEndpoint, message));
}

Operator::Outcome Operator::attach(HostIndex host, const std::string& network) {
  // The name must not be a prefix of another endpoint's ID, which a detach would also accept.
  const std::string name = "guest-" + std::to_string(++namespaces_);
  const auto ask = [=, this](WorkerDaemon& daemon, const Done& done) {
    standalone_[host].push_back({network, name});
    daemon.attach(network, name, [done](const Result<worker::Attached>& attached) {
      done(attached ? ok_status() : Status(attached.error()));
    });
  };
  return ask_worker(host, "attach " + name + " to " + network, ask);
}

Operator::Outcome Operator::detach(HostIndex host, bool force) {
  const auto ask = [this, host, force](WorkerDaemon& daemon, const Done& done) {
    std::deque<Standalone>& all = standalone_[host];
    if (all.empty()) return done(not_found("no namespace is attached"));
    const Standalone oldest = all.front();
    const auto detached = [&all, oldest, done, alive = lifetime_.watch()](const Status& status) {
      if (!alive.ended() && (status || status.error().code == ErrorClass::kNotFound)) {
        std::erase_if(all, [&oldest](const Standalone& each) { return each.name == oldest.name; });
      }
      done(status);
    };
    daemon.detach(oldest.network, oldest.name, force, detached);
  };
  return ask_worker(host, "detach the oldest namespace", ask);
}

}  // namespace shoal::cluster_sim
