// What sessions are told: complete at first, then what changed.
#include <algorithm>
#include <array>
#include <utility>

#include "manager/dispatcher/dispatcher.h"
#include "model/nat.h"
#include "model/node_removal.h"
#include "model/task_conditions.h"

namespace shoal::manager {
namespace {

// While many sessions wait for admission, backends change only this often. Each change outdates a
// group of every waiting node's offer.
constexpr Duration kSpacingWhileAdmitting = std::chrono::milliseconds(250);

// About what they take in a message.
size_t size_of(const std::vector<std::string>& texts) {
  size_t size = 0;
  for (const std::string& text : texts) size += text.size() + 4;
  return size;
}
size_t size_of(const Labels& labels) {
  size_t size = 0;
  for (const auto& [key, value] : labels) size += key.size() + value.size() + 8;
  return size;
}
size_t size_of(const ServiceView& view) {
  constexpr size_t kId = 32;
  constexpr size_t kAddresses = 80;  // one of each family, and the network's id
  size_t size = view.ports.size() * kId + view.stack.size();
  for (const auto* rules : {&view.policy.in, &view.policy.out, &view.policy.published}) {
    if (*rules) size += (*rules)->size();
  }
  for (const auto& network : view.networks) size += kAddresses + size_of(network.aliases);
  for (const auto& backend : view.backends) size += 2 * kId + backend.addresses.size() * kAddresses;
  return size;
}
size_t size_of(const AssignedTask& task) {
  constexpr size_t kPort = 32;
  size_t size = task.spec.container.size() + size_of(task.service_labels);
  size += task.host_ports.size() * kPort + size_of(task.earlier_containers);
  if (const auto& login = task.registry_credentials) {
    size += login->username.size() + login->password.size() + login->identity_token.size();
  }
  for (const NetworkUse& use : task.spec.networks) {
    size += size_of(use.aliases) + size_of(use.driver_options);
  }
  return size;
}

// Lists of any length, as messages of kMaxListed objects.
class Parts {
 public:
  // Where the next object goes; `bytes` for what may be large.
  Assignments& next(size_t bytes = 0) {
    if (parts_.empty() || listed_ == kMaxListed || bytes_ + bytes > kMaxListedBytes) {
      parts_.emplace_back();
      listed_ = bytes_ = 0;
    }
    ++listed_;
    bytes_ += bytes;
    return parts_.back();
  }
  // An edit is small, and each message costs the leader a write to every node, so several edits
  // count as one object.
  void add(BackendEdit edit) {
    constexpr size_t kEditsPerObject = 8;
    const bool joins = !parts_.empty() && parts_.back().backend_edits.size() % kEditsPerObject != 0;
    (joins ? parts_.back() : next()).backend_edits.push_back(std::move(edit));
  }
  std::vector<Assignments> own() && { return std::move(parts_); }
  std::vector<SharedNews> shared() && {
    std::vector<SharedNews> out;
    for (Assignments& part : parts_) {
      out.push_back(std::make_shared<const Assignments>(std::move(part)));
    }
    return out;
  }

