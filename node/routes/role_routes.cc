#include "node/routes/role_routes.h"

#include <algorithm>

#include "base/types/format.h"
#include "node/context.h"
#include "proto/agent_host.pb.h"
#include "proto/control.pb.h"

namespace shoal::node {
namespace {

constexpr Duration kRolePoll = std::chrono::milliseconds(100);
constexpr Duration kRoleCallTime = std::chrono::seconds(2);
constexpr Duration kMaxRoleWait = std::chrono::minutes(1);
// A node that runs finds a new leader within this time.
constexpr Duration kRoleSilence = std::chrono::seconds(10);
// The wait ends so long before the caller's timeout, which could not name the cause.
constexpr Duration kRoleReplyTime = std::chrono::seconds(1);

std::string role_obstacle(const Context& c) {
  if (!c.member.active() || !c.worker) return "it is not part of a cluster";
  if (c.member.locked()) return "it is locked";
  const membership::RoleTracker& roles = c.member.roles();
  if (!roles.error().empty()) return roles.error();
  const Identity& self = c.member.self();
  const auto& cluster = c.worker->worker().cluster();
  if (roles.changing() || roles.incomplete() || !cluster || cluster->node.spec.role != self.role) {
    return "the change is still under way";
  }
  if (!c.worker->session().reachable()) return "it is not connected to the leader";
  if (!self.is_manager()) return "";
  if (!c.manager) return "its manager does not run";
  const manager::ManagerStatus status = c.manager->manager().status();
  const bool votes = status.is_voter && status.raft_id == cluster->node.raft_id;
  return votes && status.leader_raft_id != 0 ? "" : "it is catching up with the leader";
}

// `node` is the stored node after the change. Returns a notice for the user, which may be empty.
Result<std::string> await_role(const common::Node& node, Duration limit, api::Caller& caller) {
  const bool to_manager = node.spec().role() == common::ROLE_MANAGER;
  const std::string& host = node.description().hostname();
  const std::string role = to_manager ? "manager" : "worker";
  const auto began = std::chrono::steady_clock::now();
  caller.set_self(SHOAL_TRY(caller.call(rpc::kStatus, {}, kRoleCallTime)).node().id());
  control::InspectNodeRequest inspect;
  inspect.set_node(node.id());
  bool has_answered = false;
  while (true) {
    const auto own = caller.call_on(node.id(), rpc::kGetRole, {}, kRoleCallTime);
    if (own && own->manager() == to_manager && own->obstacle().empty()) return std::string();
    if (!own && own.error().code == ErrorClass::kUnimplemented) {
      return format("node {} is too old to confirm its role: check `shoal status` there", host);
    }
    has_answered = has_answered || own.ok();
    const Duration waited = std::chrono::steady_clock::now() - began;
    if (const auto stored = caller.call(rpc::kInspectNode, inspect, kRoleCallTime)) {
      if (stored->node().spec().role() != node.spec().role()) {
        return conflict(format("another request has changed the role of node {} again", host));
      }
      const bool absent = stored->node().status().state() == common::NODE_STATE_DOWN ||
                          (!has_answered && waited >= std::min(kRoleSilence, limit));
      if (!own && absent) {
        return format("node {} is not connected, and becomes a {} when it returns", host, role);
      }
    }
    if (waited < limit && caller.sleep(kRolePoll)) continue;
    const std::string cause = own ? own->obstacle() : own.error().message;
    return deadline_exceeded(
        format("node {} is not a {} yet ({}): it keeps trying, so check `shoal status` there", host,
               role, cause.empty() ? std::string("it has not heard of the change") : cause));
  }
}

}  // namespace

void add_role_routes(api::BlockingRoutes& routes, Context& context) {
  const auto get_role = [&context](const agent::GetRoleRequest& /*request*/,
                                   const api::Reply<agent::GetRoleResponse>& reply) {
    context.strand.post([&context, reply] {
      if (const Status running = context.parts.require_running(); !running) {
        return reply(running.error());
      }
      const std::optional<Identity>& self = context.member.identity();
      agent::GetRoleResponse out;
      out.set_manager(self && self->is_manager());
      out.set_obstacle(role_obstacle(context));
      reply(std::move(out));
    });
  };
  routes.routes().add(rpc::kGetRole, get_role);

  using Response = control::UpdateNodeResponse;
  const auto update = [&routes, &context](const control::UpdateNodeRequest& request,
                                          const api::Reply<Response>& reply) {
    const bool sets_role = std::ranges::contains(request.fields(), std::string("role"));
    const auto stored = [&routes, sets_role, reply](Result<Response> updated,
                                                    const std::string& notice) {
      if (!updated || !sets_role) return reply(std::move(updated), notice);
      const Status posted = routes.post([reply, response = *updated](api::Caller& caller) {
        const Duration left = reply.deadline() - rpc::Deadline::clock::now();
        const Result<std::string> outcome =
            await_role(response.node(), std::min(kMaxRoleWait, left - kRoleReplyTime), caller);
        if (!outcome) return reply(outcome.error());
        reply(response, *outcome);
      });
      if (posted) return;
      reply(deadline_exceeded("the role is stored, but shoald cannot wait for the node: " +
                              posted.error().message));
    };
    context.router.call(rpc::kUpdateNode, request, reply.deadline(), stored);
  };
  routes.routes().add(rpc::kUpdateNode, update);
}

}  // namespace shoal::node
