// Two nodes agree on keys and send each other frames while a stranger, and a peer that means ill,
// say what they like, and the network repeats and loses.
//
//   input = (act u8 | argument u8 | length varint | bytes)*
//
// Nothing is opened that the other did not seal, and nothing twice; what a node holds is bounded;
// and when the others fall silent, the two talk again.
#include <set>

#include "tests/fakes/tunnel_world.h"

namespace shoal::vxlan {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class Harness {
 public:
  Harness() {
    a_.meet(b_);
    b_.meet(a_);
    b_.meet(ill_);
  }

  void run(ByteView input) {
    ByteReader in(input);
    // Each act may cost a few Diffie-Hellman operations.
    for (int i = 0; i < 40 && in.ok() && in.remaining() > 0; ++i) {
      const uint8_t act = in.u8();
      const uint8_t argument = in.u8();
      const ByteView bytes = in.bytes(in.remaining());
      if (!in.ok()) break;
      take(act % 9, argument, bytes);
      check();
    }
    recover();
  }

 private:
  void take(uint8_t act, uint8_t argument, ByteView bytes) {
    TunnelNode& one = argument % 2 == 0 ? a_ : b_;
    TunnelNode& other = argument % 2 == 0 ? b_ : a_;
    if (act == 0) {
      one.take(stranger_, Bytes(bytes.begin(), bytes.end()));
    } else if (act == 1) {
      one.take(stranger_, plausible(argument, one.key(), bytes));
    } else if (act == 2 && !world_.heard.empty()) {
      repeat(argument, bytes);
    } else if (act == 3) {
      world_.run(milliseconds(20) * argument);
    } else if (act == 4) {
      say(one, other);
    } else if (act == 5) {
      world_.loss_percent = argument % 100;
    } else if (act == 6) {
      one.core.remove_peer(other.key());
      one.settle();
      if (argument < 128) one.meet(other);
    } else if (act == 7) {
      ByteReader in(bytes);
      const uint64_t time = in.u64();
      b_.take(ill_.address, make_initiation(TunnelNode::identity(3), b_.key(), in.u32(), time,
                                            TunnelNode::identity(argument)));
    } else if (act == 8 && !one.sessions.empty()) {
      ByteReader in(bytes);
      const Traffic traffic{in.u64(), in.u64()};
      one.core.note_traffic(one.sessions.begin()->first, traffic, world_.now());
      one.settle();
    }
  }

  // Of the right size and with a right mac1, so that it gets as far as a stranger's can.
  static Bytes plausible(uint8_t type, const PublicKey& to, ByteView bytes) {
    const bool initiation = type < 128;
    Bytes packet(bytes.begin(), bytes.end());
    packet.resize(initiation ? kInitiationSize : kResponseSize);
    const auto index = static_cast<uint32_t>(number_at(packet, 4, kIndexSize));
    TunnelHeader{initiation ? PacketType::kInitiation : PacketType::kResponse, index}.write(packet);
    if (initiation) {
      seal_macs(packet, to, nullptr);
    } else {
      const size_t end = packet.size() - kMacSize;
      const Mac16 sum = mac(mac1_key(to), ByteView(packet).first(end));
      std::copy(sum.begin(), sum.end(), packet.begin() + static_cast<ptrdiff_t>(end));
    }
    return packet;
  }

  // Something that was heard, changed where `bytes` says so: (place, what)*.
  void repeat(uint8_t which, ByteView bytes) {
    const SentPacket sent = world_.heard[which % world_.heard.size()];
    Bytes packet = sent.packet;
    for (size_t i = 0; i + 1 < bytes.size(); i += 2)
      packet[bytes[i] % packet.size()] ^= bytes[i + 1];
    (sent.to == a_.address ? a_ : b_).take(which % 2 == 0 ? sent.from : stranger_, packet);
  }

  void say(TunnelNode& from, const TunnelNode& to) {
    const std::string frame = (&from == &a_ ? "a" : "b") + std::to_string(said_.size());
    said_.insert(frame);
    from.send(to, frame);
  }

  void check() {
    for (const TunnelNode* node : {&a_, &b_}) {
      const std::set<std::string> came(node->frames.begin(), node->frames.end());
      SHOAL_CHECK(came.size() == node->frames.size(), "no frame comes twice");
      for (const std::string& frame : came) {
        SHOAL_CHECK(said_.contains(frame), "no frame comes that nobody sent");
        SHOAL_CHECK(frame[0] == (node == &a_ ? 'b' : 'a'), "nor back to its sender");
      }
      SHOAL_CHECK(node->sessions.size() <= 2 * KeyExchange::kMostSessions, "two peers at most");
      SHOAL_CHECK(node->core.next_deadline() > world_.now() - seconds(1), "time goes on");
    }
  }

  void recover() {
    world_.loss_percent = 0;
    a_.meet(b_);
    b_.meet(a_);
    const size_t had_a = a_.frames.size();
    const size_t had_b = b_.frames.size();
    for (int i = 0; i < 120 && (a_.frames.size() == had_a || b_.frames.size() == had_b); ++i) {
      say(a_, b_);
      say(b_, a_);
      world_.run(seconds(1));
    }
    check();
    SHOAL_CHECK(a_.frames.size() > had_a && b_.frames.size() > had_b, "they talk again");
  }

  const HostPort stranger_ = TunnelNode::address_of(66);
  TunnelWorld world_;
  TunnelNode a_{world_, 1};
  TunnelNode b_{world_, 2};
  TunnelNode ill_{world_, 3};
  std::set<std::string> said_;
};

}  // namespace
}  // namespace shoal::vxlan

extern "C" int tunnel_keys_fuzz(const uint8_t* data, size_t size) {
  shoal::vxlan::Harness().run({data, size});
  return 0;
}
