// Reads another program's nftables table by netlink. Only the child process of foreign_check.h
// reads rules and sets.
#pragma once

// The C library's headers come first, so that the kernel's leave out what is already defined.
#include <net/if.h>
#include <netinet/in.h>
//
#include <map>
#include <string>
#include <vector>

#include "vxlan/filter/foreign_walk.h"
#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/netlink/socket.h"

namespace shoal::vxlan::foreign {

// Netlink attributes by type. An attribute that is missing or has the wrong size reads as empty.
class Nest {
 public:
  explicit Nest(ByteView bytes) : bytes_(bytes) {}

  ByteView bytes(int type) const {
    ByteView out;
    for_each_attribute(bytes_, [&](int each, ByteView value) { out = each == type ? value : out; });
    return out;
  }
  bool has(int type) const { return !bytes(type).empty(); }
  Nest nest(int type) const { return Nest(bytes(type)); }
  ByteView value(int type) const { return nest(type).bytes(NFTA_DATA_VALUE); }
  uint32_t number(int type) const { return __builtin_bswap32(read_at<uint32_t>(bytes(type))); }
  std::string text(int type) const {
    const ByteView found = bytes(type);
    return {found.begin(), std::find(found.begin(), found.end(), 0)};
  }

 private:
  ByteView bytes_;
};

inline ByteView payload_of(const nlmsghdr* message) {
  constexpr size_t kHeaders = sizeof(nlmsghdr) + sizeof(nfgenmsg);
  const ByteView whole(reinterpret_cast<const uint8_t*>(message), message->nlmsg_len);
  return whole.subspan(std::min(kHeaders, whole.size()));
}

inline Message nftables_request(uint16_t type, uint8_t family) {
  return {netfilter_table_type(type), 0, nfgenmsg{family, NFNETLINK_V0, 0}};
}

struct Listed {
  uint8_t family = 0;
  Bytes attributes;
};

inline Result<std::vector<Listed>> dump_all(NetlinkSocket& socket, Message request) {
  std::vector<Listed> out;
  SHOAL_TRY(socket.dump(
      request, "list the host's firewall",
      [&](const nlmsghdr* message) {
        const ByteView payload = payload_of(message);
        if (payload.empty()) return;
        const uint8_t family = static_cast<const nfgenmsg*>(nlmsg_data(message))->nfgen_family;
        out.push_back({family, {payload.begin(), payload.end()}});
      },
      [&] { out.clear(); }));
  return out;
}

inline ChainHook hook_of(uint8_t family, uint32_t number) {
  // The inet family's ingress hook has the number of kIngress.
  if (family != NFPROTO_NETDEV) return static_cast<ChainHook>(number);
  return number == NF_NETDEV_INGRESS ? ChainHook::kIngress : ChainHook::kEgress;
}

inline std::vector<std::string> devices_of(const Nest& hook) {
  std::vector<std::string> out;
  if (hook.has(NFTA_HOOK_DEV)) out.push_back(hook.text(NFTA_HOOK_DEV));
  for_each_attribute(hook.bytes(NFTA_HOOK_DEVS), [&](int, ByteView name) {
    out.emplace_back(name.begin(), std::find(name.begin(), name.end(), 0));
  });
  return out;
}

// One table, whose rules are read when a packet first reaches them. The kernel itself looks up the
// elements of sets, so neither the size nor the type of a set matters.
class Table {
 public:
  Table(NetlinkSocket& socket, uint8_t family, std::string name)
      : socket_(socket), family_(family), name_(std::move(name)) {}

  // Returns null if the chain cannot be read.
  const std::vector<Listed>* rules(const std::string& chain) {
    if (const auto known = rules_.find(chain); known != rules_.end()) return &known->second;
    Message request = nftables_request(NFT_MSG_GETRULE, family_);
    request.put_string(NFTA_RULE_TABLE, name_);
    request.put_string(NFTA_RULE_CHAIN, chain);
    Result<std::vector<Listed>> listed = dump_all(socket_, std::move(request));
    return listed ? &(rules_[chain] = std::move(*listed)) : nullptr;
  }

  // Returns the set's attributes.
  Result<Bytes> definition(const std::string& set) {
    Message request = nftables_request(NFT_MSG_GETSET, family_);
    request.put_string(NFTA_SET_TABLE, name_);
    request.put_string(NFTA_SET_NAME, set);
    return get(request);
  }

  struct SetInfo {
    uint32_t key_size = 0;  // 0: The set cannot be read.
    uint32_t flags = 0;
  };
  SetInfo info(const std::string& set) {
    if (const auto known = infos_.find(set); known != infos_.end()) return known->second;
    const Result<Bytes> answer = definition(set);
    const Nest found(answer ? ByteView(*answer) : ByteView());
    return infos_[set] = {found.number(NFTA_SET_KEY_LEN), found.number(NFTA_SET_FLAGS)};
  }

  // Returns the attributes of each element, or null if the set cannot be read.
  const std::vector<Bytes>* elements(const std::string& set) {
    if (const auto known = elements_.find(set); known != elements_.end()) return &known->second;
    Message request = nftables_request(NFT_MSG_GETSETELEM, family_);
    request.put_string(NFTA_SET_ELEM_LIST_TABLE, name_);
    request.put_string(NFTA_SET_ELEM_LIST_SET, set);
    const Result<std::vector<Listed>> listed = dump_all(socket_, std::move(request));
    if (!listed) return nullptr;
    std::vector<Bytes>& out = elements_[set];
    for (const Listed& part : *listed) {
      for_each_attribute(Nest(part.attributes).bytes(NFTA_SET_ELEM_LIST_ELEMENTS),
                         [&](int, ByteView each) { out.emplace_back(each.begin(), each.end()); });
    }
    return &out;
  }

  // Returns the element's attributes, or kNotFound.
  Result<Bytes> element(const std::string& set, const Bytes& key) {
    Message request = nftables_request(NFT_MSG_GETSETELEM, family_);
    request.put_string(NFTA_SET_ELEM_LIST_TABLE, name_);
    request.put_string(NFTA_SET_ELEM_LIST_SET, set);
    request.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
      request.nest(NFTA_LIST_ELEM, [&] {
        request.nest(NFTA_SET_ELEM_KEY,
                     [&] { request.put(NFTA_DATA_VALUE, key.data(), key.size()); });
      });
    });
    const Bytes answer = SHOAL_TRY(get(request));
    const ByteView found = Nest(answer).nest(NFTA_SET_ELEM_LIST_ELEMENTS).bytes(NFTA_LIST_ELEM);
    return Bytes(found.begin(), found.end());
  }

 private:
  Result<Bytes> get(Message& request) {
    Bytes out;
    SHOAL_TRY(
        socket_.get(request, "read a set of the host's firewall", [&](const nlmsghdr* message) {
          const ByteView payload = payload_of(message);
          out.assign(payload.begin(), payload.end());
        }));
    return out;
  }

  NetlinkSocket& socket_;
  const uint8_t family_;
  const std::string name_;
  std::map<std::string, std::vector<Listed>> rules_;
  std::map<std::string, SetInfo> infos_;
  std::map<std::string, std::vector<Bytes>> elements_;
};

}  // namespace shoal::vxlan::foreign
