// EspEnd: this node's end of encrypted overlays that the kernel's ESP carries
// (vxlan/crypt/esp.h): the host's policies and rules, and states with the keys that the tunnel
// agrees on. All of it stays when the process ends, and works until the keys' end.
//
// Keys that the kernel lost are not given to it again, new ones are agreed on. The engine's thread
// and the tunnel's call.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/runtime/health.h"
#include "base/types/time.h"
#include "vxlan/crypt/node_tunnel.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/generation.h"
#include "vxlan/netlink/xfrm.h"
#include "worker/overlay/reconcile/reconcile.h"

namespace shoal::worker {

class EspEnd final : public vxlan::EspKeeper {
 public:
  // `host` outlives this.
  explicit EspEnd(const vxlan::NamespaceFd& host) : host_(host) {}

  // Makes stand what keeps these overlays from being spoken in clear, and reads it back; returns
  // the number of changes. `complete`: states go that are of none of the state's hosts. `look`:
  // also where all was well before.
  Result<size_t> stand(const WorkerState& state, bool complete, bool look);
  // Also what an earlier process left.
  Result<size_t> take_away();
  // Those of `hosts`, which are all that are needed, that lack keys here.
  std::vector<TunnelKey> find_keyless(const std::set<TunnelKey>& hosts);
  // To be called now and then. Plants a packet in clear, which must not leave. Greets hosts that
  // have new keys, and tells of which nothing comes, though they do the same; and why the
  // kernel takes no keys.
  std::vector<Error> find_problems();
  // Packets that came and were dropped, by reason; none while no overlay is carried.
  std::map<std::string, uint64_t> drops();

  void install(const Session& session) override;
  void use(uint32_t index) override;
  void revoke(uint32_t index) override;
  std::map<uint32_t, Packets> packets() override;

 private:
  struct Given {  // to the kernel
    TunnelKey peer{};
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
    std::optional<Instant> unheard_since;  // there are keys, and nothing came by any of them
    Ip address;
  };

  Result<size_t> stand_rules(bool look);
  Result<size_t> stand_states(const WorkerState& state, bool complete);
  void forget_moved(const WorkerState& state);
  void forget_lost(const vxlan::EspSeen& seen);
  void count(const vxlan::EspSeen& seen);
  void forget(uint32_t index);
  Status hold_source_ports();
  bool greet(const Ip& host);

  const vxlan::NamespaceFd& host_;
  std::mutex guard_;  // of all that follows
  std::optional<vxlan::EspSocket> socket_;
  std::optional<vxlan::NetlinkMonitor> rules_;
  vxlan::RulesGeneration generation_;
  bool on_ = false;      // keys are taken
  bool stands_ = false;  // as seen last
  bool gone_ = false;
  Ip local_;
  std::map<uint32_t, Given> given_;      // by session
  std::map<uint32_t, Packets> packets_;  // at the last look
  std::map<TunnelKey, Host> hosts_;
  std::optional<Error> refused_;   // the last keys, by the kernel
  std::vector<UniqueFd> sources_;  // hold the source ports; greetings leave by the first
  std::optional<vxlan::NetfilterSocket> filter_;
  uint64_t replayed_ = 0;
  uint64_t forged_ = 0;
  health::Source nat_warning_;
};

}  // namespace shoal::worker
