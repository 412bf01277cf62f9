// Plugins: what this host's networks want of network plugins: programs of others that make networks
// (the driver) or give addresses (IPAM), as Docker has them.
//
// Each wish is a row of calls, one asked when the one before was answered; the first failure ends
// it and names the plugin. What a plugin made is in the ledger, which is written before; who wished
// gives it back by end() or leave(), also after a failure. A plugin that does not answer then is
// owed those calls: they are made when it answers again, or at the next start. Nothing here waits
// for a plugin but who wished, and only so long.
//
// Pure: calls, disk and log are ports, which answer later and on the same thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/runtime/serial.h"
#include "base/types/lifetime.h"
#include "base/types/time.h"
#include "worker/host/plugins/ledger.h"

namespace shoal::worker::plugin {

class Plugins {
 public:
  // Docker's clients wait 30 s, and want to hear who it was before. Taking back is not worth as
  // much.
  static constexpr Duration kPatience = std::chrono::seconds(10);
  static constexpr Duration kUndoPatience = std::chrono::seconds(3);

  using Done = std::function<void(Status)>;
  using Answered = std::function<void(Result<std::string>)>;
  struct Ports {
    // The answer's body. kNotFound: there is no such plugin; kUnavailable: it takes no calls;
    // kUnimplemented: not this one; kConflict: it refused; kDeadlineExceeded.
    std::function<void(Call call, Duration patience, Answered done)> call;
    std::function<void(const Ledger& ledger, Done done)> save;
    std::function<void(const std::string& sentence)> warn;
    std::function<void(std::function<void()> work)> post;
  };

  // `ledger`: what was saved last.
  Plugins(Ports ports, Ledger ledger);

  // Whether a network of that spec has anything to do with a plugin.
  static bool concerned(const manager::NetworkSpec& spec);

  // A driver is told this address for each port that names none, unless it is 0.0.0.0.
  void set_default_binding(const Ip& address) { default_binding_ = address; }

  // Before anything else: `owners` are the networks and endpoints that are there.
  void start(const std::set<std::string>& owners);
  // After start(), for each network: if its IPAM plugin has RequiresRequestReplay, requests the
  // pools and addresses again. A plugin that is down gets them before its next allocation.
  void replay(const manager::Network& network,
              const std::vector<const manager::Endpoint*>& endpoints);
  // Once their interfaces are back: what plugins hold for others is given back.
  void settle();

  // Before the network is made: whether its driver can, and its subnets where a plugin gives them.
  void prepare(const NetworkId& id, manager::NetworkSpec spec,
               std::function<void(Result<manager::NetworkSpec>)> done);
  // Between prepare() and make(): the families for which the driver wants no gateway address.
  std::set<Family> skipped_gateways(const NetworkId& id) const;
  void make(const manager::Network& network, Done done);
  void end(const NetworkId& network, Done done) { give_back(network.str(), std::move(done)); }

  // Requests an address of each family from the network's IPAM plugin, as `asked` where it names
  // one. The result is empty if the network has no such plugin.
  void address(const EndpointId& id, const NetworkId& network, std::vector<Ip> asked,
               const Mac& mac, std::function<void(Result<std::vector<Prefix>>)> done);
  // Returns the endpoint with what the driver chose for it. The driver may choose the MAC address
  // unless the user or the IPAM plugin required one.
  void create_endpoint(const manager::Network& network, manager::Endpoint endpoint,
                       const std::function<void(Result<manager::Endpoint>)>& done);
  // `sandbox`: the path of its namespace.
  void join(const manager::Network& network, const manager::Endpoint& endpoint,
            const std::string& sandbox, Done done);
  // What the plugin said then; null when the endpoint is of no plugin.
  const JoinAnswer* answer(const EndpointId& id) const;
  // Whether the endpoint's namespace goes out by it: the plugin is told when that changes. Without
  // `done`, a failure is logged.
  void lead_out(const manager::Network& network, const manager::Endpoint& endpoint, bool leads,
                Done done = nullptr);
  void leave(const EndpointId& id, Done done) { give_back(id.str(), std::move(done)); }

  // Whether it did not answer when it was asked last.
  bool is_silent(const std::string& plugin) const { return silent_.contains(plugin); }
  // Sentences about the plugins of such a network that do not answer; none when all is well.
  std::vector<std::string> notes(const manager::NetworkSpec& spec) const;

 private:
  struct Step {
    std::function<Call()> ask;
    std::function<Status(std::string_view answer)> take;
    std::function<bool()> skip;  // null: never
    // Decides whether a refusal or a bad answer ends the calls. Null: it does.
    std::function<Status(const Error& error)> on_error;
  };
  struct Talk {
    std::vector<Step> steps;
    size_t at = 0;
    std::string plugin;  // that was asked last
    Done done;
  };
  // A network between prepare() and make().
  struct Request {
    std::string key;
    manager::NetworkSpec spec;
    bool checks_gateways = false;
    std::set<Family> skipped_gateways;
    Addressing addressing;
    std::vector<manager::SubnetSpec> subnets;  // from the IPAM plugin
  };
  // A network whose IPAM plugin has not answered since the start.
  struct Replay {
    manager::Network network;
    std::map<std::string, manager::Endpoint> endpoints;  // by ID
    std::vector<Done> waiting;                           // not empty while the replay runs
    std::string space;
  };

  void talk(std::vector<Step> steps, Done done);
  void go_on(const std::shared_ptr<Talk>& talk);
  void ask(const Call& call, Duration patience, Answered done);
  // Persists `undo`, then makes the call. A refused call created nothing, so its undo is dropped.
  void create(const std::string& key, const Call& undo, Step step, Done done);
  void push_undo(const std::string& key, Call call);

  // The IPAM protocol (plugins_ipam.cc).
  Step ask_ipam_capabilities(const std::string& plugin);
  void add_pools(const std::shared_ptr<Request>& request, std::vector<Step>& steps);
  void add_pool(const std::shared_ptr<Request>& request, const manager::SubnetSpec& asked,
                Family family, std::vector<Step>& steps);
  void request_addresses(const std::string& key, const std::string& network,
                         const std::vector<Ip>& asked, const Mac& mac,
                         const std::function<void(Result<std::vector<Prefix>>)>& done);
  void when_replayed(const std::string& network, Done done);
  void add_replay(const std::string& network, size_t index, std::vector<Step>& steps);
  void rename_pool(const Replay& replay, size_t index, const std::string& id);
  // Returns true if `retry` was queued behind a running replay that involves `key`.
  bool wait_for_replay(const std::string& key, const Done& retry);

  void give_back(const std::string& key, Done done);
  void give_back_next(const std::string& key, Done done);
  void owe(const std::string& key, const Error& error, const Done& done);
  void save(Done done);
  // What that plugin is owed, or (empty) any.
  void pay(const std::string& plugin);

  Ports ports_;
  Lifetime lifetime_;
  Ledger ledger_;
  std::set<std::string> owed_;                 // of ledger_: whose plugin did not answer
  std::map<std::string, std::string> silent_;  // plugins that did not answer last, and why
  std::map<std::string, std::shared_ptr<Request>> prepared_;  // by network
  std::map<std::string, Replay> replays_;                     // by network
  std::map<std::string, IpamCapabilities> capabilities_;      // by IPAM plugin
  Ip default_binding_;
  bool settled_ = false;
  Serial serial_;  // by entry
};

}  // namespace shoal::worker::plugin
