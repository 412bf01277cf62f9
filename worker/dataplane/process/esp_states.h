// EspStates keeps the kernel's IPsec policies and states of encrypted overlays
// (vxlan/crypt/esp.h), with the keys that the tunnel agrees on. It needs CAP_NET_ADMIN. shoald
// keeps the nftables rules (worker/overlay/attach/esp_end.h).
//
// Keys that the kernel has lost are never installed again: the tunnel agrees on new ones.
//
// Thread rule: the part's thread and the tunnel's thread may call.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "vxlan/netlink/xfrm.h"
#include "worker/dataplane/wire/tunnel_messages.h"

namespace shoal::worker::dataplane {

class EspStates final : public vxlan::EspKeeper {
 public:
  // Installs the policies, removes unwanted states, and reads the result back.
  Result<EspApplied> apply(ApplyEsp wanted);
  // Keys are taken only from now on. Any other owner of these ports could have its own frames
  // encrypted.
  void hold_ports(std::vector<UniqueFd> sockets);
  // Takes no more keys. The kernel keeps what it has.
  void stop();
  void remove_states();
  // Call it every second. It reads the kernel's counters, which decide when keys are renewed, and
  // greets hosts that have new keys.
  void refresh();
  // Returns those of `needed` that have no keys, and that were not asked for some recently.
  std::vector<vxlan::PublicKey> find_keyless(const std::set<vxlan::PublicKey>& needed);
  // `test_rules`: also sends a cleartext test packet, which the nftables rules must drop.
  EspStatus status(bool test_rules);

  void install(const Session& session) override;
  void use(uint32_t index) override;
  void revoke(uint32_t index) override;
  std::map<uint32_t, Packets> packets() override;

 private:
  struct Given {  // to the kernel
    vxlan::PublicKey peer{};
    vxlan::EspStateId in;
    vxlan::EspStateId out;
    std::optional<vxlan::EspKey> send;  // until it is used
    Instant expires;
    int greetings = 0;
    uint32_t replayed = 0;  // as the kernel counted at the last look
    uint32_t forged = 0;
  };
  struct Host {
    Instant asked{INT64_MIN};              // for keys
    std::optional<Instant> unheard_since;  // There are keys, and no packet has arrived with them.
    Ip address;
  };

  bool takes_keys() const { return !sources_.empty(); }
  Result<vxlan::EspSeen> look();
  void forget_moved();
  void forget_lost(const vxlan::EspSeen& seen);
  void count(const vxlan::EspSeen& seen);
  void forget(uint32_t index);
  bool greet(const Ip& host);

  std::mutex guard_;  // of all that follows
  std::optional<vxlan::EspSocket> socket_;
  ApplyEsp wanted_;
  std::map<uint32_t, Given> given_;      // by session
  std::map<uint32_t, Packets> packets_;  // at the last look
  std::map<vxlan::PublicKey, Host> hosts_;
  std::optional<Error> refused_;   // Why the kernel refused the last keys.
  std::vector<UniqueFd> sources_;  // They hold the source ports. Greetings leave by the first.
  uint64_t replayed_ = 0;
  uint64_t forged_ = 0;
};

}  // namespace shoal::worker::dataplane
