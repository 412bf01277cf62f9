// A node's complete assignments consist of parts, and the digest of its bytes names each part.
//
// A worker that registers offers the digests of the parts that it has. The leader sends only the
// other parts, and names the offered ones that are outdated. The worker thus ends up with exactly
// the leader's bytes, whatever history either of them has. If the two ever split or encode the
// assignments differently, the leader only sends more.
//
// Networks, services and backends are offered in groups (part_groups.h). If the leader confirms a
// group, the worker leaves that group's objects as they are.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <vector>

#include "model/part_groups.h"

namespace shoal::manager {

// A worker offers at most this many parts, which take 256 KiB. It receives any others again.
inline constexpr size_t kMaxOfferedParts = 16384;
// A network's identities are listed in the order of their IDs. An identity has less than 1 KiB.
inline constexpr size_t kIdentitiesPerMessage = 1024;

using PartOffer = std::vector<PartDigest>;

// Returns the fields that every worker learns of every node.
Node peer_view(const Node& node);

// Adds a part for each file, endpoint, task and backend of `own`.
void add_own_parts(Assignments own, EncodePart encode, PartList& out);

// Nodes share a part if their IDs begin alike. `nodes` is in the order of the IDs.
PartList node_parts(const std::vector<const Node*>& nodes, EncodePart encode);

struct PartDifference {
  std::vector<uint32_t> outdated;  // positions in the offer
  std::vector<PartList> messages;  // the parts that were not offered; at least one message
  size_t compared = 0;
};
// Only a message with a single part can exceed `message_bytes`.
PartDifference compare_parts(const PartList& current, const PartOffer& offer, size_t message_bytes);

// SharedParts encodes the objects that all nodes receive, and keeps each part until it changes. It
// is the leader's.
class SharedParts {
 public:
  // The last two return null for an object that does not exist.
  struct Source {
    std::function<std::vector<const Node*>()> nodes;
    std::function<const Network*(const NetworkId&)> network;
    std::function<const ServiceView*(const ServiceId&)> view;
  };

  // Without `encode`, it keeps nothing.
  SharedParts(EncodePart encode, Source source) : encode_(encode), source_(std::move(source)) {}

  void nodes_changed() { nodes_.clear(); }
  void network_changed(const NetworkId& id) { outdated_.insert({id}); }
  // This includes the service's backends.
  void service_changed(const ServiceId& id) { outdated_.insert({id}); }
  void backend_changed(const ServiceId& service, const TaskId& task) {
    outdated_.insert({service, task});
  }
  void clear() { *this = SharedParts(encode_, source_); }

  // Encodes about `budget` changed objects. The budget grows with each call that does not finish,
  // so that steady changes cannot outrun it.
  void refresh(size_t budget);
  bool is_current() const { return outdated_.empty(); }
  // A group that `offer` has is one part. The list is complete only if is_current().
  PartList parts(PartOffer offer);
  // Encodes a message once for as long as its owner keeps it.
  PartPtr part_of(const SharedNews& message);
  void drop_messages() { messages_.clear(); }

 private:
  void renew(const PartGroups::Key& key);

  EncodePart encode_;
  Source source_;
  PartList nodes_;
  PartGroups groups_{encode_, true};
  std::set<PartGroups::Key> outdated_;
  std::map<SharedNews, PartPtr> messages_;
  size_t unfinished_calls_ = 0;
};

}  // namespace shoal::manager
