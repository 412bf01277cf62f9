// Store: the replicated state of the cluster, as every manager holds it.
//
// apply() is a function of (state, command): no clock, no draw of its own, so the managers that
// apply the same commands at the same indexes hold equal objects. A command is first planned
// without touching anything (check() is only that) and then its changes are committed one by one; a
// refused command changes nothing. Indexes are made of objects alone, so a store loaded from
// objects() goes on exactly as the one they came from.
//
// Cost: apply() is O(log objects) for every command but those whose effect is larger (removing a
// node with many endpoints). Pointers returned by reads are valid until the next apply(), load() or
// assignment. One thread owns a store.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/ports/ports.h"
#include "base/types/result.h"
#include "manager/allocator/vni_pool.h"
#include "model/command.h"
#include "model/ipam/address_space.h"
#include "model/ipam/subnet_index.h"
#include "model/objects.h"

namespace shoal::manager {

// Quarantine records that one apply removes beside its own work. An attach-detach pair makes at
// most two, so the backlog shrinks while any command flows.
inline constexpr size_t kExpiredPerApply = 64;
// A removed node is remembered so much longer than its certificates are valid: clocks differ.
inline constexpr Duration kRemovedNodeGrace = std::chrono::hours(7 * 24);
// Removals remembered. A request that is tried again has waited for an election at most, while
// which nothing is written, and half a second; beyond the bound it is refused as not known.
inline constexpr size_t kHandledRequests = 8192;
// How many holders a refusal names before "and N more".
inline constexpr size_t kNamedInRefusal = 5;

// Returns `version` if only Shoal has changed the object since a client read `read`, and else
// `read`.
inline uint64_t caught_up(uint64_t read, uint64_t spec_version, uint64_t version) {
  return read != 0 && spec_version <= read && read <= version ? version : read;
}
// Refuses an update of `object` that was made from another version. 0 expects any version.
Status check_sequence(uint64_t expected, uint64_t version, const std::string& object);

class Store {
 public:
  Store() = default;
  Store(Store&&) = default;
  Store& operator=(Store&&) = default;
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;

  // Applies the command at `index`, which must be greater than applied_index(). Objects written get
  // it as their version.
  Outcome apply(uint64_t index, const Command& command);
  // What apply() would refuse now, with the same message. Later commands may change the answer.
  Status check(const Command& command) const;
  uint64_t applied_index() const { return applied_index_; }

  // Fills an empty store from tables or a snapshot: load() in any order, then finish_load() once.
  void load(Object object);
  // Runs each job once, in any order or concurrently, and returns when all have ended.
  using RunJobs = std::function<void(const std::vector<std::function<void()>>&)>;
  // kDataLoss naming the first object that does not fit the others; the store is then unusable.
  // Without `run_jobs`, the calling thread builds all indexes.
  Status finish_load(uint64_t applied_index, const RunJobs& run_jobs = {});
  // Every object, in an order that depends on nothing but them.
  void for_each(const std::function<void(const Object&)>& visit) const;
  std::vector<Object> objects() const;

  const Cluster* cluster() const { return cluster_ ? &*cluster_ : nullptr; }

  // network() and networks() include the removed networks whose tasks are still stopping.
  const Network* network(const NetworkId& id) const;
  const std::set<NetworkId>& retired_networks() const { return retired_; }
  const std::set<NetworkId>& updating_networks() const { return updating_; }
  // By name, then id, then unique prefix of an id. kNotFound, kConflict (ambiguous).
  Result<const Network*> find_network(std::string_view text) const;
  std::vector<const Network*> networks() const;  // by name
  std::vector<SubnetUsage> usage(const NetworkId& id, WallTime now) const;
  // Returns the first time after `now` at which an address of the network leaves its quarantine.
  std::optional<WallTime> next_quarantine_end(const NetworkId& id, WallTime now) const;

  const Endpoint* endpoint(const EndpointId& id) const;
  // By name in `network`, then id, then unique prefix of an id. With an empty `network` the name
  // must be unique among all. kNotFound, kConflict (ambiguous, naming the networks).
  Result<const Endpoint*> find_endpoint(const NetworkId& network, std::string_view text) const;
  std::vector<const Endpoint*> endpoints() const;                          // by id
  std::vector<const Endpoint*> endpoints_of(const NetworkId& id) const;    // by name
  std::vector<const Endpoint*> endpoints_of_node(const NodeId& id) const;  // by id
  size_t endpoint_count() const { return endpoints_.size(); }
  // Of all kinds, about.
  size_t object_count() const {
    return services_.size() + tasks_.size() + endpoints_.size() + nodes_.size() + networks_.size() +
           resting_.size() + handled_.size() + files_.size() + superseded_files_.size() +
           slot_records_.size() + histories_.size() + moves_.size() + node_copies_.size() + 1;
  }

