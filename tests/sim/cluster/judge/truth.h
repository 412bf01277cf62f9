// Truth is what no daemon can know: which tasks really run, which hosts are healthy, what reaches
// what, and whether a quorum exists. It reads the simulated hosts and their network, so nothing has
// to tell it of a fault.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/cluster/cluster.h"
#include "tests/sim/cluster/judge/history.h"

namespace shoal::cluster_sim::judge {

// A node in reach of the managers has found them after this time, in spite of TCP's backoff.
inline constexpr Duration kTimeToLearn = 75s;

// The best way in which a host's packets could reach the managers, whether or not a daemon runs.
enum class Contact : uint8_t {
  kLeader,     // on the cluster port
  kFollowers,  // on the cluster port of a working manager that reaches the leader
  kGossip,     // by gossip in both directions, with a working node that reaches the leader
  kFaint,      // Some packets arrive at a host that reaches the leader.
  kNone,
};

struct HostTruth {
  const NodeFacts* node = nullptr;
  std::string_view ailment;  // the host's worst fault, as a part of a violation's kind
  std::string ailments;      // all of them
  bool powered = false;      // It is also false while the host is in no cluster.
  bool stranded = false;     // It could reach a manager, but knows no address that leads to one.
  bool unproven = false;     // It has rebooted and moved since a leader last accepted it.
  Ip address;
  std::optional<std::pair<Ip, uint64_t>> registered;  // its address and boots at that time
  bool daemon_works = false;                          // It runs, and gets enough CPU time.
  bool disk_works = false;
  bool containerd_works = false;
  bool programs = false;  // Its daemon works, gossips, and can change the kernel's tables.
  uint64_t boots = 0;
  Instant changed = kLongAgo;   // A fault of the host or its links last began or ended then.
  Instant rerouted = kLongAgo;  // Its contact last changed then.
  Period paused;
  Period port_taken;
  Period session;  // with the latest generation

  // The next four keep their values while no manager leads or could lead.
  Contact contact = Contact::kLeader;
  Period unheard;  // Neither the leader nor a witness can be sure to hear it.
  Period silent;   // None of its packets arrive.
  Period cut_off;  // It reaches no manager.
  Period managed;  // Its daemon works, reaches a manager of a quorum, and is no former manager.

  bool healthy() const { return ailment.empty() && node->member.holds(); }
};

// One run of a task's process.
struct Life {
  const TaskFacts* task = nullptr;
  const NodeFacts* node = nullptr;  // Its host may have become another node since.
  HostIndex host = 0;
  uint64_t boot = 0;
  std::string container;
  std::string name;  // with its host
  std::vector<Ip> addresses;
  Instant started;
  Instant ended = Instant::max();
  Instant died_at = Instant::max();
  Instant completed_at = Instant::max();  // It exited by itself, with code 0.
  bool serves = false;
  bool stopped = false;  // A daemon has asked containerd to stop it.
  bool died = false;     // It exited or stopped answering by itself, or with its host.

  bool runs() const { return ended == Instant::max(); }
};

class Truth {
 public:
  static constexpr Duration kInterval = 1s;

  Truth(Cluster& cluster, History& history);

  // Call it every kInterval. Its cost is linear in the hosts while most reach the leader.
  void refresh();
  const Life& starting(HostIndex host, const Container& container);
  const Life& stopping(const Container& container);
  void completed(const Container& container);

  Cluster& cluster() const { return cluster_; }
  const History& history() const { return history_; }
  Instant now() const { return cluster_.world().now(); }

