// A node's complete assignments consist of parts, and the digest of its bytes names each part.
//
// A worker that registers offers the digests of the parts that it has. The leader sends only the
// other parts, and names the offered ones that are outdated. The worker thus ends up with exactly
// the leader's bytes, whatever history either of them has. If the two ever split or encode the
// assignments differently, the leader only sends more.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "model/session_messages.h"

namespace shoal::manager {

// A worker offers at most this many parts, which take 256 KiB. It receives any others again.
inline constexpr size_t kMaxOfferedParts = 16384;
// A network's identities are listed in the order of their IDs. An identity has less than 1 KiB.
inline constexpr size_t kIdentitiesPerMessage = 1024;

using PartDigest = std::array<uint8_t, 16>;
using PartOffer = std::vector<PartDigest>;

struct AssignmentPart {
  PartDigest digest{};
  std::string bytes;  // a ManagerMessage that has nothing but lists of assignments
};
using PartPtr = std::shared_ptr<const AssignmentPart>;
using PartList = std::vector<PartPtr>;
// A shell supplies it, because pure code cannot use Protobuf.
using EncodePart = PartPtr (*)(const Assignments&);

// Returns the fields that every worker learns of every node.
Node peer_view(const Node& node);

// Adds a part for each file, endpoint and task of `own`.
void add_own_parts(Assignments own, EncodePart encode, PartList& out);

struct PartDifference {
  std::vector<uint32_t> outdated;  // positions in the offer
  std::vector<PartList> messages;  // the parts that were not offered; at least one message
};
// Only a message with a single part can exceed `message_bytes`.
PartDifference compare_parts(const PartList& current, const PartOffer& offer, size_t message_bytes);

// SharedParts encodes the objects that all nodes receive, and keeps each part until it changes.
class SharedParts {
 public:
  struct Objects {
    std::vector<const Node*> nodes;  // in the order of their IDs
    std::vector<const Network*> networks;
    std::vector<const ServiceView*> services;
  };

  explicit SharedParts(EncodePart encode) : encode_(encode) {}

  void node_changed(const NodeId& id);
  void network_changed(const NetworkId& id);
  void service_changed(const ServiceId& id);
  void backend_changed(const ServiceId& service, const TaskId& task);
  void clear() { *this = SharedParts(encode_); }

  // Encodes missing parts with about `budget` objects. The budget grows with each call that does
  // not finish, so that steady changes cannot outrun it.
  void refresh(const Objects& objects, size_t budget);
  bool is_current() const { return current_; }
  // The list is complete only if is_current().
  const PartList& parts() const { return parts_; }
  // Encodes a message once for as long as its owner keeps it.
  PartPtr part_of(const SharedNews& message);

 private:
  void forget(const std::string& key);
  void list(const std::string& key, const std::function<void(Assignments&)>& fill);
  void list_service(const ServiceView& view);

  EncodePart encode_;
  std::map<std::string, PartPtr> cache_;
  std::map<SharedNews, PartPtr> messages_;
  PartList parts_;
  bool current_ = false;
  size_t unfinished_calls_ = 0;
  size_t budget_ = 0;
};

}  // namespace shoal::manager
