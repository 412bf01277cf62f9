#include "vxlan/netlink/wait.h"

#include <linux/rtnetlink.h>
#include <sys/socket.h>

#include <algorithm>
#include <thread>

#include "vxlan/netlink/dump.h"

namespace shoal::vxlan {

Status wait_until(const std::function<Result<bool>()>& ready, const std::string& failure,
                  std::chrono::milliseconds patience) {
  constexpr std::chrono::milliseconds kLongestPause{16};
  const auto end = std::chrono::steady_clock::now() + kLongestWait;
  for (std::chrono::milliseconds pause{1};; pause = std::min(pause * 2, kLongestPause)) {
    if (SHOAL_TRY(ready())) return ok_status();
    if (patience.count() <= 0 || std::chrono::steady_clock::now() >= end) {
      return unavailable(failure);
    }
    std::this_thread::sleep_for(pause);
    patience -= pause;
  }
}

Status wait_running(NetlinkSocket& socket, const std::string& name) {
  return wait_until([&]() -> Result<bool> { return SHOAL_TRY(get_link(socket, name)).running; },
                    "interface " + name + " is up but has no carrier");
}

Status wait_local(NetlinkSocket& socket, const Ip& ip) {
  const auto is_local = [&]() -> Result<bool> {
    rtmsg header{};
    header.rtm_family = ip.is_v4() ? AF_INET : AF_INET6;
    header.rtm_dst_len = static_cast<unsigned char>(ip.bits());
    Message message(RTM_GETROUTE, 0, header);
    message.put_ip(RTA_DST, ip);
    bool local = false;
    const Status asked = socket.get(message, "look up " + ip.str(), [&](const nlmsghdr* part) {
      if (part->nlmsg_type != RTM_NEWROUTE) return;
      local = static_cast<const rtmsg*>(nlmsg_data(part))->rtm_type == RTN_LOCAL;
    });
    // A refusal means that there is no route yet.
    if (asked.ok() && local) return true;
    // Unlike the lookup, this request waits for the lock that the kernel's work queue needs.
    SHOAL_TRY(get_link(socket, "lo"));
    return false;
  };
  return wait_until(is_local, "timed out waiting for address " + ip.str() + " to become usable");
}

}  // namespace shoal::vxlan
