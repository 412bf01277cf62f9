// Lane: one thread of a tunnel, with a socket and a queue of each TAP device of its own.
//
// It reads a frame, seals it and sends it; it takes records, opens them and writes the packets.
// Nothing of a lane is touched by another thread: changes are handed to it by run() or post().
// Frames go out as soon as the queue is empty or a super-frame's worth is there, so nothing waits
// for company. Under traffic a lane stays awake for some microseconds; without, it sleeps. The
// first few frames for a peer without keys wait until there are some.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <thread>

#include "vxlan/crypt/ciphers.h"
#include "vxlan/crypt/coalescer.h"
#include "vxlan/crypt/relay_forwarder.h"
#include "vxlan/crypt/session.h"
#include "vxlan/crypt/side_paths.h"

struct epoll_event;

namespace shoal::vxlan {

// Called on a lane's thread, which does nothing else meanwhile.
struct LaneEvents {
  // A datagram that is no record: a message of a handshake. `side` is as in ReceiveBatch.
  std::function<void(const HostPort& from, ByteView message, const std::optional<Ip>& side)>
      on_message;
  // There are frames for a peer without keys. Said again every kHoldFor at most.
  // `copy`: the frame is a copy of a broadcast or multicast frame.
  std::function<void(PeerNumber peer, bool copy)> on_wanted;
};

class Lane {
 public:
  // Frames that wait for keys: of one peer enough for a name, an address and the beginning of a
  // connection; and no longer than their senders wait before they try again.
  static constexpr size_t kMostHeldOfPeer = 8;
  static constexpr size_t kMostHeld = 64;
  // Copies of broadcast and multicast frames have their own limits, so that they never displace
  // unicast. One frame may need a copy for every peer.
  static constexpr size_t kMaxHeldCopies = 256;
  static constexpr std::chrono::seconds kHoldFor{3};

  // `side` outlives this.
  Lane(uint8_t number, UniqueFd socket, SidePaths& side, LaneEvents events);
  // Stops the thread; what was not sent yet is lost.
  ~Lane();

  // Runs a change on the lane's thread and waits for its end. Not from a lane's thread.
  void run(const std::function<void()>& change);
  // Like run(), but does not wait. The lane applies the change before it handles any packet that it
  // reads after this call, and when it is woken. The change must not add or remove a network.
  void post(std::function<void(Lane&)> change);
  void wake();
  int socket() const { return socket_.get(); }

  // Only within a change, as all that follows.
  void add_session(const TunnelSession& session, std::shared_ptr<SharedSession> shared);
  // The session that records to its peer are sealed with from now on.
  void seal_with(uint32_t receive_id);
  void remove_session(uint32_t receive_id);
  // `udp`: the device takes super-frames of UDP.
  void add_network(Vni vni, UniqueFd queue, bool udp);
  // Whether its device is still there: anybody may delete it.
  bool has_device(Vni vni) const;
  void set_mtu(Vni vni, size_t mtu);
  // The device goes with the last lane that does this.
  void remove_network(Vni vni);
  void set_forwarding(Vni vni, const TunnelForwarding& forwarding);
  void change_hosts(Vni vni, const HostChanges& changes);
  void change_peers(Vni vni, const PeerChanges<PeerNumber>& changes);
  void set_relay_route(const SetRelayRoute& route) { relay_.set_route(route); }
  TunnelCounters counters() const;

 private:
  struct Session {
    Session(const TunnelSession& told, uint8_t lane, std::shared_ptr<SharedSession> shared);

    PeerNumber peer;
    std::unique_ptr<Aead> opening;
    std::unique_ptr<Aead> sealing;
    RecordSealer sealer;
    std::shared_ptr<SharedSession> shared;
    SharedSession::Count& count;
    SocketAddress address;
    uint32_t moves = 0;  // of the address, as far as this lane knows
  };
  struct Network {
    Vni vni;
    UniqueFd queue;
    size_t max_plaintext = 0;
    bool in_a_row = false;  // its last turn had several frames
    TunnelForwarding forwarding;
  };
  // What to expect: as it was the last time.
  struct Next {
    void* source = nullptr;
    bool soon = false;  // worth staying awake for
  };
  struct Held {
    PeerNumber peer;
    Vni vni;
    VnetHeader vnet;
    Bytes frame;
    std::chrono::steady_clock::time_point since;
  };

  void work();
  void run_changes();
  void run_posted();
  void watch(int fd, void* what);

  // Until there are events, which it counts; serves meanwhile what it guesses to come next.
  int wait(epoll_event* events);
  // Super-frames went one way or the other in its last turn.
  bool carries_stream() const;
  // The socket, which is `this` in events, or a network's device. False when nothing was there.
  bool serve(void* source);

  bool transmit(Network& network);
  void forward(const Network& network, VnetHeader vnet, std::span<uint8_t> frame);
  void replicate(const Network& network, const Mac& group, VnetHeader vnet,
                 std::span<uint8_t> frame);
  void seal(const Network& network, PeerNumber peer, VnetHeader& vnet, std::span<uint8_t> frame);
  void hold(const Network& network, PeerNumber peer, const VnetHeader& vnet, ByteView frame);
  void release(PeerNumber peer, std::deque<Held>& queue);
  // Sends to where the peer is now.
  void follow(Session& session);

  bool receive();
  void receive_side(const void* source);
  void open(const ReceiveBatch::Datagram& datagram);
  void open_record_of(Session& session, const RecordHeader& header, ByteView record);
  void deliver();

  const uint8_t number_;
  const UniqueFd socket_;
  SidePaths& side_;
  const LaneEvents events_;
  UniqueFd poll_;
  UniqueFd wake_;
  void* served_ = nullptr;     // the last source that had something
  size_t transmitted_ = 0;     // bytes, in the last turn of a device
  size_t received_ = 0;        // and in that of the socket
  std::array<Next, 2> after_;  // after a device had something, and after the socket had

  std::unordered_map<uint32_t, std::unique_ptr<Session>> sessions_;  // by receive_id
  std::unordered_map<PeerNumber, Session*> sealing_;
  std::unordered_map<uint32_t, std::unique_ptr<Network>> networks_;  // by VNI

  size_t copies_ = 0;             // records of group frames, in the last turn of a device
  std::deque<Held> held_;         // oldest first
  std::deque<Held> held_copies_;  // of group frames, in the same order
  std::unique_ptr<uint8_t[]> frame_;
  Segmenter segmenter_;
  SendBatch outgoing_;
  ReceiveBatch incoming_;
  Coalescer coalescer_;
  TunnelCounters counters_;
  RelayForwarder relay_{socket_.get(), outgoing_, counters_};

  std::mutex posted_guard_;  // of `posted_`
  std::vector<std::function<void(Lane&)>> posted_;
  std::atomic<bool> has_posted_ = false;

  std::mutex guard_;  // of the change that waits, and of the end
  std::condition_variable changed_;
  const std::function<void()>* change_ = nullptr;
  bool stopping_ = false;
  std::thread thread_;  // last: it uses all the others
};

}  // namespace shoal::vxlan
