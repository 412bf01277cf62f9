#include "worker/kernel/probe.h"

#include <linux/capability.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>

#include "vxlan/crypt/tap.h"
#include "vxlan/filter/filter.h"
#include "vxlan/netlink/apply.h"
#include "vxlan/netlink/dump.h"
#include "vxlan/netlink/ipv6_support.h"
#include "vxlan/netlink/namespace.h"
#include "vxlan/netlink/xfrm.h"

namespace shoal::worker {
namespace {

constexpr uint16_t kProbePort = 4789;  // in a namespace of its own: collides with nothing
constexpr size_t kProbeMtu = 1500;

bool has_capability(unsigned capability) {
  __user_cap_header_struct header{_LINUX_CAPABILITY_VERSION_3, 0};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> data{};
  if (syscall(SYS_capget, &header, data.data()) != 0) return false;
  return (data[capability / 32].effective & (1U << (capability % 32))) != 0;
}

class Prober {
 public:
  std::vector<MissingFeature> run() {
    if (!has_capability(CAP_NET_ADMIN)) {
      miss("cap_net_admin",
           "shoald needs CAP_NET_ADMIN to configure networking: run it as root with that "
           "capability");
    }
    if (!has_capability(CAP_SYS_ADMIN)) {
      miss("cap_sys_admin",
           "shoald needs CAP_SYS_ADMIN to create and enter network namespaces: run it as root with "
           "that capability");
    }
    // What follows would only repeat that.
    if (!missing_.empty()) return std::move(missing_);
    const auto space = vxlan::create_anonymous_namespace();
    if (!space) {
      miss("netns", "network namespaces are unavailable: " + space.error().message);
      return std::move(missing_);
    }
    auto socket = vxlan::NetlinkSocket::open(*space);
    if (!socket) {
      miss("netlink", socket.error().message);
      return std::move(missing_);
    }
    try_links(*space, *socket);
    const auto redirected = vxlan::apply_dns_redirect(*space, kProbePort);
    if (!redirected.ok()) {
      miss("nftables",
           "nftables is unavailable (load the module nf_tables): " + redirected.error().message);
    }
    if (redirected.ok() && probe_egress_hook() == vxlan::EgressHook::kMissing) {
      miss("nftables_egress",
           "the nftables egress hook (Linux 5.16) is unavailable; the routing mesh uses policy "
           "routing instead");
      missing_.back().needed = false;
    }
    const auto tap = vxlan::open_tap(*space, "tap0", 1, kProbeMtu);
    if (!tap) {
      miss("tun",
           "encrypted networks are unavailable on this host because /dev/net/tun does not work "
           "(load the module tun): " +
               tap.error().message);
    }
    const Status esp = try_esp(*space);
    if (!esp.ok()) {
      miss("esp",
           "ESP is unavailable (modules esp4, esp6, xfrm_user), so encrypted networks on this host "
           "can only use the userspace tunnel: " +
               esp.error().message);
      missing_.back().needed = false;
    }
    if (!vxlan::UniqueFd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, IPPROTO_SCTP)).valid()) {
      miss("sctp",
           "SCTP is unavailable (module sctp), so tasks of services that publish SCTP ports are "
           "not scheduled on this host");
      missing_.back().needed = false;
    }
    return std::move(missing_);
  }

 private:
  void miss(std::string name, std::string sentence) {
    missing_.push_back({std::move(name), std::move(sentence)});
  }

  void try_links(const vxlan::NamespaceFd& space, vxlan::NetlinkSocket& socket) {
    const vxlan::Places places{&socket, &socket, &space, &socket, &space};
    vxlan::Link bridge{.name = "br0"};
    vxlan::Link tunnel{.name = "vxlan0"};
    tunnel.vxlan = vxlan::VxlanConfig{Vni{1}, Ip::v4(0x7f000001), kProbePort};
    const vxlan::Link port{.name = "ve0", .mtu = 1500};
    const vxlan::Link inside{.name = "vp0", .mac = Mac({2, 0, 0, 0, 0, 1}), .mtu = 1500};
    attempt("bridge", vxlan::CreateBridge{bridge}, places);
    attempt("vxlan", vxlan::CreateVxlan{tunnel}, places);
    attempt("veth", vxlan::CreateVethPair{port, inside}, places);
  }

  static Status try_esp(const vxlan::NamespaceFd& space) {
    vxlan::EspSocket socket = SHOAL_TRY(vxlan::EspSocket::open(space));
    for (const Ip& ip : {Ip::v4(0x7f000001), Ip::v6({15, 1})}) {
      if (ip.is_v6() && !vxlan::kernel_has_ipv6()) continue;
      SHOAL_TRY(socket.apply(vxlan::plan_esp({ip, {}, {}}, {})));
      SHOAL_TRY(socket.add({ip, {ip, vxlan::spi_of(1)}, vxlan::derive_esp_key({}), 1}));
    }
    return vxlan::replace_esp_table(space);
  }

  template <typename Action>
  void attempt(const std::string& feature, Action action, const vxlan::Places& places) {
    const Status done = vxlan::apply({{vxlan::Place::kOverlay, std::move(action)}}, places);
    if (done.ok()) return;
    miss(feature, "the kernel cannot create " + feature + " devices (load the module " + feature +
                      "): " + done.error().message);
  }

  std::vector<MissingFeature> missing_;
};

}  // namespace

std::vector<MissingFeature> probe_features() { return Prober().run(); }

vxlan::EgressHook probe_egress_hook() {
  static const bool available = [] {
    const auto space = vxlan::create_anonymous_namespace();
    return space.ok() && vxlan::run_rules(*space, vxlan::render_egress_probe(), {}).ok();
  }();
  return available ? vxlan::EgressHook::kAvailable : vxlan::EgressHook::kMissing;
}

}  // namespace shoal::worker
