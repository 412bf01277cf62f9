#include "tests/sim/cluster/manager_calls.h"

#include <memory>
#include <optional>
#include <utility>

#include "tests/sim/cluster/fakes/connection.h"
#include "tests/sim/cluster/manager_daemon.h"

namespace shoal::cluster_sim {
namespace {

using Side = Connection::Side;

constexpr Duration kTryTimeout = 5s;
constexpr Duration kRetryPause = 500ms;

Serve on_leader(Network& network, const Serve& serve) {
  return [&network, serve](ManagerDaemon& first, const manager::Caller& caller,
                           const CallDone& done) {
    if (first.is_leader()) return serve(first, caller, done);
    const std::optional<HostPort> leader = first.assembly().leader_address();
    if (!leader) return done(unavailable("there is no leader"));
    const Serve forwarded = [serve, caller](ManagerDaemon& second, const manager::Caller& follower,
                                            const CallDone& reply) {
      if (!second.is_leader() || !manager::admit_forwarder(second.store(), follower)) {
        return reply(unavailable("the leader has changed"));
      }
      serve(second, caller, reply);
    };
    call_manager(network, first.process(), *leader, kTryTimeout, forwarded, done);
  };
}

}  // namespace

void call_manager(Network& network, Process& client, const HostPort& address, Duration timeout,
                  const Serve& serve, const CallDone& done) {
  const auto connection = Connection::dial(network, client, address, kClusterPort);
  const CallDone end = [connection, process = client.shared_from_this(),
                        pending = std::make_shared<CallDone>(done)](CallAnswer answer) {
    if (!*pending) return;
    connection->abort(Side::kClient);
    process->post(std::bind_front(std::exchange(*pending, nullptr), std::move(answer)));
  };
  const CallDone reply = [connection, end](CallAnswer answer) {
    connection->send(Side::kServer, 0, std::bind_front(end, std::move(answer)));
  };
  connection->on_closed(Side::kClient, [end] { end(unavailable("connection refused")); });
  network.world().after(timeout, [end] { end(deadline_exceeded("the manager does not answer")); });
  connection->send(Side::kClient, 0,
                   [serve, reply, &server = network.host(network.owner_of(address.ip)),
                    caller = network.host(client.host()).certificate] {
                     server.process->post([serve, reply, &server, caller] {
                       if (server.manager == nullptr) return reply(unavailable("it is stopping"));
                       serve(*server.manager, caller, reply);
                     });
                   });
}

CallAnswer call_once(DaemonContext& context, const HostPort& address, const Serve& serve) {
  return context.lifecycle.await<CallAnswer>("a call", 2 * kTryTimeout, [&](const CallDone& done) {
    call_manager(context.network, context.process, address, kTryTimeout, serve, done);
  });
}

CallAnswer call_leader(DaemonContext& context, const LeaderCall& call, const Serve& serve) {
  if (call.managers.empty()) return unavailable("no manager address is known");
  context.next_part();
  const World& world = context.process.world();
  const Instant deadline = world.now() + call.timeout;
  for (size_t tries = 1;; ++tries) {
    const HostPort& address = call.managers[(tries - 1) % call.managers.size()];
    CallAnswer answer = call_once(context, address, on_leader(context.network, serve));
    if (answer || (!call.repeats_refusals && !is_transient(answer.error()))) return answer;
    const bool late = tries >= call.managers.size() && world.now() >= deadline;
    if (late || call.stop.stop_requested()) return answer;
    if (tries % call.managers.size() == 0) context.lifecycle.sleep(kRetryPause);
  }
}

}  // namespace shoal::cluster_sim