  const Service* service(const ServiceId& id) const;
  // By name, then id, then unique prefix of an id. kNotFound, kConflict (ambiguous).
  Result<const Service*> find_service(std::string_view text) const;
  std::vector<const Service*> services() const;  // by name
  // Removed services and nodes that tasks still refer to. They are not stored, so no command's
  // outcome may depend on them, and a loaded store has none.
  const std::map<NodeId, Node>& former_nodes() const { return former_nodes_; }
  const std::map<ServiceId, Service>& removed_services() const { return removed_services_; }
  std::vector<const Endpoint*> vips_of(const ServiceId& id) const;  // at most one on a network
  const Task* task(const TaskId& id) const;
  // By id, then unique prefix of an id. kNotFound, kConflict (ambiguous).
  Result<const Task*> find_task(std::string_view text) const;
  // Also of a service that is removed: what is still there of it. By id, as the next.
  std::vector<const Task*> tasks_of(const ServiceId& id) const;
  std::vector<const Task*> tasks_of_node(const NodeId& id) const;
  size_t task_count() const { return tasks_.size(); }
  std::vector<const Endpoint*> endpoints_of_task(const TaskId& id) const;
  using SlotRecords = std::map<std::pair<std::string, uint32_t>, SlotRecord>;
  const SlotRecords& slot_records() const { return slot_records_; }  // by service name and slot
  std::vector<const SlotRecord*> slot_records_of(const std::string& service) const;
  const Service* service_named(const std::string& name) const;
  const std::map<std::string, ProjectHistory>& histories() const { return histories_; }
  const std::map<std::string, DataMove>& moves() const { return moves_; }  // by ID
  // Returns the move of the service that is under way, or null.
  const DataMove* move_of(const ServiceId& service) const;
  // The network by which published ports lead to tasks; null: there is none.
  const Network* ingress() const { return network(ingress_); }

  const TaskFile* file(const TaskFileId& id) const;
  // The newest or a superseded version. Returns null if that version is no longer stored.
  const TaskFile* file(const TaskFileId& id, uint64_t data_version) const;
  // By id, then name, then unique prefix of an id, as Docker. kNotFound, kConflict (ambiguous).
  Result<const TaskFile*> find_file(FileKind kind, std::string_view text) const;
  std::vector<const TaskFile*> files(FileKind kind) const;  // by name
  size_t file_bytes() const { return file_bytes_; }         // the data of all

  const Node* node(const NodeId& id) const;
  // By id, then unique hostname, then unique prefix of an id. kNotFound, kConflict (ambiguous).
  // A host that joined again leaves a down node with its hostname. `counted` says which of those
  // make the hostname ambiguous, for a command that may be meant for them.
  enum class DownNamesakes { kNone, kManagers, kAll };
  Result<const Node*> find_node(std::string_view text,
                                DownNamesakes counted = DownNamesakes::kNone) const;
  std::vector<const Node*> nodes() const;  // by id
  // The last reports of the nodes that have any copy.
  const std::map<NodeId, NodeCopies>& node_copies() const { return node_copies_; }
  // Returns null if the node has not reported a copy of that volume or path.
  const DataCopy* copy_on(const NodeId& node, std::string_view name) const;
  // Returns the nodes whose Node::recovery is not empty.
  const std::set<NodeId>& recovering_nodes() const { return recovering_; }
  const std::unordered_map<uint64_t, NodeId>& raft_members() const { return raft_ids_; }
  // Return the oldest versions that are known to have the current spec. After the store was loaded,
  // those are the loaded versions. Managers may therefore differ, and apply() must not use them.
  uint64_t spec_version(const Node& node) const;
  uint64_t cluster_spec_version() const { return cluster_spec_version_; }
  size_t manager_count() const { return managers_; }
  // Decides Command::reuse_quarantined before a proposal. It is true only if the operation could
  // run out of free addresses. `pending` is the sum of addresses_needed() over the proposals not
  // yet applied.
  bool needs_address_reuse(const Operation& operation, uint64_t pending = 0) const;
  // Decides Command::avoided before a proposal.
  std::set<Ip> addresses_to_avoid(const Operation& operation) const;
  // Returns how many addresses of one family the operation allocates at most in one network.
  static uint64_t addresses_needed(const Operation& operation);
  // What became of a request that is tried (again: `since` is not 0; see Command). Nothing: it was
  // not carried out so far. kDeadlineExceeded: it was tried so long ago that it is not known.
  Result<std::optional<HandledRequest>> handled(const std::string& request, uint64_t since) const;
  // Whether it was removed and a certificate of it may still be valid.
  bool was_removed(const NodeId& id) const { return removed_nodes_.contains(id); }
  // The hostname, else the id's first 12 characters: how messages name a node.
  std::string node_name(const NodeId& id) const;

