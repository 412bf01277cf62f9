#include "tests/sim/cluster/operator.h"

#include <algorithm>
#include <utility>

#include "manager/control/services.h"

namespace shoal::cluster_sim {
namespace {

namespace commands = manager::control;
using commands::Draw;
using commands::Request;
using manager::Store;

constexpr Duration kRetryInterval = 200ms;
constexpr size_t kMaxHostsOfDefaultSubnet = 60;

bool is_transient(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded;
}

}  // namespace

Operator::Outcome Operator::submit(const std::string& what, const Build& build) {
  World& world = cluster_.world();
  world.trace("operator", what);
  auto outcome = std::make_shared<std::optional<Status>>();
  world.after(kDeadline, [outcome, what] {
    if (!*outcome) *outcome = deadline_exceeded("no answer to: " + what);
  });
  attempt(outcome, {random_id<NetworkId>(world.rng()).str()}, build);
  return outcome;
}

void Operator::attempt(const Outcome& outcome, const Request& request, const Build& build) {
  if (*outcome) return;
  const auto again = [this, outcome, build](const Request& repeated) {
    cluster_.world().after(kRetryInterval, [=, this] { attempt(outcome, repeated, build); });
  };
  ManagerDaemon* const leader = cluster_.leader();
  if (leader == nullptr) return again(request);
  Request repeated = request;
  if (repeated.since == 0) repeated.since = leader->store().applied_index();
  leader->process().post([=] {
    Process::charge(Work::kMessage, 2);
    manager::change(
        *leader,
        [=] {
          return build(leader->store(), request, {leader->wall(), leader->rng()});
        },
        [=](const Result<manager::Answer>& answer) {
          if (!answer && is_transient(answer.error())) return again(repeated);
          if (!*outcome) *outcome = answer ? ok_status() : Status(answer.error());
        });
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
  Machine& first = cluster_.machine(0);
  first.manager_files.raft_id = cluster_.world().rng().next() | 1;
  cluster_.start_daemon(0);
  must(submit("init", [&first](const Store& store, const Request&, Draw draw) {
    manager::Node node = first.node;
    node.raft_id = first.manager_files.raft_id;
    return commands::init_cluster(
        store, {.id = first.cluster, .root_certificate = "unused", .root_key = "unused"}, node,
        draw);
  }));
  for (HostIndex host = 1; host < cluster_.size();) {
    const size_t batch = cluster_.machine(host).is_manager() ? 1 : cluster_.shape().join_batch;
    const auto end = static_cast<HostIndex>(std::min<size_t>(host + batch, cluster_.size()));
    join(std::exchange(host, end), end);
  }
  require(cluster_.world().run_until(30s, [this] { return cluster_.all_ready(); }),
          "the nodes do not become ready");
  const bool large = cluster_.size() > kMaxHostsOfDefaultSubnet;
  must(
      create_network("net", large ? std::optional(*Prefix::parse("10.200.0.0/16")) : std::nullopt));
  network_ = (*cluster_.leader()->store().find_network("net"))->id;
  must(submit("create the ingress network", [](const Store& store, const Request&, Draw draw) {
    return commands::create_ingress(store, draw);
  }));
}

void Operator::join(HostIndex first, HostIndex end) {
  std::vector<Outcome> outcomes;
  for (HostIndex host = first; host < end; ++host) {
    outcomes.push_back(
        submit("join " + host_name(host),
               [&machine = cluster_.machine(host)](const Store& store, const Request&, Draw draw) {
                 return commands::create_node(store, machine.node, draw);
               }));
  }
  for (HostIndex host = first; host < end; ++host) {
    must(outcomes.at(host - first));
    if (cluster_.machine(host).is_manager()) join_manager(host);
    cluster_.start_daemon(host);
  }
}

void Operator::join_manager(HostIndex host) {
  Machine& machine = cluster_.machine(host);
  ManagerFiles& files = machine.manager_files;
  ManagerDaemon* const leader = cluster_.leader();
  require(leader != nullptr, "there is no leader to join");
  leader->process().post([leader, &machine, &files] {
    leader->members().join(machine.node.id, {address_of(machine.index), kClusterPort},
                           [&files](const Result<manager::RaftMembers::Joined>& joined) {
                             if (!joined) return;
                             files.raft_id = joined->raft_id;
                             files.first_peers = joined->members;
                           });
  });
  require(cluster_.world().run_until(kDeadline, [&files] { return files.raft_id != 0; }),
          "a manager is not admitted");
  cluster_.start_daemon(host);
  const auto votes = [leader] {
    leader->process().post([leader] { leader->members().tick(); });
    return std::ranges::none_of(leader->raft_status().members,
                                [](const auto& each) { return each.member.learner; });
  };
  require(cluster_.world().run_until(kDeadline, votes), "a manager does not become a voter");
  cluster_.world().run_for(200ms);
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
  return submit("create " + spec.name,
                [spec](const Store& store, const Request& request, Draw draw) {
                  return commands::create_service_once(store, request, spec, draw);
                });
}

Operator::Outcome Operator::update(const std::string& service, const std::string& what,
                                   const Edit& edit) {
  return submit(what + " " + service,
                [service, edit](const Store& store, const Request& request,
                                Draw draw) -> Result<manager::Command> {
                  manager::ServiceSpec spec = SHOAL_TRY(store.find_service(service))->spec;
                  edit(spec);
                  return commands::update_service_once(store, request, {service, 0, spec}, draw);
                });
}

Operator::Outcome Operator::scale(const std::string& service, uint32_t replicas) {
  return update(service, "scale to " + std::to_string(replicas) + ":",
                [replicas](manager::ServiceSpec& spec) { spec.replicas = replicas; });
}

Operator::Outcome Operator::remove(const std::string& service) {
  return submit("remove " + service,
                [service](const Store& store, const Request& request, Draw draw) {
                  return commands::remove_service_once(store, request, service, draw);
                });
}

Operator::Outcome Operator::set_availability(HostIndex host, manager::Availability availability) {
  constexpr std::array kVerbs = {"activate ", "pause ", "drain "};
  return submit(kVerbs.at(static_cast<size_t>(availability)) + host_name(host),
                [host, availability](const Store& store, const Request&, Draw draw) {
                  return commands::update_node(store, host_name(host), {},
                                               {.availability = availability}, draw);
                });
}

Operator::Outcome Operator::create_network(const std::string& name, std::optional<Prefix> subnet) {
  manager::NetworkSpec spec{.name = name};
  if (subnet) spec.subnets = {{.subnet = subnet}};
  return submit("create the network " + name,
                [spec](const Store& store, const Request& request, Draw draw) {
                  return commands::create_network_once(store, request, spec, draw);
                });
}

}  // namespace shoal::cluster_sim
