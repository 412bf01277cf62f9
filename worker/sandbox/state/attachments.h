// This file defines the record of an endpoint, and the two formats of the file "attachments".
//
// A record is persisted before its endpoint is allocated (kIntent), and again when its interface
// exists (kAttached). After a crash, an intent is undone and an attachment is restored.
// The encoding is big-endian inside a frame, and every list is bounded.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/codec/bytes.h"
#include "base/types/id.h"
#include "base/types/ip.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "model/objects.h"
#include "worker/sandbox/state/frame.h"
#include "worker/types/state.h"

namespace shoal::worker {

// Format 1 of "attachments" is a PersistedState. shoald only reads it, to migrate it.
inline constexpr FrameKind kAttachmentsKind{
    {'S', 'H', 'A', 'T'}, 1, "the attachments of this node"};
// Format 2 holds only the gossip epoch. An older shoald refuses it. Without this file, that shoald
// would find no endpoints and remove their interfaces.
inline constexpr FrameKind kEpochKind{{'S', 'H', 'A', 'T'}, 2, "the gossip epoch of this node"};

// More than a host can run: a bridge has 1,023 ports, a host some tens of networks.
inline constexpr size_t kMaxAttachments = 16384;
// Leases to give back; they leave the list as soon as a manager answers.
inline constexpr size_t kMaxReleases = 65536;

// Identifies an endpoint in the terms of the runtime that asked for it (proto/external.proto).
struct EndpointOwner {
  std::string runtime;
  std::string group;
  std::string key;

  bool empty() const { return runtime.empty(); }
  friend auto operator<=>(const EndpointOwner&, const EndpointOwner&) = default;
};

struct EndpointNames {
  std::string name;
  std::vector<std::string> aliases;

  friend bool operator==(const EndpointNames&, const EndpointNames&) = default;
};

struct Attachment {
  enum class Phase : uint8_t { kIntent = 1, kAttached = 2 };

  Phase phase = Phase::kIntent;
  manager::Endpoint endpoint;  // before the lease: id, node_id and spec only
  std::string network_name;    // for people, also when the network is gone
  NamespaceRef space;
  std::string ifname;  // asked for, then as attached; empty: any
  uint32_t mtu = 0;

  // The remaining fields are set only for a container of another runtime.
  EndpointOwner owner;
  std::string reference;  // The runtime stores this text here.
  // As LocalEndpoint::handed_over. `space` is empty until `awaited_netns` is a namespace.
  bool handed_over = false;
  std::string awaited_netns;
  // `endpoint.spec` has the names that are in effect (worker/sandbox/external/name_policy.h).
  EndpointNames wanted_names;
  bool name_pending = false;  // The driver has not confirmed the name that is in effect.

  // The stack or Compose project of any container (model/container/project.h); may be empty.
  std::string project{};
  // The networks of its namespace have Docker's order (network_order.h), not that of their
  // attaches.
  bool ranked = false;
  // The cluster's generation when a leader last confirmed the lease. A local network has none, and
  // 0.5.0 stored none.
  std::optional<uint64_t> generation{};

  // The ingress endpoint has no namespace either, but it is never handed over.
  bool is_gate() const { return space.is_host() && !handed_over; }
  // The overlay's reconcile loop could not give this endpoint its interface back.
  bool is_pinned() const { return handed_over || is_gate(); }

  friend bool operator==(const Attachment&, const Attachment&) = default;
};

struct PersistedState {
  std::map<EndpointId, Attachment> attachments;
  std::set<EndpointId> releases;
  // Of gossip: grows with every start.
  uint64_t epoch = 0;

  friend bool operator==(const PersistedState&, const PersistedState&) = default;
};

// The file of one endpoint, for every driver.
inline constexpr FrameKind kEndpointKind{
    {'S', 'H', 'L', 'E'},
    1,
    "the record of an endpoint",
    "shoald restores it from its copy when it starts, or detaches the endpoint"};
// Format 2 begins with the owner's fields. A record without an owner stays in format 1, which an
// older shoald can read.
inline constexpr FrameKind kOwnedEndpointKind{kEndpointKind.magic, 2, kEndpointKind.noun,
                                              kEndpointKind.remedy};
// Format 3 is for a record with a project. It begins with the project and with a byte that says
// whether the owner's fields follow.
inline constexpr FrameKind kProjectEndpointKind{kEndpointKind.magic, 3, kEndpointKind.noun,
                                                kEndpointKind.remedy};
// Format 4 is for a record with a network policy, which an older shoald would not enforce. It
// begins with the policy, and continues like format 3.
inline constexpr FrameKind kPolicyEndpointKind{kEndpointKind.magic, 4, kEndpointKind.noun,
                                               kEndpointKind.remedy};
// Format 5 is for a ranked record. It holds a whole file of another format.
inline constexpr FrameKind kRankedEndpointKind{kEndpointKind.magic, 5, kEndpointKind.noun,
                                               kEndpointKind.remedy};
// Format 6 is for a record with a generation. A whole file of another format follows that number.
inline constexpr FrameKind kGenerationEndpointKind{kEndpointKind.magic, 6, kEndpointKind.noun,
                                                   kEndpointKind.remedy};
Bytes encode_attachment(const Attachment& attachment);
Result<Attachment> decode_attachment(ByteView file, const std::string& path);

Bytes encode_epoch(uint64_t epoch);
Result<uint64_t> decode_epoch(ByteView file, const std::string& path);

// Tests and the fuzzer use this to create files of format 1.
Bytes encode_state(const PersistedState& state);
// A whole file; errors as decode_frame's.
Result<PersistedState> decode_state(ByteView file, const std::string& path);

}  // namespace shoal::worker