 private:
  struct NetworkState {
    explicit NetworkState(Network n) : network(std::move(n)), addresses(network) {}
    Network network;
    AddressSpace addresses;
    // By name. The node's ID follows a name that is unique only on its host.
    std::map<std::string, const Endpoint*> endpoints;
    // By the name in lower case, as DNS compares it, unless that is the key in `endpoints`.
    std::multimap<std::string, const Endpoint*> by_folded_name;
    std::unordered_set<Mac> macs;
    std::set<ServiceId> services;  // whose tasks are to be on it
  };
  struct Publishers {
    // These have the port on every node. Several need an address each.
    std::map<ServiceId, std::optional<Ip>> ingress;
    std::set<ServiceId> host;  // have it where their tasks are
    bool empty() const { return ingress.empty() && host.empty(); }
  };
  struct IdOrder {
    bool operator()(const auto* a, const auto* b) const { return a->id < b->id; }
  };
  template <typename T>
  using ById = std::set<const T*, IdOrder>;
  // Orders by name and then by id. A name alone finds all endpoints that have it.
  struct NameOrder {
    using is_transparent = void;
    bool operator()(const Endpoint* a, const Endpoint* b) const {
      const int order = a->spec.name.compare(b->spec.name);
      return order != 0 ? order < 0 : a->id < b->id;
    }
    bool operator()(const Endpoint* a, std::string_view b) const { return a->spec.name < b; }
    bool operator()(std::string_view a, const Endpoint* b) const { return a < b->spec.name; }
  };
  class EndpointLoader;  // load.cc
  using Rest = std::tuple<WallTime, NetworkId, Ip>;

  struct Context {
    uint64_t index = 0;
    const std::string& request;
    WallTime now;
    uint64_t seed = 0;
    bool reuse_quarantined = false;
    std::set<Ip> avoided{};
  };
  struct Plan {
    Answer answer;
    std::vector<Change> changes;
  };

  Result<Plan> plan(const Command& command, uint64_t index) const;
  Result<Plan> plan(const InitCluster& op, const Context& context) const;
  Result<Plan> plan(const CreateNetwork& op, const Context& context) const;
  Result<Plan> plan(const UpdateNetwork& op, const Context& context) const;
  Result<Plan> plan(const RemoveNetwork& op, const Context& context) const;
  Result<Plan> plan(const RetireNetwork& op, const Context& context) const;
  Result<Plan> plan(const AttachEndpoint& op, const Context& context) const;
  Result<Plan> plan(const DetachEndpoint& op, const Context& context) const;
  Result<Plan> plan(const RenameEndpoint& op, const Context& context) const;
  Result<Plan> plan(const CreateNode& op, const Context& context) const;
  Result<Plan> plan(const UpdateNode& op, const Context& context) const;
  Result<Plan> plan(const RemoveNode& op, const Context& context) const;
  Result<Plan> plan(const RecoverNode& op, const Context& context) const;
  Result<Plan> plan(const RecordCopies& op, const Context& context) const;
  Result<Plan> plan(const RotateJoinToken& op, const Context& context) const;
  Result<Plan> plan(const RotateGossipKey& op, const Context& context) const;
  Result<Plan> plan(const SetUnlockKey& op, const Context& context) const;
  Result<Plan> plan(const SetHeartbeat& op, const Context& context) const;
  Result<Plan> plan(const StartCaRotation& op, const Context& context) const;
  Result<Plan> plan(const FinishCaRotation& op, const Context& context) const;
  Result<Plan> plan(const SetCertificateGrace& op, const Context& context) const;
  Result<Plan> plan(const RaiseClusterVersion& op, const Context& context) const;
  Result<Plan> plan(const SetClusterSettings& op, const Context& context) const;
  // plan_service.cc
  Result<Plan> plan(const CreateService& op, const Context& context) const;
  Result<Plan> plan(const UpdateService& op, const Context& context) const;
  Result<Plan> plan(const RemoveService& op, const Context& context) const;
  Result<Plan> plan(const RelocateServices& op, const Context& context) const;
  Result<Plan> plan(const RecordRelease& op, const Context& context) const;
  Status check_networks(const ServiceSpec& spec) const;
  Result<std::vector<ServicePort>> publish(const ServiceSpec& spec, const Service* before) const;
  Status plan_vips(const Service& service, const Context& context, Plan& plan) const;
  // task_changes.cc
  Result<Plan> plan(const ChangeTasks& op, const Context& context) const;
  Result<Plan> plan(const MoveTasks& op, const Context& context) const;
  Result<Plan> plan(const ReportTasks& op, const Context& context) const;
  // Carries out what was planned, task by task: each finds the addresses that are left.
  void carry_out(const ChangeTasks& op, const Context& context, std::vector<Change>& changes);
  // What it takes is added to `changes`, which are of this task alone.
  void end_task(const TaskId& id, TaskState desired, const Context& context,
                std::vector<Change>& changes) const;
  void place_task(const Service& service, const PlacedTask& placed, Rng& rng,
                  const Context& context, std::vector<Change>& changes) const;

