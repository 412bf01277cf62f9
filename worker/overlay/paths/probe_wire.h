// The messages of the path checks. Frames cross the overlay, and queries and reports travel as
// gossip notes. docs/adr/0017-path-checks.md draws the frame. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <variant>

#include "base/codec/bytes.h"
#include "worker/types/path_status.h"

namespace shoal::worker {

// Small and full-size probes look like ICMP echo requests.
enum class ProbeKind : uint8_t { kSmall, kFull, kTcp };
inline constexpr std::array kProbeKinds = {ProbeKind::kSmall, ProbeKind::kFull, ProbeKind::kTcp};

template <typename Value>
struct PerKind : std::array<Value, kProbeKinds.size()> {
  Value& of(ProbeKind kind) { return (*this)[static_cast<size_t>(kind)]; }
  const Value& of(ProbeKind kind) const { return (*this)[static_cast<size_t>(kind)]; }
};

using KindSet = unsigned;
constexpr KindSet kind_bit(ProbeKind kind) { return 1U << static_cast<unsigned>(kind); }

// Where the TCP or ICMP header, the TCP checksum within that header, and the token begin.
inline constexpr uint16_t kProbeTransportOffset = 34;
inline constexpr uint16_t kProbeChecksumOffset = 16;
inline constexpr uint16_t kProbeTokenOffset = 54;

// Probes of one kind whose numbers differ by a multiple of this have the same addresses.
inline constexpr uint32_t kProbeFlows = 8;

struct ProbeFrame {
  // A reply has the kind and the number of its probe. An echo is sent in answer to a query.
  enum class Role : uint8_t { kProbe, kReply, kEcho };

  Mac to;
  Mac from;
  uint64_t token = 0;  // the receiver's secret, which workloads never see
  Role role = Role::kProbe;
  ProbeKind kind = ProbeKind::kSmall;
  uint16_t paths = 0;  // how many the sender checks
  uint32_t number = 0;

  friend bool operator==(const ProbeFrame&, const ProbeFrame&) = default;
};

// Returns the size of the Ethernet frame.
size_t probe_frame_size(ProbeKind kind, uint32_t mtu);
// The TCP checksum covers only the pseudo header, so that the kernel or the network card completes
// it as for a workload.
Bytes encode_probe(const ProbeFrame& frame, uint32_t mtu);
// Returns nothing for a damaged frame. `checksum_trusted` says that the kernel's TCP would not
// verify the checksum either, because a device did or because the frame never left the machine.
std::optional<ProbeFrame> decode_probe(ByteView bytes, bool checksum_trusted);

// The state of the key exchange with one peer.
struct Handshake {
  bool has_keys = true;
  bool heard = false;  // The peer's handshake messages arrive.
};

// Asks a peer which probes it received.
struct PathQuery {
  PathTransport transport = PathTransport::kVxlan;
  uint64_t token = 0;  // the sender's
  uint16_t paths = 0;
  uint32_t number = 0;
  NetworkId network;
  KindSet echoes = 0;        // The peer is to send frames of these kinds.
  bool suspects = false;     // The peer should examine the path too.
  bool every_route = false;  // Direct gossip datagrams seem to be lost.
};

struct PathReport {
  PathTransport transport = PathTransport::kVxlan;
  uint64_t token = 0;
  uint16_t paths = 0;
  uint32_t number = 0;  // of the query
  bool ready = false;   // The sender checks this path too, on the same network.
  Handshake handshake;
  PerKind<std::optional<uint32_t>> received{};  // the number of the last probe
  // The packets from the asking node that the sender's source filter has dropped.
  std::optional<uint32_t> dropped;
};

using PathNote = std::variant<PathQuery, PathReport>;

Bytes encode_path_note(const PathNote& note);
// Returns nothing for a malformed or unknown note. Later versions may append fields.
std::optional<PathNote> decode_path_note(ByteView bytes);

}  // namespace shoal::worker
