#include "worker/overlay/attach/esp_end.h"

#include <sys/socket.h>

#include <cerrno>

#include "vxlan/crypt/udp.h"
#include "vxlan/filter/barrier.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/errno_error.h"
#include "vxlan/netlink/xfrm.h"

namespace shoal::worker {

Result<size_t> EspEnd::stand_rules(bool look) {
  if (!rules_) {
    SHOAL_TRY(vxlan::run_in_namespace(host_, [&]() -> Status {
      rules_.emplace(SHOAL_TRY(vxlan::NetlinkMonitor::open_rules_here()));
      return ok_status();
    }));
  }
  if (stands_ && (!look || !generation_.moved(*rules_))) return 0;
  stands_ = false;
  if (SHOAL_TRY(vxlan::has_esp_table(host_))) return 0;
  SHOAL_TRY(vxlan::replace_esp_table(host_));
  return 1;
}

Result<size_t> EspEnd::stand(const WorkerState& state, bool complete, bool look) {
  // All overlays in clear would be cut off.
  if (state.data_path_port == vxlan::kEspPort) {
    return conflict(
        "UDP port " + std::to_string(vxlan::kEspPort) +
        " is needed for ESP, but is this cluster's data path port: use -o encryption=tunnel");
  }
  // NAT cannot correct the UDP checksum inside ESP, which covers the addresses (RFC 3715, 2.1).
  if (state.behind_nat) {
    nat_warning_.raise({Code::kEspBehindNat,
                        "this node is behind NAT, which networks encrypted with ESP cannot cross",
                        "run `shoal network update --opt encryption=tunnel NETWORK` "
                        "for each of them"});
  } else {
    nat_warning_.clear();
  }
  gone_ = false;
  if (!filter_) filter_.emplace(SHOAL_TRY(vxlan::NetfilterSocket::open(host_)));
  std::tuple inputs(state.data_path_address, state.tunnel_hosts, complete);
  const bool stood = stands_;
  size_t changes = SHOAL_TRY(stand_rules(look));
  if (!stood || look || applied_ != inputs) {
    dataplane::ApplyEsp wanted{state.data_path_address, {}, complete};
    for (const TunnelHost& host : state.tunnel_hosts) wanted.hosts.emplace(host.key, host.vtep);
    stands_ = false;
    in_process_ = true;
    const dataplane::EspApplied applied = SHOAL_TRY(process_.call(wanted));
    changes += applied.changes;
    // Before any key is taken: whoever has one of them could have frames of their own sealed.
    if (!applied.has_ports) SHOAL_TRY(hold_source_ports(wanted.local));
    applied_ = std::move(inputs);
  }
  stands_ = true;
  return changes;
}

void EspEnd::reset(bool in_process) {
  in_process_ = in_process;
  gone_ = gone_ && !in_process;
  applied_.reset();
}

Result<size_t> EspEnd::take_away() {
  if (gone_) return 0;
  nat_warning_.clear();
  stands_ = false;
  applied_.reset();
  rules_.reset();
  if (in_process_) SHOAL_TRY(process_.call(dataplane::StopEsp{}));
  in_process_ = false;
  size_t changes = 0;
  // A kernel without IPsec holds nothing of it.
  if (auto socket = vxlan::EspSocket::open(host_); socket.ok()) {
    const auto plan = vxlan::plan_esp_removal(SHOAL_TRY(socket->list()));
    SHOAL_TRY(socket->apply(plan));
    changes = plan.size();
  }
  // Last, as it keeps from the underlay what was opened until now. Where nftables is missing there
  // is nothing of it.
  const Status removed = vxlan::remove_esp_table(host_);
  if (changes > 0) SHOAL_TRY(removed);
  gone_ = true;
  return changes;
}

std::map<std::string, uint64_t> EspEnd::drops() {
  if (!applied_) return {};
  std::map<std::string, uint64_t> out = {{"replayed", status_.replayed},
                                         {"forged", status_.forged}};
  const Result<uint64_t> clear = filter_->count(vxlan::kEspTable, vxlan::kClearIn);
  if (clear.ok()) out["in_clear"] = *clear;
  return out;
}

Status EspEnd::hold_source_ports(const Ip& local) {
  std::vector<UniqueFd> held;
  SHOAL_TRY(vxlan::run_in_namespace(host_, [&]() -> Status {
    for (const uint16_t port : {vxlan::kEspSourcePort, vxlan::kEspSecondSourcePort}) {
      UniqueFd made(socket(local.is_v4() ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC, 0));
      vxlan::SocketAddress from = vxlan::SocketAddress::of({local, port});
      if (!made.valid() || bind(made.get(), from.get(), from.size) != 0) {
        return vxlan::errno_error(errno, "bind " + from.host_port().str() + "/udp");
      }
      held.push_back(std::move(made));
    }
    return ok_status();
  }));
  SHOAL_TRY(process_.call(dataplane::HoldEspPorts{}, std::move(held)));
  return ok_status();
}

std::vector<Error> EspEnd::find_problems() {
  if (!applied_) return {};
  Result<dataplane::EspStatus> status = process_.call(dataplane::GetEspStatus{stands_});
  if (!status) return {};  // stand() reports a process that does not work.
  status_ = *std::move(status);
  return status_.problems;
}

}  // namespace shoal::worker
