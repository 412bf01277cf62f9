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
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/runtime/serial.h"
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

  // Before anything else: `owners` are the networks and endpoints that are there.
  void start(const std::set<std::string>& owners);
  // Once their interfaces are back: what plugins hold for others is given back.
  void settle() { pay(""); }

  // Before the network is made: whether its driver can, and its subnets where a plugin gives them.
  void prepare(const NetworkId& id, manager::NetworkSpec spec,
               std::function<void(Result<manager::NetworkSpec>)> done);
  void make(const manager::Network& network, Done done);
  void end(const NetworkId& network, Done done) { give_back(network.str(), std::move(done)); }

  // The addresses of an endpoint to be: as asked for, or as the network's IPAM plugin says.
  void address(const EndpointId& id, const NetworkId& network, std::vector<Ip> asked,
               const Mac& mac, std::function<void(Result<std::vector<Ip>>)> done);
  // `sandbox`: the path of its namespace.
  void join(const manager::Network& network, const manager::Endpoint& endpoint,
            const std::string& sandbox, Done done);
  // What the plugin said then; null when the endpoint is of no plugin.
  const JoinAnswer* answer(const EndpointId& id) const;
  // Whether the endpoint's namespace goes out by it: the plugin is told when that changes.
  void lead_out(const manager::Network& network, const manager::Endpoint& endpoint, bool leads);
  void leave(const EndpointId& id, Done done) { give_back(id.str(), std::move(done)); }

  // Whether it did not answer when it was asked last.
  bool is_silent(const std::string& plugin) const { return silent_.contains(plugin); }
  // Sentences about the plugins of such a network that do not answer; none when all is well.
  std::vector<std::string> notes(const manager::NetworkSpec& spec) const;

 private:
  struct Step {
    std::function<Call()> ask;
    std::function<Status(std::string_view answer)> take;
  };
  struct Talk {
    std::vector<Step> steps;
    size_t at = 0;
    std::string plugin;  // that was asked last
    Done done;
  };
  struct Request;

  void talk(std::vector<Step> steps, Done done);
  void go_on(const std::shared_ptr<Talk>& talk);
  void ask(const Call& call, Duration patience, Answered done);
  void add_pool(const std::shared_ptr<Request>& request, const manager::SubnetSpec& asked,
                Family family, std::vector<Step>& steps);
  void give_back(const std::string& key, Done done);
  void give_back_next(const std::string& key, Done done);
  void owe(const std::string& key, const Error& error, const Done& done);
  void save(Done done);
  // What that plugin is owed, or (empty) any.
  void pay(const std::string& plugin);

  template <typename F>
  auto guarded(F callback) {
    return [alive = std::weak_ptr<int>(alive_), callback = std::move(callback)](auto&&... args) {
      if (!alive.expired()) callback(std::forward<decltype(args)>(args)...);
    };
  }

  Ports ports_;
  std::shared_ptr<int> alive_ = std::make_shared<int>(0);
  Ledger ledger_;
  std::set<std::string> owed_;                 // of ledger_: whose plugin did not answer
  std::map<std::string, std::string> silent_;  // plugins that did not answer last, and why
  Serial serial_;                              // by entry
};

}  // namespace shoal::worker::plugin
