#include "vxlan/crypt/relay_forwarder.h"

#include <algorithm>
#include <ctime>

#include "base/runtime/system_ports.h"

namespace shoal::vxlan {
namespace {

Duration thread_cpu_time() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec);
}

}  // namespace

void RelayForwarder::set_route(const SetRelayRoute& route) {
  if (route.to) {
    routes_[{route.session, route.from}] = SocketAddress::of(*route.to);
  } else {
    routes_.erase({route.session, route.from});
  }
}

size_t RelayForwarder::forward(const ReceiveBatch::Datagram& datagram, ByteView rest,
                               uint32_t session) {
  if (routes_.empty()) return 0;
  const HostPort sender = datagram.from.host_port();
  const auto route = routes_.find({session, sender});
  if (route == routes_.end()) return 0;
  const bool admitted = budget_.admits(sender, is_congested(socket_), SystemClock().now());
  const Duration started = admitted ? thread_cpu_time() : Duration::zero();
  size_t taken = 0;
  uint64_t records = 0;
  for (; taken < rest.size(); ++records) {
    const ByteView record = rest.subspan(taken, std::min(datagram.record, rest.size() - taken));
    const auto header = parse_record(record);
    if (!header || header->session != session) break;
    if (admitted) std::ranges::copy(record, outgoing_.add(route->second, record.size()));
    taken += record.size();
  }
  if (!admitted) {
    counters_.relay_overloaded += records;
    return taken;
  }
  outgoing_.send();
  counters_.relayed += records;
  counters_.relayed_bytes += taken;
  budget_.charge(sender, taken, thread_cpu_time() - started);
  return taken;
}

}  // namespace shoal::vxlan