 private:
  size_t listed_ = 0;  // by the last part
  size_t bytes_ = 0;
  std::vector<Assignments> parts_;
};

}  // namespace

void Dispatcher::applied(const std::vector<Change>& changes, Instant now) {
  if (!leading_) return;
  for (const Change& change : changes) note_change(change, now);
  follow_recovery(changes);
}

void Dispatcher::note_change(const Change& change, Instant now) {
  views_.note(change);
  if (const auto* node = std::get_if<Node>(&change.object)) {
    note_node(*node, change.removed, now);
  } else if (std::holds_alternative<Cluster>(change.object)) {
    if (cluster_version(store_) != common_.cluster_version) {
      close_outdated_streams();
      for (const Service* each : store_.services()) adopt_volumes(*each);
    }
    common_stale_ = true;
    for (const NodeId& held : liveness_.settings_changed(now)) reconsider(held);
  } else if (const auto* network = std::get_if<Network>(&change.object)) {
    changed_.networks.insert(network->id);
  } else if (const auto* endpoint = std::get_if<Endpoint>(&change.object)) {
    note_identity(*endpoint, change.removed);
    const auto owner = by_node_.find(endpoint->node_id);
    if (owner == by_node_.end()) return;
    Session& session = sessions_.at(owner->second);
    session.endpoints.insert(endpoint->id);
    if (!session.writing) dirty_.insert(owner->second);
  } else if (const auto* task = std::get_if<Task>(&change.object)) {
    if (change.removed || task->is_over()) gate_.forget(task->id);
    tell_node_of(*task);
  } else if (const auto* service = std::get_if<Service>(&change.object)) {
    resend_credentials(*service);
    resend_health_rules(*service);
    adopt_volumes(*service);
    recovery_reports_.review();
  }
}

void Dispatcher::note_node(const Node& node, bool removed, Instant now) {
  const auto known = public_.find(node.id);
  board_.note_changed();
  nat_.node_changed(node.id);
  version_raiser_.review();
  if (removed) {
    const Error error = node_removed_error(node.id, *store_.cluster());
    board_.report(node.id, {});
    for (const auto& [stream, claim] : std::map(claims_)) {
      if (sessions_.at(stream).node != node.id) continue;
      close(stream, error);
    }
    liveness_.forget(node.id);
    registrations_.erase(node.id);
    wishes_.erase(node.id);
    gate_.give_up(node.id);
    if (const auto session = by_node_.find(node.id); session != by_node_.end()) {
      close(session->second, error);
    }
    if (known == public_.end()) return;
    public_.erase(known);
  } else {
    registrations_.try_emplace(node.id);
    liveness_.watch(node, now);
    wishes_.insert(node.id);  // the answer to a proposal, or a wish of someone else
    if (const auto session = by_node_.find(node.id); session != by_node_.end()) {
      sessions_.at(session->second).cluster_dirty = true;
      if (!sessions_.at(session->second).writing) dirty_.insert(session->second);
    }
    if (known != public_.end() && known->second == public_part(node)) return;
    public_[node.id] = public_part(node);
  }
  common_stale_ = true;
  shared_parts_.nodes_changed();
  (removed ? changed_.nodes : held_nodes_).insert(node.id);
}

// Everyone gets ClusterInfo again when the part that is the same for all changed.
void Dispatcher::refresh_common() {
  common_stale_ = false;
  const Cluster* cluster = store_.cluster();
  if (cluster == nullptr) return;
  ClusterInfo info;
  info.cluster_id = cluster->id;
  info.gossip_keys = cluster->gossip_keys;
  info.data_path_port = cluster->data_path_port;
  info.encrypt_by_default = cluster->encrypt_by_default;
  info.encryption_waits_for = encryption_.waits_for();
  info.cluster_version = cluster_version(store_);
  info.root_certificates = cluster->trusted_roots();
  const auto& removed = cluster->removed_nodes;
  for (size_t i = removed.size() - std::min(removed.size(), kMaxRemovedNodesTold);
       i < removed.size(); ++i) {
    info.removed_nodes.push_back(removed[i].id);
  }
  std::vector<HostPort> extra;
  for (const Node* node : store_.nodes()) {
    if (node->spec.role == Role::kManager) {
      Node view = peer_view(*node);
      view.raft_id = node->raft_id;
      view.version = 0;                     // compared below: only what is told counts
      view.description.tunnel_key.clear();  // the catalogue has it
      view.description.state_version = 0;
      view.spec.labels.clear();
      info.managers.push_back(std::move(view));
      if (node->addresses.gossip) info.gossip_seeds.push_back(*node->addresses.gossip);
    } else if (node->addresses.gossip && extra.size() < kMaxExtraSeeds) {
      extra.push_back(*gossip_address_of(node->addresses));
    }
  }
  info.gossip_seeds.insert(info.gossip_seeds.end(), extra.begin(), extra.end());
  if (info == common_) return;
  common_ = std::move(info);
  for (auto& [stream, session] : sessions_) {
    if (!session.registered) continue;
    session.cluster_dirty = true;
    if (!session.writing) dirty_.insert(stream);
  }
}

ClusterInfo Dispatcher::info_for(const NodeId& id) const {
  ClusterInfo info = common_;
  if (const Node* node = store_.node(id)) {
    info.node = *node;
    info.warnings = board_.for_status(*node);
    info.checking_nat = nat_.is_checking(*node);
    if (const auto refused = nat_.refused_manager(id)) info.node.addresses.nat_address = refused;
  }
  return info;
}

// A change is added once to each backlog, however many sessions share that.
void Dispatcher::begin_round(Instant now) {
  if (changed_.empty() && (held_nodes_.empty() || now < broadcasts_.next())) return;
  changed_.nodes.merge(held_nodes_);
  held_nodes_.clear();
  broadcasts_.sent(by_node_.size(), now);
  const bool admitting = admissions_.waiting() > AdmissionQueue::kMaxInFlight;
  admitting_until_ = admitting ? now + kSpacingWhileAdmitting : Instant();
  everything_.clear();
  for (const NetworkId& id : changed_.networks) shared_parts_.network_changed(id);
  for (const ServiceId& id : changed_.services) shared_parts_.service_changed(id);
  for (const auto& [service, tasks] : changed_.backends) {
    for (const TaskId& task : tasks) shared_parts_.backend_changed(service, task);
  }
  std::erase_if(backlogs_, [](const auto& each) { return each.expired(); });
  for (const std::weak_ptr<Backlog>& each : backlogs_) {
    const std::shared_ptr<Backlog> older = each.lock();
    older->changed.add(changed_);
    older->news.reset();
  }
  const auto round = std::make_shared<Backlog>();
  round->changed = std::exchange(changed_, {});
  backlogs_.push_back(round);
  for (auto& [stream, session] : sessions_) {
    if (!session.registered || session.greet) continue;
    if (!session.missed) session.missed = round;
    unwritten_.insert(stream);
    session.services_due = session.services_due || round->changed.has_services();
    if (!session.writing) dirty_.insert(stream);
  }
}

void Dispatcher::pace_broadcasts(Instant now) {
  broadcasts_.set_unwritten(unwritten_.size(), now);
  views_.hold_until(std::max(broadcasts_.next(), admitting_until_));
}

std::vector<Told> Dispatcher::announce(Session& session) {
  std::vector<Told> out;
  if (!session.registered || std::exchange(session.announced, true)) return out;
  std::array<uint8_t, 16> random;
  rng_.fill(random);
  const bool asks = session.holdings == HoldingsStage::kAsked;
  out.push_back({Registered{id_from_random(random), period(), false, asks}, nullptr});
  return out;
}

Dispatcher::Send Dispatcher::batch(StreamId stream, Instant now) {
  Session& session = sessions_.at(stream);
  Send send{stream, announce(session)};
  std::vector<Told>& out = send.messages;
  if (!session.tasks.empty()) liveness_.expect_answer(session.node, now);
  session.writes_tasks = session.greet || !session.tasks.empty();
  if (session.greet || session.cluster_dirty) {
    ClusterInfo info = info_for(session.node);
    session.warnings = info.warnings;
    out.push_back({std::move(info), nullptr});
  }
  const auto& keys = common_.gossip_keys.keys;
  const bool new_keys = !keys.empty() && keys.back().id != session.sent_key;
  if (session.greet || new_keys) {
    const uint64_t round = gate_.begin_round(store_.applied_index());
    if (new_keys) {
      session.sent_key = keys.back().id;
      session.sent_key_round = round;
      session.services_due = true;
    }
  }
  std::vector<Told> assignments =
      session.greet && session.offer
          ? answer_offer(session, std::exchange(*session.offer, {}), send.parts)
          : assignments_for(session);
  if (new_keys && assignments.empty()) assignments.push_back({Assignments{}, nullptr});
  for (size_t i = 0; i < assignments.size(); ++i) {
    auto& message = std::get<Assignments>(assignments[i].message);
    message.complete = session.greet && i == 0;
    message.more = i + 1 < assignments.size();
    message.sequence = ++session.sequence;
    if (i == 0 && (session.greet || session.services_due)) {
      message.services_round = gate_.tell(session.node);
    }
    out.push_back(std::move(assignments[i]));
  }
  if (session.ack_due) out.push_back({HeartbeatAck{}, nullptr});
  for (ReadLogs& read : session.reads) out.push_back({std::move(read), nullptr});
  session.greet = session.cluster_dirty = session.ack_due = session.services_due = false;
  session.identities_due = false;
  session.missed = {};
  session.endpoints.clear();
  session.tasks.clear();
  session.backends.clear();
  session.reads.clear();
  return send;
}

std::vector<Told> Dispatcher::answer_offer(Session& session, const PartOffer& offer,
                                           PartDifference& difference) {
  PartList current = shared_parts_.parts(offer);
  const IdentityFeed::Batch identities = identities_.take(session.node, true);
  for (const SharedNews& each : identities.parts) current.push_back(shared_parts_.part_of(each));
  for (Assignments& own : own_lists(session)) add_own_parts(std::move(own), encode_part_, current);
  // A small message shows a worker on a slow link that its stream works.
  constexpr size_t kMessageBytes = 64U << 10;
  difference = compare_parts(current, offer, kMessageBytes);
  std::vector<Told> out(difference.messages.size(), Told{Assignments{}, nullptr});
  std::get<Assignments>(out.back().message).identities_round = identities.round;
  return out;
}

// What all are told first, then what is the node's own.
std::vector<Told> Dispatcher::assignments_for(Session& session) {
  std::vector<SharedNews> news;
  if (session.greet) {
    news = everything();
  } else if (session.missed) {
    if (!session.missed->news) session.missed->news = news_of(session.missed->changed);
    news = *session.missed->news;
  }
  std::vector<Assignments> own = own_lists(session);
  std::vector<Told> out;
  for (SharedNews& part : news) out.push_back({Assignments{}, std::move(part)});
  IdentityFeed::Batch identities = identities_.take(session.node, session.greet);
  for (SharedNews& part : identities.parts) out.push_back({Assignments{}, std::move(part)});
  if (out.empty() && (session.greet || identities.round != 0)) {
    out.push_back({Assignments{}, nullptr});
  }
  for (size_t i = 0; i < own.size(); ++i) {
    if (i > 0 || out.empty()) out.emplace_back();
    out.back().message = std::move(own[i]);
  }
  if (!out.empty()) std::get<Assignments>(out.back().message).identities_round = identities.round;
  return out;
}

const SharedNews& Dispatcher::large_view(const ServiceView& view) {
  SharedNews& news = large_views_[view.id];
  if (news == nullptr) {
    Assignments message;
    message.services.push_back(view);
    news = std::make_shared<const Assignments>(std::move(message));
  }
  return news;
}

std::vector<SharedNews> Dispatcher::news_of(const Common& changed) {
  Parts parts;
  std::vector<SharedNews> large;
  for (const NodeId& id : changed.nodes) {
    if (const Node* node = store_.node(id)) {
      parts.next().nodes.push_back(peer_view(*node));
    } else {
      parts.next().removed_nodes.push_back(id);
    }
  }
  for (const NetworkId& id : changed.networks) {
    if (const Network* network = store_.network(id)) {
      parts.next().networks.push_back(*network);
    } else {
      parts.next().removed_networks.push_back(id);
    }
  }
  std::set<ServiceId> whole = changed.services;
  for (const auto& [id, tasks] : changed.backends) {
    const ServiceView* view = views_.view(id);
    if (view == nullptr) whole.insert(id);
    if (whole.contains(id)) continue;
    for (const TaskId& task : tasks) {
      BackendEdit edit{id, task};
      const auto backend = view->backends.find(task);
      if (backend != view->backends.end()) edit.backend = *backend;
      parts.add(std::move(edit));
    }
  }
  for (const ServiceId& id : whole) {
    const ServiceView* view = views_.view(id);
    if (view == nullptr) {
      parts.next().removed_services.push_back(id);
    } else if (view->backends.size() > kSmallView) {
      large.push_back(large_view(*view));
    } else {
      parts.next(size_of(*view)).services.push_back(*view);
    }
  }
  std::vector<SharedNews> out = std::move(parts).shared();
  std::move(large.begin(), large.end(), std::back_inserter(out));
  return out;
}

const std::vector<SharedNews>& Dispatcher::everything() {
  if (everything_.empty()) {
    Parts parts;
    for (const Node* node : store_.nodes()) parts.next().nodes.push_back(peer_view(*node));
    for (const Network* network : store_.networks()) parts.next().networks.push_back(*network);
    for (const ServiceView* view : views_.views()) {
      parts.next(size_of(*view)).services.push_back(*view);
    }
    everything_ = std::move(parts).shared();
  }
  return everything_;
}

// Files and endpoints first: a task is never told before its addresses.
std::vector<Assignments> Dispatcher::own_lists(Session& session) const {
  Parts parts;
  // One that waits for its node to have room is nothing to the node yet.
  const auto is_there = [](const Task* task) {
    return task != nullptr && task->status.state != TaskState::kPending && !is_retired(*task);
  };
  if (session.greet) session.files.clear();
  if (session.greet || !session.tasks.empty()) {
    std::set<TaskFileId> wanted;
    for (const auto& [id, file] : files_of(session.node)) {
      wanted.insert(id);
      if (session.files.contains(id)) continue;
      parts.next(file->data.size()).files.emplace_back(*file).id = id;
    }
    for (const TaskFileId& id : session.files) {
      if (!wanted.contains(id)) parts.next().removed_files.push_back(id);
    }
    session.files = std::move(wanted);
  }
  const auto list = [&](const Task& task) {
    AssignedTask told = assigned(task);
    const size_t size = size_of(told);
    parts.next(size).tasks.push_back(std::move(told));
  };
  for (BackendEdit& edit : unshared_backends(session)) parts.add(std::move(edit));
  if (session.greet) {
    // The shared list can predate the held changes, which follow with the next broadcast.
    const Node* self = held_nodes_.contains(session.node) ? store_.node(session.node) : nullptr;
    if (self != nullptr) parts.next().nodes.push_back(peer_view(*self));
    for (const Endpoint* endpoint : store_.endpoints_of_node(session.node)) {
      parts.next().endpoints.push_back(*endpoint);
    }
    for (const Task* task : store_.tasks_of_node(session.node)) {
      if (is_there(task)) list(*task);
    }
    return std::move(parts).own();
  }
  for (const EndpointId& id : session.endpoints) {
    const Endpoint* endpoint = store_.endpoint(id);
    if (endpoint != nullptr && endpoint->node_id == session.node) {
      parts.next().endpoints.push_back(*endpoint);
    } else {
      parts.next().removed_endpoints.push_back(id);
    }
  }
  for (const TaskId& id : session.tasks) {
    if (const Task* task = store_.task(id); is_there(task)) {
      list(*task);
    } else {
      parts.next().removed_tasks.push_back(id);
    }
  }
  return std::move(parts).own();
}

}  // namespace shoal::manager
