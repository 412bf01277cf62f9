// The sample packets that foreign_advice.h declares.
#include <algorithm>
#include <utility>

#include "base/types/strings.h"
#include "vxlan/filter/foreign_advice.h"

namespace shoal::vxlan {
namespace {

constexpr uint16_t kSampleOutsidePort = 443;
constexpr uint16_t kSampleClientPort = 50'000;
constexpr uint8_t kSampleSynAck = 0x12;
// This bounds the time of a check.
constexpr size_t kMaxSampledPeers = 256;

SamplePacket reply_to(SamplePacket packet) {
  std::swap(packet.in, packet.out);
  std::swap(packet.source, packet.destination);
  packet.port.reset();
  packet.state = SamplePacket::State::kEstablished;
  return packet;
}

}  // namespace

std::string_view protocol_name(uint8_t protocol) {
  if (protocol == kSampleSctp) return "sctp";
  return protocol == kSampleTcp ? "tcp" : "udp";
}

Ip outside_sample(Family family) {
  if (family == Family::kV4) return Ip::v4(std::array<uint8_t, 4>{198, 51, 100, 83});
  return Ip::v6({0x20, 0x01, 0x0d, 0xb8, 0, 0x53, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1});
}

std::string flow_conditions(const SamplePacket& packet, bool iptables) {
  const std::string ip = packet.family == Family::kV4 ? "ip" : "ip6";
  const bool has_ports = packet.protocol == kSampleTcp || packet.protocol == kSampleUdp;
  const std::string protocol = !has_ports                      ? std::to_string(packet.protocol)
                               : packet.protocol == kSampleTcp ? "tcp"
                                                               : "udp";
  std::vector<std::string> out;
  if (packet.source && *packet.source != outside_sample(packet.family)) {
    out.push_back((iptables ? "-s " : ip + " saddr ") + packet.source->str());
  }
  if (packet.destination) {
    out.push_back((iptables ? "-d " : ip + " daddr ") + packet.destination->str());
  }
  const std::optional<uint16_t> port = packet.port ? packet.port : packet.source_port;
  if (iptables) out.push_back("-p " + protocol);
  if (has_ports && port) {
    out.push_back((iptables ? "--" : protocol + " ") + (packet.port ? "dport " : "sport ") +
                  std::to_string(*port));
  } else if (!iptables) {
    out.push_back("meta l4proto " + protocol);
  }
  return join(out, " ");
}

bool carries(const ForwardedLink& link, Family family) {
  return link.kind == ForwardedLink::Kind::kIngress ||
         std::any_of(link.subnets.begin(), link.subnets.end(),
                     [&](const Prefix& subnet) { return subnet.ip.family() == family; });
}

std::vector<SamplePacket> forwarded_samples(const ForwardedLink& link, Family family,
                                            const std::string& uplink, bool bridged) {
  std::optional<Ip> endpoint;
  for (const Prefix& subnet : link.subnets) {
    if (subnet.ip.family() == family) endpoint = subnet.first().plus(2);
  }
  const Ip outside = outside_sample(family);
  std::vector<SamplePacket> out;
  const auto connect = [&](const SamplePacket& first) {
    out.push_back(first);
    out.push_back(reply_to(first));
  };
  if (link.kind != ForwardedLink::Kind::kInternalBridge) {
    connect({family, uplink, link.name, outside, endpoint, {}, kSampleTcp, {}, true});
  }
  if (link.kind == ForwardedLink::Kind::kIngress) return out;
  if (link.kind != ForwardedLink::Kind::kInternalBridge) {
    connect({family, link.name, uplink, endpoint, outside, kSampleOutsidePort, kSampleTcp});
  }
  if (bridged) connect({family, link.name, link.name, endpoint, endpoint, {}, kSampleTcp});
  return out;
}

std::vector<SamplePacket> cluster_samples(const ClusterTraffic& cluster, const std::string& link) {
  std::vector<SamplePacket> out;
  size_t sampled = 0;
  for (const Ip& peer : cluster.peers) {
    if (peer.family() != cluster.local.family()) continue;
    if (++sampled > kMaxSampledPeers) break;
    SamplePacket packet{peer.family(), link, "", peer, cluster.local};
    packet.protocol = kSampleTcp;
    packet.port = cluster.control_port;
    if (cluster.control_port != 0) out.push_back(packet);
    packet.port = cluster.gossip_port;
    for (const uint8_t protocol : {kSampleTcp, kSampleUdp}) {
      packet.protocol = protocol;
      if (cluster.gossip_port != 0) out.push_back(packet);
    }
    if (cluster.gossip_port != 0) {
      SamplePacket reply{peer.family(),     link,      "", peer, cluster.local,
                         kSampleClientPort, kSampleTcp};
      reply.state = SamplePacket::State::kEstablished;
      reply.source_port = cluster.gossip_port;
      reply.tcp_flags = kSampleSynAck;
      out.push_back(reply);
    }
    packet.port = kSampleTunnelPort;
    if (cluster.tunnel) out.push_back(packet);
    // Shoal exempts VXLAN from connection tracking (untracked.h).
    packet.state = SamplePacket::State::kUntracked;
    packet.port = cluster.data_path_port;
    if (cluster.vxlan) out.push_back(packet);
    packet.port = kSampleEspPort;
    if (cluster.esp) out.push_back(packet);
  }
  sampled = 0;
  for (const Ip& router : cluster.routers) {
    if (cluster.control_port == 0 || router.family() != cluster.local.family()) continue;
    if (++sampled > kMaxSampledPeers) break;
    out.push_back(
        {router.family(), link, "", router, cluster.local, cluster.control_port, kSampleTcp});
  }
  return out;
}

}  // namespace shoal::vxlan
