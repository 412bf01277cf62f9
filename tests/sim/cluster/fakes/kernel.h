// The tables that a daemon has put into its host's kernel. They outlive the daemon, and the
// simulated clients' requests follow them.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "tests/sim/cluster/engine/process.h"
#include "worker/overlay/ports.h"
#include "worker/service/ingress/ingress_state.h"

namespace shoal::cluster_sim {

struct KernelTables {
  // Returns the node that an address of the ingress network is sent to.
  std::optional<NodeId> node_of(const Ip& address) const;
  // Returns only the IPv4 addresses.
  std::vector<Ip> backends(uint16_t port) const;

  SharedList<worker::RemoteEndpoint> remote;  // sorted
  std::map<Ip, NodeId> leftovers;  // An incomplete state lacks these, but does not remove them.
  NetworkId ingress_network;
  std::optional<Ip> ingress_address;         // this node's own on the ingress network
  std::map<uint16_t, SharedList<Ip>> ports;  // the backends of each published port
  uint64_t sent_packets = 0;                 // The clients have sent these to other hosts.
};

class FakeKernel final : public worker::Kernel, public worker::Balance, public worker::WaysOut {
 public:
  using NamespaceRef = worker::NamespaceRef;
  using Done = std::function<void(Status)>;

  FakeKernel(KernelTables& tables, Process& process) : tables_(tables), process_(process) {}

  // `applied` sees each state after its pass.
  void watch(std::function<void(const worker::WorkerState&)> applied) {
    applied_ = std::move(applied);
  }
  void set_ingress(worker::IngressState state, std::function<void(worker::IngressPass)> done);

  // Kernel. States that arrive during a pass share the next one.
  void set_state(worker::WorkerState state, std::function<void(worker::PassResult)> done) override;
  void check_namespace(NamespaceRef ref, std::string ifname,
                       std::function<void(Result<NamespaceRef>)> done) override;
  void remove_all(Done done) override;

  // Balance. No client uses a VIP, so these only take their time.
  void lead(const NamespaceRef& space, std::vector<NetworkId> networks, Done done) override;
  void change(std::vector<worker::VipChange> changes, Job done) override;
  void reset_flows(worker::LostBackends /*lost*/) override {}

  // WaysOut. The simulated tasks have no external connectivity and no host ports.
  void lead(const NamespaceRef&, bool, const std::vector<Prefix>&, int32_t) override {}
  void when_led(const NamespaceRef& /*space*/, Done done) override { done(ok_status()); }
  Status check_room(const NamespaceRef& /*space*/) const override { return ok_status(); }
  void settle() override {}
  void publish(const EndpointId&, const NamespaceRef&, std::string, std::vector<std::string>,
               std::function<void(Result<std::vector<std::string>>)> done) override {
    done(unimplemented("the simulator has no host ports"));
  }
  void publish_again(const EndpointId&, const NamespaceRef&, std::string,
                     const std::vector<std::string>&) override {}
  void withdraw(const EndpointId& /*id*/) override {}

 private:
  void pass(Job then);
  worker::PassResult apply(const worker::WorkerState& state);

  KernelTables& tables_;
  Process& process_;
  std::function<void(const worker::WorkerState&)> applied_;
  worker::WorkerState state_;
  std::vector<std::function<void(worker::PassResult)>> awaiting_state_;
  worker::IngressState ingress_;
  std::vector<std::function<void(worker::IngressPass)>> awaiting_ingress_;
};

}  // namespace shoal::cluster_sim
