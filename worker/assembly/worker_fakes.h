// Fakes of a Worker's ports: one thread, virtual time, every refusal at will. For tests.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "worker/assignments/cache_log.h"
#include "worker/overlay/ports.h"
#include "worker/types/fake_loop.h"

namespace shoal::worker::fakes {

class FakeManagers final : public ManagerCalls {
 public:
  explicit FakeManagers(FakeLoop& loop) : loop_(loop) {}

  void attach(const EndpointId& id, const std::string& network, const manager::EndpointSpec& spec,
              const LeaseTerms&, Instant deadline,
              std::function<void(Result<Lease>)> done) override {
    ++attach_calls;
    attach_deadline = deadline;
    Result<Lease> answer = attach_error ? Result<Lease>(*attach_error) : lease(id, network, spec);
    loop_.post([done, answer] { done(answer); });
  }
  void detach(const EndpointId& id, std::function<void(Status)> done) override {
    ++detach_calls;
    if (silent) return unanswered.push_back(std::move(done));
    if (detach_error) {
      loop_.post([done, error = *detach_error] { done(error); });
      return;
    }
    leases.erase(id);
    loop_.post([done] { done(ok_status()); });
  }
  void rename(const EndpointId& id, const std::string& name, Instant,
              std::function<void(Status)> done) override {
    Status answer = rename_error ? Status(*rename_error) : ok_status();
    for (const auto& [other, held] : leases) {
      if (other != id && held.spec.name == name) answer = already_exists(name);
    }
    if (answer) leases.at(id).spec.name = name;
    loop_.post([done, answer] { done(answer); });
  }
  bool reachable() const override { return up; }
  void hurry() override { ++hurries; }
  void doubt(const HostPort& manager) override { doubted.push_back(manager); }
  void tell_services_in_place(uint64_t round) override { rounds.push_back(round); }
  void tell_identities_in_place(uint64_t round) override { identities_round = round; }

  uint64_t identities_round = 0;
  std::vector<uint64_t> rounds;

  std::vector<HostPort> doubted;
  std::map<std::string, manager::Network> networks;  // by name
  std::map<EndpointId, manager::Endpoint> leases;
  NodeId node;  // It owns the leases.
  bool up = true;
  std::optional<Error> attach_error;
  std::optional<Error> detach_error;
  std::optional<Error> rename_error;
  bool silent = false;  // A detach is never answered.
  std::vector<std::function<void(Status)>> unanswered;
  int attach_calls = 0;
  int detach_calls = 0;
  int hurries = 0;
  Instant attach_deadline;

 private:
  Result<Lease> lease(const EndpointId& id, const std::string& name,
                      const manager::EndpointSpec& spec) {
    const auto network = networks.find(name);
    if (network == networks.end()) return not_found("there is no network " + name);
    for (const auto& [other, held] : leases) {
      const bool same = held.network_id == network->second.id && held.spec.name == spec.name;
      if (same && other != id) return already_exists(name + " has an endpoint " + spec.name);
      for (const Ip& ip : spec.addresses) {
        if (other != id && held.addresses.at(0).ip == ip) return already_exists(ip.str());
      }
    }
    manager::Endpoint endpoint;
    endpoint.id = id;
    endpoint.network_id = network->second.id;
    endpoint.spec = spec;
    const uint32_t number = next_++;
    endpoint.addresses = {Prefix{Ip::v4(0x0a000100U + number), 24}};
    if (!spec.addresses.empty()) endpoint.addresses[0].ip = spec.addresses[0];
    endpoint.mac = spec.mac.value_or(Mac::from_random(number << 8));
    endpoint.node_id = node;
    endpoint.version = number;
    endpoint.created_at = {number};
    leases[id] = endpoint;
    return Lease{endpoint, network->second};
  }

  FakeLoop& loop_;
  uint32_t next_ = 2;
};

class FakeKernel final : public Kernel {
 public:
  explicit FakeKernel(FakeLoop& loop) : loop_(loop) {}

