// The session core in virtual time, over a real store; what it proposes is applied at once unless a
// test holds it back. For the tests of the dispatcher.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "manager/control/commands.h"
#include "manager/dispatcher/dispatcher.h"
#include "manager/dispatcher/wire.h"

namespace shoal::manager {

using std::chrono::seconds;

inline NodeId node_id(char c) { return NodeId(std::string(kIdLength, c)); }

class DispatcherTest : public ::testing::Test {
 protected:
  explicit DispatcherTest(Duration period = Cluster().heartbeat_period, NodeId self = {},
                          uint32_t version = state_version())
      : dispatcher_(store_, rng_, std::move(self), nullptr, wire::encode_part) {
    Cluster cluster;
    cluster.heartbeat_period = period;
    cluster.cluster_version = version;
    cluster.root_certificate = "certificate";
    cluster.root_key = "key";
    Node manager;
    manager.id = node_id('m');
    manager.spec.role = Role::kManager;
    manager.certified_role = Role::kManager;
    manager.raft_id = 1;
    manager.description.hostname = "m";
    apply(control::init_cluster(store_, cluster, manager, draw()));
    dispatcher_.become_leader(now_);
  }

  control::Draw draw() { return {WallTime{1'000'000'000}, rng_}; }

  Outcome apply(Result<Command> command) {
    EXPECT_TRUE(command.ok()) << command.error().message;
    Outcome outcome = store_.apply(++index_, *command);
    EXPECT_TRUE(outcome.answer.ok()) << outcome.answer.error().message;
    dispatcher_.applied(outcome.changes, now_);
    return outcome;
  }
  void add_node(char c) {
    Node node;
    node.id = node_id(c);
    node.description.hostname = std::string(1, c);
    apply(control::create_node(store_, node, draw()));
  }
  NetworkId add_network(const std::string& name) {
    NetworkSpec spec;
    spec.name = name;
    spec.attachable = true;
    const Outcome outcome = apply(control::create_network(store_, spec, {}, draw()));
    return std::get<Network>(*outcome.answer).id;
  }

  // Runs the shell's loop until nothing is left to do.
  void pump() {
    dispatcher_.tick(now_);
    while (true) {
      auto effects = dispatcher_.take_effects(now_);
      if (effects.empty()) return;
      if (effects.yield) dispatcher_.resume();
      for (auto& close : effects.close) closed_[close.stream] = close.reason;
      for (const NodeId& node : effects.ask) ++asked_[node];
      released_.insert(effects.released.begin(), effects.released.end());
      for (auto& send : effects.send) {
        if (!send.parts.messages.empty()) parts_[send.stream] = send.parts;
        auto& inbox = inbox_[send.stream];
        for (const Told& told : send.messages) {
          inbox.push_back(joined(told));
          if (const auto* lists = std::get_if<Assignments>(&inbox.back())) {
            history_[send.stream].push_back(*lists);
          }
          if (told.shared) shared_[send.stream].push_back(told.shared);
        }
        if (!blocked_.contains(send.stream)) dispatcher_.written(send.stream, now_);
      }
      for (auto& command : effects.commands) {
        ++proposed_;
        if (!hold_) apply(Command{{1}, rng_.next(), command});
      }
    }
  }
  // As the worker reads it: lists of the message and of what is shared are one.
  static SessionMessage joined(const Told& told) {
    SessionMessage out = told.message;
    if (!told.shared) return out;
    auto& lists = std::get<Assignments>(out);
    lists.networks = told.shared->networks;
    lists.removed_networks = told.shared->removed_networks;
    lists.nodes.insert(lists.nodes.end(), told.shared->nodes.begin(), told.shared->nodes.end());
    lists.removed_nodes = told.shared->removed_nodes;
    lists.services = told.shared->services;
    lists.removed_services = told.shared->removed_services;
    lists.backend_edits = told.shared->backend_edits;
    lists.reset_identities = told.shared->reset_identities;
    lists.removed_identities = told.shared->removed_identities;
    lists.identities = told.shared->identities;
    return out;
  }
  void advance(Duration by) {
    const Instant end = now_ + by;
    while (dispatcher_.next_deadline() <= end) {
      now_ = std::max(now_, dispatcher_.next_deadline());
      pump();
      if (hold_) break;
    }
    now_ = end;
    pump();
  }
  void register_node(StreamId stream, char c, uint32_t version = state_version(),
                     std::optional<PartOffer> offer = {}) {
    dispatcher_.opened(stream, node_id(c), now_);
    NodeDescription description;
    description.hostname = std::string(1, c);
    description.version = version < oldest_version() ? "0.5.0" : release_name(version);
    description.state_version = version;
    NodeAddresses addresses;
    addresses.gossip = HostPort{Ip::v4(0x0a000000U + static_cast<uint32_t>(c)), 7946};
    dispatcher_.registered(stream, description, addresses, now_, {}, {}, std::move(offer));
    pump();
  }
  template <typename T>
  std::vector<T> told(StreamId stream) {
    std::vector<T> out;
    for (auto& message : inbox_[stream]) {
      if (auto* value = std::get_if<T>(&message)) out.push_back(*value);
    }
    return out;
  }
  NodeState state(char c) { return store_.node(node_id(c))->status.state; }

  std::map<StreamId, std::deque<Assignments>> history_;  // Tests never clear it.
  SeededRng rng_{3};
  Store store_;
  uint64_t index_ = 0;
  Instant now_{1'000'000'000};
  Dispatcher dispatcher_;
  std::map<StreamId, std::vector<SessionMessage>> inbox_;
  std::map<StreamId, std::vector<SharedNews>> shared_;
  std::map<StreamId, PartDifference> parts_;
  std::map<StreamId, Error> closed_;
  std::set<StreamId> blocked_;
  std::map<NodeId, int> asked_;  // for a sign of life
  std::set<EndpointId> released_;
  size_t proposed_ = 0;
  bool hold_ = false;
};

}  // namespace shoal::manager