  const std::vector<HostTruth>& hosts() const { return hosts_; }
  const HostTruth& host(HostIndex index) const { return hosts_.at(index); }
  HostIndex host_of(const TaskFacts& task) const;
  // Whether packets of the port pass in both directions.
  bool passes(HostIndex a, HostIndex b, uint16_t port) const;
  // Whether both gossip and the overlay's packets do.
  bool reaches(HostIndex a, HostIndex b) const;
  // Whether signs of life of `b` arrive at `a`, directly or through one other node.
  bool hears_of(HostIndex a, HostIndex b) const;
  // A working manager reaches a majority of working voters. It need not have been elected.
  const Period& quorum() const { return quorum_; }
  const Period& heavy_loss() const { return heavy_loss_; }
  // A manager of an earlier generation leads, or has paused the latest one.
  const Period& split() const { return split_; }
  // Returns the exception for either of these two, while it lasts.
  std::optional<Exception> disorder() const;
  // Whether nothing has disturbed the host, its session or the managers for long enough that it
  // must have learned, stored and applied all that the managers have committed.
  bool is_informed(HostIndex index) const;
  // Call it when the managers allocate an address.
  void allocated(const manager::Endpoint& endpoint);
  // Returns why a recovery may have given this address a second owner.
  std::optional<Exception> excuse_for(const Ip& address) const;
  // Whether a node was removed while this one could not ask a manager, as it still cannot.
  bool missed_removal(HostIndex index) const;
  // Whether one of the two has missed a removal or the other's join, and cannot ask a manager.
  bool are_strangers(HostIndex a, HostIndex b) const;

  const std::vector<Life*>& running() const { return running_; }
  // Unlike Life::runs(), it does not wait for the next refresh.
  bool runs_now(const Life& life) const;
  // These two return the latest, or null.
  const Life* life_of(const manager::TaskId& task) const;
  const Life* life_at(const Ip& address) const;
  // Returns when a task of the service last ended without being stopped.
  Instant last_death(const ServiceFacts& service) const;
  // Whether the task has ended, and no working daemon could notice that or miss its host.
  bool ended_unobserved(const Life& life) const;
  bool rebooted_since(const Life& life) const { return host(life.host).boots != life.boot; }

  // Whether the service's policy asks for a successor of each task that has ended.
  bool may_restart(const ServiceFacts& service) const;
  bool lacks_image(const ServiceFacts& service) const;
  bool exits_by_itself(const ServiceFacts& service) const;
  // Whether the node is active, meets the constraints, and has room beside other services.
  bool fits(const ServiceFacts& service, HostIndex index) const;

  // These name a circumstance for a violation's kind, or return "" if nothing is wrong.
  std::string trouble_of_managers() const;
  std::string trouble_of(HostIndex index) const;
  std::string trouble_of(const Life& life) const;
  // This one returns "no-fault" instead, and also looks back a minute for a port that was taken.
  std::string trouble_between(HostIndex a, HostIndex b) const;

 private:
  void examine(HostIndex index);
  void note_voters(const raft::RaftStatus& status);
  void find_quorum();
  bool can_vote(HostIndex index) const;
  Contact contact_of(HostIndex index, HostIndex hub) const;
  bool has_witness(HostIndex index, HostIndex hub) const;
  bool knows_a_way(HostIndex index) const;
  void locate(HostIndex index, HostIndex hub);
  void follow_tasks();
  const Container* container_of(const Life& life) const;

  Cluster& cluster_;
  History& history_;
  std::vector<HostTruth> hosts_;
  std::vector<raft::RaftId> voters_;
  raft::Index voters_index_ = 0;          // The log that names them ends here.
  std::optional<HostIndex> hub_;          // the leader, or else a manager that could be elected
  std::pair<uint64_t, raft::Term> term_;  // with its generation
  std::vector<Instant> elections_;
  Period quorum_;
  Period leaderless_;
  Period heavy_loss_;
  Period split_;
  std::map<Ip, Exception> shared_addresses_;
  std::deque<Life> lives_;
  std::vector<Life*> running_;
  std::map<manager::TaskId, Life*> by_task_;
  std::map<Ip, const Life*> by_address_;
  std::map<manager::ServiceId, Instant> deaths_;
  std::set<manager::ServiceId> completed_;
};

// Returns the first circumstance that is not empty, or "no-fault".
std::string first_of(std::initializer_list<std::string> circumstances);

}  // namespace shoal::cluster_sim::judge