  void set_state(WorkerState next, std::function<void(PassResult)> done) override {
    state = std::move(next);
    ++passes;
    PassResult result;
    for (const LocalEndpoint& local : state.local) {
      if (endpoint_error) {
        result.endpoint_errors.emplace(local.id, *endpoint_error);
      } else {
        result.attached[local.id] = {local.ifname.empty() ? "eth0" : local.ifname, 1450};
      }
    }
    for (const DepartedEndpoint& departed : state.departed) {
      if (departed_error) continue;
      result.departed.insert(departed.id);
      taken_out[departed.id] = departed.space;
    }
    loop_.post([done, result] { done(result); });
  }
  void check_namespace(NamespaceRef ref, std::string,
                       std::function<void(Result<NamespaceRef>)> done) override {
    const auto known = spaces.find(ref.path);
    Result<NamespaceRef> answer = not_found("there is no namespace " + ref.path);
    if (known != spaces.end() && ref.inode != 0 && ref.inode != known->second) {
      answer = not_found(ref.path + " leads to another network namespace now");
    } else if (known != spaces.end()) {
      ref.device = 4;
      ref.inode = known->second;
      answer = ref;
    }
    loop_.post([done, answer] { done(answer); });
  }
  void remove_all(std::function<void(Status)> done) override {
    state = WorkerState{};
    removed_all = true;
    loop_.post([done] { done(ok_status()); });
  }

  std::map<std::string, uint64_t> spaces;  // path -> inode
  WorkerState state;
  std::optional<Error> endpoint_error;
  bool departed_error = false;
  std::map<EndpointId, NamespaceRef> taken_out;
  int passes = 0;
  bool removed_all = false;

 private:
  FakeLoop& loop_;
};

class FakeResolvers final : public Resolvers {
 public:
  Result<uint16_t> serve(const std::string& sandbox, const NamespaceRef&,
                         std::vector<NetworkId> networks, bool may_forward) override {
    if (serve_error) return *serve_error;
    if (served.contains(sandbox)) return already_exists(sandbox);
    served[sandbox] = {std::move(networks), may_forward, {}};
    return next_port_++;
  }
  Result<uint16_t> serve_shared(const std::string& sandbox, const NamespaceRef& space,
                                std::vector<NetworkId> networks) override {
    const uint16_t port = SHOAL_TRY(serve(sandbox, space, std::move(networks), true));
    served[sandbox].shared = true;
    return port;
  }
  void when_redirected(std::function<void()> done) override { done(); }
  Status update(const std::string& sandbox, std::vector<NetworkId> networks,
                bool may_forward) override {
    if (!served.contains(sandbox)) return not_found(sandbox);
    served[sandbox].networks = std::move(networks);
    served[sandbox].may_forward = may_forward;
    return ok_status();
  }
  Status configure(const std::string& sandbox, SpaceNames names) override {
    if (!served.contains(sandbox)) return not_found(sandbox);
    served[sandbox].names = std::move(names);
    return ok_status();
  }
  void stop(const std::string& sandbox) override { served.erase(sandbox); }
  dns::NameTable& names() override { return names_; }

  struct Served {
    std::vector<NetworkId> networks;
    bool may_forward = false;
    SpaceNames names;
    bool shared = false;
  };
  std::map<std::string, Served> served;
  std::optional<Error> serve_error;

 private:
  dns::NameTable names_;
  uint16_t next_port_ = 40000;
};

inline Sandboxes::Ports sandbox_ports(FakeLoop& loop, Resolvers& resolvers, Rng& rng,
                                      std::shared_ptr<NamespaceWatch> namespaces = nullptr) {
  return {resolvers,
          loop,
          rng,
          [&loop](std::function<void()> work) { loop.post(std::move(work)); },
          [&loop] { return std::make_unique<FakeLoop::LoopTimer>(loop); },
          std::move(namespaces)};
}

class FakeWaysOut final : public WaysOut {
 public:
  explicit FakeWaysOut(FakeLoop& loop) : loop_(loop) {}

