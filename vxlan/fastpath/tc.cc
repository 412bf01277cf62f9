#include "vxlan/fastpath/tc.h"

#include <netinet/in.h>
//
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>

#include <optional>

namespace shoal::vxlan {
namespace {

// tc gives a new filter without a priority a lower number than all others, so it runs before this.
constexpr uint32_t kFilterPriority = 65000;
constexpr uint32_t kFilterHandle = 0x5a0a1;
constexpr std::string_view kFilterName = "shoal";
constexpr std::string_view kFilterNameWithQdisc = "shoal+qdisc";

struct Filters {
  std::optional<uint32_t> program;  // the ID of the program in Shoal's filter
  bool owns_qdisc = false;
  bool others = false;
};

tcmsg qdisc_header(int link) {
  return {.tcm_ifindex = link, .tcm_handle = TC_H_MAKE(TC_H_CLSACT, 0), .tcm_parent = TC_H_CLSACT};
}

tcmsg hook_header(int link, TcHook hook) {
  const uint32_t minor = hook == TcHook::kIngress ? TC_H_MIN_INGRESS : TC_H_MIN_EGRESS;
  return {.tcm_ifindex = link, .tcm_parent = TC_H_MAKE(TC_H_CLSACT, minor)};
}

Message filter_message(uint16_t type, int flags, int link, TcHook hook) {
  tcmsg header = hook_header(link, hook);
  header.tcm_handle = kFilterHandle;
  header.tcm_info = TC_H_MAKE(kFilterPriority << 16, htons(ETH_P_IP));
  Message message(type, flags, header);
  message.put_string(TCA_KIND, "bpf");
  return message;
}

Result<Filters> dump_filters(NetlinkSocket& socket, int link, TcHook hook) {
  Filters found;
  Message message(RTM_GETTFILTER, 0, hook_header(link, hook));
  const auto each = [&](const nlmsghdr* answer) {
    const auto* const header = static_cast<const tcmsg*>(nlmsg_data(answer));
    const auto attributes = Attributes::of<tcmsg>(answer);
    const bool in_our_list =
        header->tcm_info >> 16 == kFilterPriority && attributes.string(TCA_KIND) == "bpf";
    // The kernel describes each list of filters too, with the handle 0.
    if (in_our_list && header->tcm_handle == 0) return;
    if (!in_our_list || header->tcm_handle != kFilterHandle) {
      found.others = true;
      return;
    }
    const Attributes options = attributes.nested(TCA_OPTIONS);
    found.program = options.number<uint32_t>(TCA_BPF_ID).value_or(0);
    found.owns_qdisc = options.string(TCA_BPF_NAME) == kFilterNameWithQdisc;
  };
  SHOAL_TRY(socket.dump(message, "list tc filters", each, [&] { found = {}; }));
  return found;
}

// The link may have been deleted meanwhile.
Status remove_if_present(NetlinkSocket& socket, Message message, const std::string& action) {
  Status removed = socket.request(message, action);
  if (!removed.ok() && removed.error().code == ErrorClass::kNotFound) return ok_status();
  return removed;
}

Status remove_qdisc(NetlinkSocket& socket, int link) {
  return remove_if_present(socket, Message(RTM_DELQDISC, 0, qdisc_header(link)),
                           "remove a clsact qdisc");
}

Status remove_from_link(NetlinkSocket& socket, int link) {
  bool owns_qdisc = false, others = false;
  for (const TcHook hook : {TcHook::kEgress, TcHook::kIngress}) {
    const Filters filters = SHOAL_TRY(dump_filters(socket, link, hook));
    owns_qdisc = owns_qdisc || filters.owns_qdisc;
    others = others || filters.others;
    if (!filters.program) continue;
    SHOAL_TRY(remove_if_present(socket, filter_message(RTM_DELTFILTER, 0, link, hook),
                                "remove a tc filter"));
  }
  return owns_qdisc && !others ? remove_qdisc(socket, link) : ok_status();
}

}  // namespace

Result<std::map<int, std::string>> dump_filter_qdiscs(NetlinkSocket& socket) {
  std::map<int, std::string> kinds;
  Message message(RTM_GETQDISC, 0, tcmsg{});
  const auto each = [&](const nlmsghdr* answer) {
    const auto* const header = static_cast<const tcmsg*>(nlmsg_data(answer));
    if (header->tcm_parent != TC_H_CLSACT) return;
    kinds[header->tcm_ifindex] = Attributes::of<tcmsg>(answer).string(TCA_KIND);
  };
  const Status dumped = socket.dump(message, "list qdiscs", each, [&] { kinds.clear(); });
  // A kernel without traffic control has no qdiscs.
  if (!dumped.ok() && dumped.error().code != ErrorClass::kUnimplemented) return dumped.error();
  return kinds;
}

Status ensure_tc_filter(NetlinkSocket& socket, int link, TcHook hook, const BpfProgram& program) {
  const Filters filters = SHOAL_TRY(dump_filters(socket, link, hook));
  if (filters.program == program.id) return ok_status();
  Message qdisc(RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, qdisc_header(link));
  qdisc.put_string(TCA_KIND, "clsact");
  Status added = socket.request(qdisc, "add a clsact qdisc");
  if (!added.ok() && added.error().code != ErrorClass::kAlreadyExists) return added;
  Message filter = filter_message(RTM_NEWTFILTER, NLM_F_CREATE | NLM_F_REPLACE, link, hook);
  filter.nest(TCA_OPTIONS, [&] {
    filter.put_u32(TCA_BPF_FD, static_cast<uint32_t>(program.fd.get()));
    filter.put_string(TCA_BPF_NAME,
                      added.ok() || filters.owns_qdisc ? kFilterNameWithQdisc : kFilterName);
    filter.put_u32(TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
    filter.put_u32(TCA_BPF_FLAGS_GEN, TCA_CLS_FLAGS_SKIP_HW);
  });
  Status attached = socket.request(filter, "add a tc filter");
  if (!attached.ok() && added.ok()) SHOAL_TRY(remove_qdisc(socket, link));
  return attached;
}

Status remove_tc_filters(NetlinkSocket& socket) {
  const auto qdiscs = SHOAL_TRY(dump_filter_qdiscs(socket));
  for (const auto& [link, kind] : qdiscs) SHOAL_TRY(remove_from_link(socket, link));
  return ok_status();
}

}  // namespace shoal::vxlan
