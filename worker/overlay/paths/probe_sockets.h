// ProbeSockets joins the data plane to the path checks. It holds a packet socket in each overlay
// that carries probes, the state of the tunnel's handshakes, and the overlays' traffic.
//
// A socket keeps its namespace alive, and closing one blocks for some milliseconds. The data
// plane's thread therefore opens and closes them, while the strand sends and receives. A kernel
// filter admits only frames with this process's token, so a workload can neither forge a reply nor
// wake the daemon.
//
// Thread rule: any thread.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "vxlan/filter/elements.h"
#include "vxlan/netlink/namespace.h"
#include "worker/overlay/paths/probe_transport.h"

namespace shoal::worker {

class ProbeSockets final : public ProbeTransport {
 public:
  using PeerKey = std::array<uint8_t, 32>;
  // Interface indices in the overlay's namespace.
  struct Links {
    int receive = 0;
    int send = 0;
    int standby = 0;  // If it is not 0, it sends the frames whose numbers name its transport.
    PathTransport standby_transport = PathTransport::kVxlan;

    friend bool operator==(const Links&, const Links&) = default;
  };

  static Result<std::shared_ptr<ProbeSockets>> create();

  // Does nothing if the network's socket already uses these links.
  Status open(const NetworkId& network, const vxlan::NamespaceFd& space, const Links& links);
  void close(const NetworkId& network);
  // `read` returns the number of packets that an overlay's uplink has sent. See TrafficMeter.
  void sample_traffic(const std::function<Result<uint64_t>(const NetworkId&, PathTransport)>& read);

  void note_keys(const PeerKey& peer, bool has_keys);
  void note_handshake_message(const PeerKey& peer);
  void forget_handshakes();

  // ProbeTransport
  uint64_t token() const override { return token_; }
  std::shared_ptr<void> listen(Strand& strand, std::function<void()> readable) override;
  void send(const NetworkId& network, ByteView frame, bool tcp) override;
  std::vector<std::pair<NetworkId, ProbeFrame>> receive() override;
  Handshake handshake(const ProbeTarget& target) const override;
  uint32_t dropped_from(const Ip& source) override;
  void watch_traffic(const TrafficMeter::Overlays& overlays) override;
  std::set<NetworkId> busy_overlays() const override;

 private:
  struct Socket {
    UniqueFd fd;
    Links links;
  };
  struct Keys {
    bool in_use = false;
    std::optional<Instant> heard;
  };

  ProbeSockets(UniqueFd epoll, uint64_t token) : epoll_(std::move(epoll)), token_(token) {}

  const UniqueFd epoll_;
  const uint64_t token_;
  mutable std::mutex mutex_;  // guards what follows
  std::map<NetworkId, Socket> sockets_;
  std::map<int, NetworkId> networks_;  // by descriptor
  Bytes buffer_;
  TrafficMeter traffic_;
  std::map<PeerKey, Keys> keys_;
  std::optional<vxlan::NetfilterSocket> netfilter_;
};

}  // namespace shoal::worker