  // slot_records.cc
  Result<Plan> plan(const RecordSlots& op, const Context& context) const;
  void plan_slots(const std::vector<SlotRecord>& slots, const Context& context, Plan& plan) const;
  // Enforces kMaxSlotRecords after a command that wrote a record or removed a service.
  void erase_surplus_slots(std::vector<Change>& changes);

  // data_move_records.cc
  Status plan_data_move(DataMove move, const Context& context, Plan& plan) const;
  Status check_not_moving(const Service& service) const;

  // plan_file.cc
  Result<Plan> plan(const CreateFile& op, const Context& context) const;
  Result<Plan> plan(const RemoveFile& op, const Context& context) const;
  Result<Plan> plan(const SetFileLabels& op, const Context& context) const;
  Result<Plan> plan(const SetFileData& op, const Context& context) const;
  // Updates the services that use the file, which is already committed.
  void carry_out(const SetFileData& op, const Context& context, std::vector<Change>& changes);
  // Erases the superseded versions that have lost their last pin.
  void erase_unpinned_files(std::vector<Change>& changes);
  Status check_files(const ServiceSpec& spec) const;
  bool needs_file(const Service& service, const TaskFileId& id) const;

  Plan plan_again(const HandledRequest& handled, const Operation& operation) const;
  void remember_removal(const std::string& request, const NetworkId& id, uint64_t index,
                        std::vector<Change>& changes) const;
  Status check_name_is_free(const NetworkState& state, const EndpointSpec& spec, const NodeId& node,
                            const EndpointId& self) const;
  Status check_single_host(const NetworkState& state, const EndpointSpec& spec,
                           const NodeId& node) const;
  // Returns the networks on which the operation may allocate addresses.
  std::vector<const NetworkState*> allocating_networks(const Operation& operation) const;
  Status check_attach(const AttachEndpoint& op, const NetworkState*& state) const;
  Status check_node_update(const Node& before, const Node& after) const;
  // An endpoint with an address of each family and a MAC; `changes` get it and what goes with it.
  Result<Endpoint> lease(const NetworkState& state, Endpoint endpoint, Rng& rng,
                         const Context& context, std::vector<Change>& changes) const;
  // Where an endpoint is, for refusals: "node h1", "service".
  std::string place_of(const Endpoint& endpoint) const;
  void plan_release(const Endpoint& endpoint, WallTime now, std::vector<Change>& changes) const;
  Error in_use(const NetworkState& state) const;
  void plan_erase(const NetworkState& state, uint64_t index, std::vector<Change>& changes) const;
  // Erases the retired networks that have lost their last endpoint.
  void erase_unused_retired(std::vector<Change>& changes);
  std::vector<Change> plan_expiry(WallTime now) const;
  std::optional<Cluster> without_expired_nodes(WallTime now) const;