  void lead(const NamespaceRef& space, bool wanted, const std::vector<Prefix>&, int32_t) override {
    if (wanted) {
      led.insert(space.path);
    } else {
      led.erase(space.path);
    }
  }
  void when_led(const NamespaceRef&, std::function<void(Status)> done) override {
    loop_.post([done, status = error ? Status(*error) : ok_status()] { done(status); });
  }
  Status check_room(const NamespaceRef&) const override { return room; }
  void settle() override { settled = true; }
  void publish(const EndpointId& id, const NamespaceRef&, std::string,
               std::vector<std::string> ports,
               std::function<void(Result<std::vector<std::string>>)> done) override {
    Result<std::vector<std::string>> answer = std::move(ports);
    if (error) {
      answer = *error;
    } else {
      published[id] = *answer;
    }
    loop_.post([done, answer] { done(answer); });
  }
  void publish_again(const EndpointId& id, const NamespaceRef&, std::string,
                     const std::vector<std::string>& bindings) override {
    published[id] = bindings;
  }
  void withdraw(const EndpointId& id) override { published.erase(id); }

  std::map<EndpointId, std::vector<std::string>> published;

  std::set<std::string> led;  // paths
  Status room = ok_status();
  std::optional<Error> error;
  bool settled = false;

 private:
  FakeLoop& loop_;
};

class FakeBalance final : public Balance {
 public:
  explicit FakeBalance(FakeLoop& loop) : loop_(loop) {}

  void lead(const NamespaceRef& space, std::vector<NetworkId> networks,
            std::function<void(Status)> done) override {
    if (networks.empty()) {
      led.erase(space.path);
    } else {
      led[space.path] = std::move(networks);
    }
    answer([done] { done(ok_status()); });
  }
  void change(std::vector<VipChange> changes, std::function<void()> done) override {
    for (const VipChange& change : changes) {
      change.apply_to(vips[{change.network, change.vip}]);
      if (change.removed) vips.erase({change.network, change.vip});
    }
    if (done) answer(std::move(done));
  }
  void reset_flows(LostBackends lost) override {
    for (auto& [network, backends] : lost) reset.merge(backends);
  }
  void release() {
    hold = false;
    for (auto& each : std::exchange(held, {})) loop_.post(std::move(each));
  }

  std::map<std::string, std::vector<NetworkId>> led;  // by path
  std::map<std::pair<NetworkId, Ip>, std::vector<Ip>> vips;
  std::set<Ip> reset;
  bool hold = false;  // a busy kernel: answers wait in `held`
  std::vector<std::function<void()>> held;

 private:
  void answer(std::function<void()> done) {
    if (hold) {
      held.push_back(std::move(done));
    } else {
      loop_.post(std::move(done));
    }
  }

  FakeLoop& loop_;
};

class FakeDisk final : public Disk {
 public:
  explicit FakeDisk(FakeLoop& loop) : loop_(loop) {}

  void save_endpoint(Attachment attachment, std::function<void(Status)> done) override {
    write([&] { saved.attachments[attachment.endpoint.id] = attachment; }, done);
  }
  void forget_endpoint(const EndpointId& id, std::function<void(Status)> done) override {
    write([&] { saved.attachments.erase(id); }, done);
  }
  void save_epoch(uint64_t epoch, std::function<void(Status)> done) override {
    write([&] { saved.epoch = epoch; }, done);
  }
  // An endpoint whose release is pending is an intent on disk.
  size_t intents() const {
    return static_cast<size_t>(std::ranges::count_if(saved.attachments, [](const auto& item) {
      return item.second.phase == Attachment::Phase::kIntent;
    }));
  }
  void save_cluster(ClusterInfo info, Catalogue::Content content,
                    std::function<void(Status)> done) override {
    if (hold_cluster) {
      held.push_back([=, this] { save_cluster(info, content, done); });
      return;
    }
    ++cluster_writes;
    loop_.post(
        [done, status = cluster_error ? Status(*cluster_error) : ok_status()] { done(status); });
    if (cluster_error) return;
    cluster = std::move(info);
    assignments = {};
    for (const auto& network : content.networks) assignments.networks.push_back(*network);
    assignments.endpoints = content.endpoints;
    assignments.nodes = content.nodes;
    for (const auto& service : content.services) assignments.services.push_back(*service);
  }

