// join: a node of an existing cluster; see node.h.
#include <algorithm>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "diagnose/observe/host.h"
#include "diagnose/observe/live_swarm.h"
#include "manager/security/token.h"
#include "model/wire/common_wire.h"
#include "node/identity/certificates.h"
#include "node/node.h"

namespace shoal::node {
namespace {

constexpr uint16_t kClusterPort = 2377;
// The leader decides within about 2 seconds whether a node is behind NAT, or within 15 if it hears
// no gossip from the node. A worker can also learn of it later.
constexpr std::chrono::seconds kWorkerNatWait{5};
constexpr std::chrono::seconds kManagerNatWait{17};

}  // namespace

Result<control::JoinResponse> Node::do_join(const control::JoinRequest& request) {
  SHOAL_TRY(require_inactive());
  SHOAL_TRY(manager::parse_token(request.token()));
  std::vector<HostPort> remotes;
  for (const std::string& text : request.remotes()) {
    for (const HostPort& remote : SHOAL_TRY(diagnose::resolve_remote(text, kClusterPort))) {
      remotes.push_back(remote);
    }
  }
  if (remotes.empty()) return invalid_argument("missing manager address: expected HOST:PORT");
  const manager::Availability availability =
      SHOAL_TRY(manager::wire::from_wire(request.availability()));
  Identity identity = SHOAL_TRY(plan_join(request, remotes));
  const std::stop_token stop = join_work_.token();
  const auto failed = [&](const Error& error) {
    join_interrupted_ = stop.stop_requested() && !stopping_.stop_requested();
    return join_interrupted_ ? conflict("the join was canceled by a forced leave") : error;
  };
  // Before 0.3.0, a host with Swarm could join only with --gossip-port. That keeps working.
  const bool avoid_swarm_vnis = request.gossip_port() == 0 && diagnose::is_swarm_running();
  const Result<Issued> requested = request_certificate(
      request.token(), remotes, description_, availability, avoid_swarm_vnis, clock_, stop);
  if (!requested) return failed(requested.error());
  const Issued& issued = *requested;
  identity.node = issued.node;
  identity.cluster = issued.cluster;
  identity.role = issued.role;
  identity.certificate = issued.certificate;
  identity.private_key = issued.private_key;
  identity.root_certificate = issued.root_certificate;
  identity.managers = issued.managers;
  identity.data_path_port = issued.data_path_port;

  bool committed = false;
  bool registered = false;
  std::optional<Ip> nat_address;
  const auto make = [&]() -> Status {
    SHOAL_TRY(write_file_atomic(paths_.unfinished(), ""));
    SHOAL_TRY(write_identity_files(paths_.state_dir, identity));
    if (identity.role == manager::Role::kManager) SHOAL_TRY(open_manager(identity));
    // Before the managers hear of this node: if it is killed from now on, it goes on at its next
    // start, and the managers are left with no node that nobody is.
    SHOAL_TRY(save_identity(paths_.state_dir, identity));
    SHOAL_TRY(remove_file(paths_.unfinished()));
    committed = true;
    SHOAL_TRY(start_worker(identity));
    registered = worker_part_->wait_registered(kRegisterTimeout, stop);
    if (!registered) {
      const Error why = strand_.call([this] { return worker_part_->session_error(); });
      return deadline_exceeded(
          "received a certificate, but timed out registering with the managers: " + why.message);
    }
    const bool is_manager = identity.role == manager::Role::kManager;
    nat_address =
        worker_part_->wait_nat_address(is_manager ? kManagerNatWait : kWorkerNatWait, stop);
    if (!is_manager) return ok_status();
    if (nat_address) {
      return conflict("this host is behind NAT at " + nat_address->str() +
                      ", and the managers cannot reach it at " + identity.advertise.ip.str() +
                      ", so it cannot be a manager: join with the worker token, or forward the "
                      "cluster's ports to it and join with its public --advertise-addr");
    }
    return manager_part_->join(identity.managers, kRaftJoinTimeout, stop);
  };
  if (const Status made = make(); !made) {
    if (committed && stopping_.stop_requested()) {
      return unavailable(
          "shoald is stopping: the node will finish joining the cluster when shoald starts again");
    }
    if (registered &&
        (!stop.stop_requested() || manager::Manager::has_state(paths_.manager_dir()))) {
      const Status left = manager_part_->leave(kRaftLeaveTimeout, stopping_.get_token());
      if (!left)
        log::warn("node",
                  "cannot leave the raft cluster after a failed join; the managers may still count "
                  "this node toward the quorum error={}",
                  left.error().message);
    }
    forget_everything();
    return failed(made.error());
  }
  set_identity(identity);
  schedule_renewal();
  strand_.call([this] { check_role(); });
  log::info("node", "joined a cluster cluster={} node={}", identity.cluster.str(),
            identity.node.str());
  control::JoinResponse response;
  response.set_node_id(identity.node.str());
  response.set_role(manager::wire::to_wire(identity.role));
  if (nat_address) response.set_nat_address(nat_address->str());
  response.set_port_notice(diagnose::port_notice({identity.advertise.port, identity.gossip_port}));
  return response;
}

}  // namespace shoal::node
