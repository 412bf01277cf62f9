#include "vxlan/netlink/xfrm.h"

#include <arpa/inet.h>
#include <linux/xfrm.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <optional>

namespace shoal::vxlan {
namespace {

constexpr char kAlgorithm[] = "rfc4106(gcm(aes))";
constexpr uint32_t kTagBits = 128;
constexpr uint32_t kWindow = 4096;  // packets that may be overtaken: the most that the kernel has
constexpr uint32_t kWindowWords = kWindow / 32;

uint16_t family_of(Family family) { return family == Family::kV4 ? AF_INET : AF_INET6; }

xfrm_address_t address_of(const Ip& ip) {
  xfrm_address_t out{};
  std::memcpy(&out, ip.bytes().data(), ip.bytes().size());
  return out;
}

Ip ip_of(const xfrm_address_t& address, uint16_t family) {
  const auto* const bytes = reinterpret_cast<const uint8_t*>(&address);
  return *Ip::from_bytes({bytes, family == AF_INET ? 4U : 16U});
}

// UDP from anybody to anybody, to our port.
xfrm_selector selector_of(Family family) {
  xfrm_selector out{};
  out.family = family_of(family);
  out.proto = IPPROTO_UDP;
  out.dport = htons(kEspPort);
  out.dport_mask = 0xffff;
  return out;
}

bool is_ours(const xfrm_selector& selector) {
  return (selector.family == AF_INET || selector.family == AF_INET6) &&
         selector.proto == IPPROTO_UDP && selector.dport == htons(kEspPort) &&
         selector.dport_mask == 0xffff && selector.sport_mask == 0 && selector.prefixlen_s == 0 &&
         selector.prefixlen_d == 0 && selector.ifindex == 0;
}

xfrm_lifetime_cfg no_limits() { return {XFRM_INF, XFRM_INF, XFRM_INF, XFRM_INF, 0, 0, 0, 0}; }

uint8_t direction_of(const EspPolicy& policy) {
  return policy.direction == EspDirection::kIn ? XFRM_POLICY_IN : XFRM_POLICY_OUT;
}

// By any state of ours that leads to the packet's address; by that alone.
xfrm_user_tmpl template_of(Family family) {
  xfrm_user_tmpl out{};
  out.id.proto = IPPROTO_ESP;
  out.family = family_of(family);
  out.reqid = kEspMark;
  out.mode = XFRM_MODE_TRANSPORT;
  out.aalgos = out.ealgos = out.calgos = ~0U;
  return out;
}

Message put_policy(const EspPolicy& policy) {
  xfrm_userpolicy_info info{};
  info.sel = selector_of(policy.family);
  info.lft = no_limits();
  info.dir = direction_of(policy);
  info.action = XFRM_POLICY_ALLOW;
  Message message(XFRM_MSG_UPDPOLICY, 0, info);
  const xfrm_user_tmpl wanted = template_of(policy.family);
  message.put(XFRMA_TMPL, &wanted, sizeof wanted);
  return message;
}

// Whether it says what put_policy() says. The first priority is 0.
bool is_intact(const xfrm_userpolicy_info& info, const Attributes& attributes) {
  const nlattr* const given = attributes.find(XFRMA_TMPL);
  if (info.action != XFRM_POLICY_ALLOW || info.priority != 0 || info.flags != 0) return false;
  if (given == nullptr || nla_len(given) != sizeof(xfrm_user_tmpl)) return false;
  xfrm_user_tmpl said;
  std::memcpy(&said, nla_data(given), sizeof said);
  const bool all = (said.aalgos & said.ealgos & said.calgos) == ~0U;
  return all && said.id.proto == IPPROTO_ESP && said.id.spi == 0 && said.reqid == kEspMark &&
         said.mode == XFRM_MODE_TRANSPORT && said.optional == 0;
}

Message put_state(const EspState& state) {
  xfrm_usersa_info info{};
  const Family family = state.id.destination.family();
  // Whoever has the keys can send to the port, and nothing else.
  info.sel = selector_of(family);
  info.id = {address_of(state.id.destination), htonl(state.id.spi), IPPROTO_ESP};
  info.saddr = address_of(state.source);
  info.lft = no_limits();
  info.lft.hard_add_expires_seconds = state.seconds;
  info.reqid = kEspMark;
  info.family = family_of(family);
  info.mode = XFRM_MODE_TRANSPORT;
  info.flags = XFRM_STATE_ESN;
  Message message(XFRM_MSG_NEWSA, 0, info);

  struct {
    char name[64];
    uint32_t key_bits;
    uint32_t tag_bits;
    std::array<uint8_t, 32> key;
    std::array<uint8_t, 4> salt;
  } aead{};
  static_assert(offsetof(xfrm_algo_aead, alg_key) == offsetof(decltype(aead), key));
  std::copy(std::begin(kAlgorithm), std::end(kAlgorithm), aead.name);
  aead.key_bits = 8 * (sizeof aead.key + sizeof aead.salt);
  aead.tag_bits = kTagBits;
  aead.key = state.key.key;
  aead.salt = state.key.salt;
  message.put(XFRMA_ALG_AEAD, &aead, sizeof aead);
  crypto::wipe({reinterpret_cast<uint8_t*>(&aead), sizeof aead});

  struct {
    uint32_t words = kWindowWords;
    uint32_t counters[4] = {};
    uint32_t window = kWindow;
    uint32_t seen[kWindowWords] = {};
  } replay;
  static_assert(offsetof(xfrm_replay_state_esn, bmp) == offsetof(decltype(replay), seen));
  message.put(XFRMA_REPLAY_ESN_VAL, &replay, sizeof replay);
  return message;
}

Message delete_state(const EspStateId& id) {
  xfrm_usersa_id info{};
  info.daddr = address_of(id.destination);
  info.spi = htonl(id.spi);
  info.family = family_of(id.destination.family());
  info.proto = IPPROTO_ESP;
  return {XFRM_MSG_DELSA, 0, info};
}

template <typename Header>
std::optional<Header> header_of(const nlmsghdr* message) {
  if (nlmsg_datalen(message) < static_cast<int>(sizeof(Header))) return {};
  Header header;
  std::memcpy(&header, nlmsg_data(message), sizeof header);
  return header;
}

Status allow(Status done, ErrorClass accepted) {
  return !done.ok() && done.error().code == accepted ? ok_status() : done;
}

}  // namespace

Result<EspSocket> EspSocket::open(const NamespaceFd& space) {
  return EspSocket(SHOAL_TRY(NetlinkSocket::open(space, NETLINK_XFRM)));
}

Result<EspSocket> EspSocket::open_here() {
  return EspSocket(SHOAL_TRY(NetlinkSocket::open_here(NETLINK_XFRM)));
}

Result<EspSeen> EspSocket::list() {
  EspSeen seen;
  Message states(XFRM_MSG_GETSA, 0);
  states.put_u8(XFRMA_PROTO, IPPROTO_ESP);
  SHOAL_TRY(socket_.dump(
      states, "list IPsec states",
      [&](const nlmsghdr* message) {
        const auto info = header_of<xfrm_usersa_info>(message);
        if (!info || info->reqid != kEspMark || info->id.proto != IPPROTO_ESP) return;
        seen.states[{ip_of(info->id.daddr, info->family), ntohl(info->id.spi)}] = {
            ip_of(info->saddr, info->family), info->curlft.packets, info->curlft.bytes,
            info->stats.replay + info->stats.replay_window, info->stats.integrity_failed};
      },
      [&] { seen.states.clear(); }));
  Message policies(XFRM_MSG_GETPOLICY, 0);
  SHOAL_TRY(socket_.dump(
      policies, "list IPsec policies",
      [&](const nlmsghdr* message) {
        const auto info = header_of<xfrm_userpolicy_info>(message);
        if (!info || info->dir > XFRM_POLICY_OUT || !is_ours(info->sel)) return;
        const EspPolicy policy{
            info->sel.family == AF_INET ? Family::kV4 : Family::kV6,
            info->dir == XFRM_POLICY_IN ? EspDirection::kIn : EspDirection::kOut};
        const bool intact = is_intact(*info, Attributes::of<xfrm_userpolicy_info>(message));
        (intact ? seen.policies : seen.altered).insert(policy);
      },
      [&] {
        seen.policies.clear();
        seen.altered.clear();
      }));
  return seen;
}

Status EspSocket::add(const EspState& state) {
  Message message = put_state(state);
  const std::string action = "add an IPsec state for " + state.id.destination.str();
  Status added = socket_.request(message, action);
  if (!added.ok() && added.error().code == ErrorClass::kAlreadyExists) {
    // Of an earlier process that drew the same number.
    added = apply(DeleteEspState{state.id});
    if (added.ok()) added = socket_.request(message, action);
  }
  nlmsghdr* const keys = message.header();
  crypto::wipe({reinterpret_cast<uint8_t*>(keys), keys->nlmsg_len});
  return added;
}

Status EspSocket::apply(const EspOp& op) {
  if (const auto* put = std::get_if<PutEspPolicy>(&op)) {
    Message message = put_policy(put->policy);
    return socket_.request(message, "add an IPsec policy");
  }
  if (const auto* old = std::get_if<DeleteEspPolicy>(&op)) {
    xfrm_userpolicy_id info{};
    info.sel = selector_of(old->policy.family);
    info.dir = direction_of(old->policy);
    Message message(XFRM_MSG_DELPOLICY, 0, info);
    return allow(socket_.request(message, "remove an IPsec policy"), ErrorClass::kNotFound);
  }
  Message message = delete_state(std::get<DeleteEspState>(op).id);
  return allow(socket_.request(message, "remove an IPsec state"), ErrorClass::kNotFound);
}

Status EspSocket::apply(const std::vector<EspOp>& plan) {
  ErrorList errors;
  for (const EspOp& op : plan) {
    if (const Status done = apply(op); !done.ok()) errors.add(done.error());
  }
  if (!errors.empty()) return errors.join();
  return ok_status();
}

}  // namespace shoal::vxlan