  void note_removals(const std::vector<Change>& changes);
  void commit(const Change& change);
  void put(const Cluster& cluster);
  void put(const Network& network);
  void put(const Endpoint& endpoint);
  void put(const Node& node);
  void put(const NodeCopies& report) { node_copies_[report.node] = report; }
  void put(const Quarantined& quarantined);
  void put(const AddressCursor& cursor);
  void put(const HandledRequest& handled);
  void put(const Service& service);
  void put(const Task& task);
  void put(const TaskFile& file);
  void put(const SlotRecord& record);
  void put(const ProjectHistory& history) { histories_[history.project] = history; }
  void put(const DataMove& move) { moves_[move.id] = move; }
  // These take the object that the store holds, and are fastest if it sorts after all others.
  void index_owners(const Endpoint& endpoint);
  void index_owners(const Task& task);
  bool index_name(NetworkState& state, const Endpoint& endpoint);  // false: the name is taken
  void unindex(const Network& network);
  void erase(const Cluster& cluster);
  void erase(const Network& network);
  void erase(const Endpoint& endpoint);
  void erase(const Node& node);
  void erase(const NodeCopies& report) { node_copies_.erase(report.node); }
  void erase(const Quarantined& quarantined);
  void erase(const AddressCursor& cursor);
  void erase(const HandledRequest& handled);
  void erase(const Service& service);
  void erase(const Task& task);
  void erase(const TaskFile& file);
  void erase(const SlotRecord& record);
  void erase(const ProjectHistory& history) { histories_.erase(history.project); }
  void erase(const DataMove& move) { moves_.erase(move.id); }

  Status check_port_free(const ServicePort& port, const ServiceId& self) const;
  static Error does_not_fit(const std::string& what);
  Status check_loaded(const Object& object) const;
  NetworkState& state_of(const NetworkId& id);
  const NetworkState* find_state(const NetworkId& id) const;

  uint64_t applied_index_ = 0;
  std::optional<Cluster> cluster_;
  std::map<NetworkId, NetworkState> networks_;
  std::map<EndpointId, Endpoint> endpoints_;
  std::map<NodeId, Node> nodes_;
  std::map<NodeId, NodeCopies> node_copies_;
  std::map<uint64_t, HandledRequest> handled_;  // by index
  std::map<ServiceId, Service> services_;
  std::map<ServiceId, Service> removed_services_;
  std::map<NodeId, Node> former_nodes_;
  std::map<TaskId, Task> tasks_;
  SlotRecords slot_records_;
  std::map<std::string, ProjectHistory> histories_;  // by project
  std::map<std::string, DataMove> moves_;
  std::map<TaskFileId, TaskFile> files_;
  std::map<std::pair<TaskFileId, uint64_t>, TaskFile> superseded_files_;  // by ID and data version
  // Endpoints and tasks are most of a state. They wait in the map nodes in which they will stay.
  std::vector<std::map<EndpointId, Endpoint>::node_type> loading_endpoints_;
  std::vector<std::map<TaskId, Task>::node_type> loading_tasks_;
  std::vector<Object> loading_;  // the others

  std::map<std::string, NetworkId> network_names_;
  std::set<NetworkId> retired_;   // the networks for which is_removed() is true
  std::set<NetworkId> updating_;  // the networks whose update is running
  SubnetIndex subnets_;
  VniPool vnis_;
  // cluster_->next_vni follows from the network that drew last and from the cluster's record,
  // whichever is newer: its version. So drawing a VNI writes no cluster record.
  uint64_t vni_drawn_at_ = 0;
  std::set<const Endpoint*, NameOrder> endpoint_names_;
  std::unordered_map<NodeId, ById<Endpoint>> endpoints_by_node_;
  std::map<std::string, ServiceId> service_names_;
  std::map<std::pair<FileKind, std::string>, TaskFileId> file_names_;
  size_t file_bytes_ = 0;
  std::unordered_map<ServiceId, ById<Task>> tasks_by_service_;
  std::unordered_map<NodeId, ById<Task>> tasks_by_node_;
  std::unordered_map<TaskId, ById<Endpoint>> endpoints_by_task_;
  std::unordered_map<ServiceId, ById<Endpoint>> vips_by_service_;
  std::map<std::pair<Protocol, uint16_t>, Publishers> published_;
  std::set<std::pair<std::string, NodeId>> hostnames_;
  std::unordered_map<uint64_t, NodeId> raft_ids_;
  std::unordered_map<NodeId, uint64_t> node_spec_versions_;
  uint64_t cluster_spec_version_ = 0;
  std::set<NodeId> recovering_;
  std::unordered_set<NodeId> removed_nodes_;
  std::set<Rest> resting_;
  std::unordered_map<NetworkId, NetworkState*> network_index_;  // what networks_ holds
  std::unordered_map<std::string, uint64_t> handled_by_id_;     // -> index
  std::unordered_map<NetworkId, uint64_t> removed_networks_;    // -> index, in handled_
  NetworkId ingress_;                                           // the network that is, if any
  size_t managers_ = 0;  // nodes whose desired role is manager
};

}  // namespace shoal::manager