  void log_cluster_changes(CacheChanges changes, std::function<void(Status)> done) override {
    if (hold_cluster) {
      held.push_back([=, this] { log_cluster_changes(changes, done); });
      return;
    }
    loop_.post(
        [done, status = cluster_error ? Status(*cluster_error) : ok_status()] { done(status); });
    ++log_writes;
    if (!cluster_error && applies_log && cluster)
      apply_cache_changes(changes, *cluster, assignments);
  }

  OverlayRecords saved;
  std::vector<OverlayRecords> history;
  std::optional<ClusterInfo> cluster;
  Assignments assignments;
  std::optional<Error> error;
  std::optional<Error> cluster_error;
  int cluster_writes = 0;
  int log_writes = 0;
  bool applies_log = true;    // A real disk does that work only at the next start.
  bool hold = false;          // a slow disk: answers wait in `held`
  bool hold_cluster = false;  // writes of the cache wait there
  std::vector<std::function<void()>> held;

 private:
  void write(const std::function<void()>& change, const std::function<void(Status)>& done) {
    if (error) {
      loop_.post([done, failed = *error] { done(failed); });
      return;
    }
    change();
    history.push_back(saved);
    if (hold) {
      held.push_back([done] { done(ok_status()); });
      return;
    }
    loop_.post([done] { done(ok_status()); });
  }

  FakeLoop& loop_;
};

// What a worker told gossip, kept outside so that it outlives the gossip object.
struct GossipState {
  std::map<NetworkId, std::map<std::string, Bytes>> entries;  // joined networks
  std::set<NodeId> forgotten;
  gossip::Observer* observer = nullptr;
  uint64_t epoch = 0;
  bool left = false;
  std::vector<HostPort> seeds;
  std::vector<HostPort> live;  // what is to be remembered
  std::vector<gossip::MemberInfo> members;
  std::map<NodeId, Instant> heard;
  std::vector<NodeId> pinged;
  std::optional<gossip::SecondNetwork> second_network;
};

class FakeGossip final : public gossip::Gossip {
 public:
  FakeGossip(GossipState& state, FakeLoop& loop) : state_(state), loop_(loop) {}

  Status set_keys(gossip::KeyRing) override { return ok_status(); }
  void set_seeds(std::vector<HostPort> seeds) override { state_.seeds = std::move(seeds); }
  Status relocate(const gossip::Location&) override { return ok_status(); }
  uint64_t probes_received() const override { return 0; }
  Status set_second_network(std::optional<gossip::SecondNetwork> network) override {
    state_.second_network = std::move(network);
    return ok_status();
  }
  void check_address(const NodeId&, const HostPort&) override {}
  std::optional<Instant> answered_at(const NodeId&, const HostPort&) const override { return {}; }
  void join_network(const NetworkId& network) override { state_.entries[network]; }
  void leave_network(const NetworkId& network) override { state_.entries.erase(network); }
  Status upsert(const NetworkId& network, std::string key, Bytes value) override {
    if (!state_.entries.contains(network)) return conflict("not joined");
    state_.entries[network][std::move(key)] = std::move(value);
    return ok_status();
  }
  void remove(const NetworkId& network, const std::string& key) override {
    if (state_.entries.contains(network)) state_.entries[network].erase(key);
  }
  void forget(const NodeId& node) override { state_.forgotten.insert(node); }
  std::optional<Instant> heard(const NodeId& node) const override {
    const auto known = state_.heard.find(node);
    if (known == state_.heard.end()) return std::nullopt;
    return known->second;
  }
  void ping(const std::vector<NodeId>& nodes) override { state_.pinged = nodes; }
  void send_note(const NodeId&, Bytes, bool) override {}
  void send_marked_datagram(const HostPort&, ByteView) override {}
  void leave(std::function<void()> done) override {
    state_.left = true;
    loop_.post(std::move(done));
  }
  void stop() override { state_.observer = nullptr; }
  std::vector<gossip::MemberInfo> members() const override { return state_.members; }
  std::vector<HostPort> remembered() const override { return state_.live; }
  gossip::Counters counters() const override { return {}; }
  HostPort bound() const override { return {}; }
  HostPort advertised() const override { return {}; }

 private:
  GossipState& state_;
  FakeLoop& loop_;
};

}  // namespace shoal::worker::fakes
