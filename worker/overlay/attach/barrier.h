// Barrier: keeps the host's rules that drop what encrypted overlays would send or get in clear
// (vxlan/filter/barrier.h), and tests them. Single-threaded; the Engine owns it.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/types/time.h"
#include "vxlan/filter/elements.h"
#include "vxlan/netlink/generation.h"
#include "vxlan/netlink/namespace.h"
#include "worker/kernel/handles.h"
#include "worker/types/state.h"

namespace shoal::worker {

class Barrier {
 public:
  // `host` outlives this.
  Barrier(const vxlan::NamespaceFd& host, WatchSet& watches) : host_(host), watches_(watches) {}

  // Makes it stand for every encrypted network of the state, and reads it back; returns the number
  // of changes. `complete`: other VNIs go; else only those of networks that are in clear. `look`:
  // also where no notification came.
  Result<size_t> ensure(const WorkerState& state, bool complete, bool look);
  // Plants two packets in clear, from this host to itself: one of an encrypted network, which must
  // not leave, and one without a VNI, which must not arrive. To be called now and then.
  void test(const WorkerState& state);
  // What the last test found: a planted packet that passed; packets of others that were dropped.
  const std::vector<Error>& problems() const { return problems_; }
  // Packets of others that came in clear, as the tests counted them.
  uint64_t intruders() const { return intruders_; }
  // True when the token is its own, and it should be ensured again.
  bool handle_event(uint64_t token);

 private:
  Status watch();
  Status look_at(uint16_t port);
  Result<std::optional<std::set<Vni>>> list();
  Result<size_t> take_away();
  Status make_probe(const Ip& local);
  void test_way_out(const WorkerState& state);
  Status test_way_in(const WorkerState& state);
  Status change(const std::set<Vni>& before, const std::set<Vni>& wanted);

  const vxlan::NamespaceFd& host_;
  WatchSet& watches_;
  std::optional<vxlan::NetfilterSocket> socket_;
  std::optional<vxlan::NetlinkMonitor> rules_;
  uint64_t token_ = 0;
  vxlan::RulesGeneration generation_;
  bool changed_ = false;  // by whomever, since it was looked at
  bool gone_ = false;     // seen to be, since it was last needed
  bool stands_ = false;   // its rules, for port_
  uint16_t port_ = 0;
  std::optional<std::set<Vni>> vnis_;  // as the kernel has them; none: look

  UniqueFd probe_;  // what plants; of probe_local_'s family
  Ip probe_local_;
  std::optional<uint64_t> counted_;  // dropped on their way in, at the last test
  uint64_t intruders_ = 0;
  std::optional<Instant> intruded_;  // when others' were last seen to be among them
  std::vector<Error> problems_;
};

}  // namespace shoal::worker
