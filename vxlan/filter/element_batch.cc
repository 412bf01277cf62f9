#include "vxlan/filter/element_batch.h"

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <linux/netlink.h>
#include <sys/socket.h>

#include <array>
#include <cstring>
#include <optional>
#include <set>

#include "vxlan/filter/netfilter_writer.h"

namespace shoal::vxlan {
namespace {

// An attribute's length has 16 bits: a list of elements of at most 80 bytes stays well below.
constexpr size_t kElementsOfMessage = 400;
constexpr size_t kHeaders = sizeof(nlmsghdr) + sizeof(nfgenmsg);

void put_value(NetfilterWriter& out, uint16_t type, const Bytes& bytes) {
  out.nest(type, [&] { out.put(NFTA_DATA_VALUE, bytes.data(), bytes.size()); });
}

void put_element(NetfilterWriter& out, const ElementChange& change) {
  out.nest(NFTA_LIST_ELEM, [&] {
    put_value(out, NFTA_SET_ELEM_KEY, change.element.key);
    if (!change.element.key_end.empty()) {
      put_value(out, NFTA_SET_ELEM_KEY_END, change.element.key_end);
    }
    if (change.add && !change.element.value.empty()) {
      put_value(out, NFTA_SET_ELEM_DATA, change.element.value);
    }
  });
}

// Changes of one message: of one kind and one map.
using Group = std::vector<const ElementChange*>;

std::vector<Group> groups_of(std::span<const ElementChange> changes) {
  std::vector<Group> out;
  std::set<std::string_view> maps;
  for (const ElementChange& change : changes) maps.insert(change.element.map);
  for (const bool add : {false, true}) {
    for (const std::string_view map : maps) {
      Group group;
      for (const ElementChange& change : changes) {
        if (change.add != add || change.element.map != map) continue;
        group.push_back(&change);
        if (group.size() == kElementsOfMessage) out.push_back(std::exchange(group, {}));
      }
      if (!group.empty()) out.push_back(std::move(group));
    }
  }
  return out;
}

Bytes value_of(ByteView nest) {
  Bytes out;
  for_each_attribute(nest, [&](int type, ByteView data) {
    if (type == NFTA_DATA_VALUE) out.assign(data.begin(), data.end());
  });
  return out;
}

MapElement element_of(ByteView nest, std::string_view map) {
  MapElement out{map, {}, {}, {}};
  for_each_attribute(nest, [&](int type, ByteView data) {
    if (type == NFTA_SET_ELEM_KEY) out.key = value_of(data);
    if (type == NFTA_SET_ELEM_KEY_END) out.key_end = value_of(data);
    if (type == NFTA_SET_ELEM_DATA) out.value = value_of(data);
  });
  return out;
}

// Returns the content of an attribute, which is empty if `nest` has none of that type.
ByteView attribute_of(ByteView nest, int wanted) {
  ByteView out;
  for_each_attribute(nest, [&](int type, ByteView data) {
    if (type == wanted) out = data;
  });
  return out;
}

// Bits of a filter of connections, for which uapi has no names: which fields of a tuple count.
constexpr uint32_t kFilterDestination = 1U << 1;
constexpr uint32_t kFilterProtocol = 1U << 3;
constexpr uint32_t kFilterToPort = 1U << 5;

}  // namespace

void put_element_changes(NetfilterWriter& out, std::string_view table,
                         std::span<const ElementChange> changes, uint32_t& sequence,
                         TableFamily family) {
  const std::vector<Group> groups = groups_of(changes);
  for (size_t i = 0; i < groups.size(); ++i) {
    const bool add = groups[i].front()->add;
    const uint16_t flags =
        static_cast<uint16_t>((add ? NLM_F_CREATE : 0) | (i + 1 == groups.size() ? NLM_F_ACK : 0));
    out.begin_table(add ? NFT_MSG_NEWSETELEM : NFT_MSG_DELSETELEM, flags, sequence++,
                    static_cast<uint8_t>(family));
    out.put_string(NFTA_SET_ELEM_LIST_TABLE, table);
    out.put_string(NFTA_SET_ELEM_LIST_SET, groups[i].front()->element.map);
    out.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] {
      for (const ElementChange* change : groups[i]) put_element(out, *change);
    });
  }
}

Bytes encode_element_batch(std::string_view table, std::span<const ElementChange> changes,
                           uint32_t sequence, TableFamily family) {
  NetfilterWriter out;
  out.begin_batch(sequence++);
  put_element_changes(out, table, changes, sequence, family);
  out.end_batch(sequence);
  return out.take();
}

Bytes encode_element_dump(std::string_view table, std::string_view map, uint32_t sequence,
                          TableFamily family) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETSETELEM, NLM_F_DUMP, sequence, static_cast<uint8_t>(family));
  out.put_string(NFTA_SET_ELEM_LIST_TABLE, table);
  out.put_string(NFTA_SET_ELEM_LIST_SET, map);
  return out.take();
}

Bytes encode_element_request(std::string_view table, const MapElement& element, uint32_t sequence) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETSETELEM, NLM_F_ACK, sequence);
  out.put_string(NFTA_SET_ELEM_LIST_TABLE, table);
  out.put_string(NFTA_SET_ELEM_LIST_SET, element.map);
  out.nest(NFTA_SET_ELEM_LIST_ELEMENTS, [&] { put_element(out, {false, element}); });
  return out.take();
}

Result<std::vector<MapElement>> parse_elements(ByteView message, std::string_view map) {
  nlmsghdr header{};
  if (message.size() < kHeaders) return data_loss("nfnetlink sent a message without a header");
  std::memcpy(&header, message.data(), sizeof header);
  if (header.nlmsg_type != netfilter_table_type(NFT_MSG_NEWSETELEM)) {
    return data_loss("unexpected nfnetlink message: expected a set element");
  }
  std::vector<MapElement> out;
  for_each_attribute(message.subspan(kHeaders), [&](int type, ByteView list) {
    if (type != NFTA_SET_ELEM_LIST_ELEMENTS) return;
    for_each_attribute(list, [&](int, ByteView nest) { out.push_back(element_of(nest, map)); });
  });
  return out;
}

void parse_element_records(ByteView message, std::vector<ElementRecord>& out) {
  if (message.size() < kHeaders) return;
  const ByteView list = attribute_of(message.subspan(kHeaders), NFTA_SET_ELEM_LIST_ELEMENTS);
  for_each_attribute(list, [&](int, ByteView element) {
    const ByteView counter =
        attribute_of(attribute_of(element, NFTA_SET_ELEM_EXPR), NFTA_EXPR_DATA);
    out.push_back({value_of(attribute_of(element, NFTA_SET_ELEM_KEY)),
                   ByteReader(attribute_of(counter, NFTA_COUNTER_PACKETS)).u64(),
                   ByteReader(attribute_of(element, NFTA_SET_ELEM_EXPIRATION)).u64()});
  });
}

Bytes encode_counter_request(std::string_view table, std::string_view counter, uint32_t sequence) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETOBJ, 0, sequence);
  out.put_string(NFTA_OBJ_TABLE, table);
  out.put_string(NFTA_OBJ_NAME, counter);
  constexpr std::array<uint8_t, 4> kType = {0, 0, 0, NFT_OBJECT_COUNTER};
  out.put(NFTA_OBJ_TYPE, kType.data(), kType.size());
  return out.take();
}

Result<uint64_t> parse_counter(ByteView message) {
  nlmsghdr header{};
  if (message.size() < kHeaders) return data_loss("nfnetlink sent a message without a header");
  std::memcpy(&header, message.data(), sizeof header);
  std::optional<uint64_t> packets;
  for_each_attribute(message.subspan(kHeaders), [&](int type, ByteView object) {
    if (type != NFTA_OBJ_DATA) return;
    for_each_attribute(object, [&](int field, ByteView value) {
      if (field != NFTA_COUNTER_PACKETS || value.size() != sizeof(uint64_t)) return;
      packets = 0;
      for (const uint8_t byte : value) packets = *packets << 8 | byte;
    });
  });
  if (header.nlmsg_type == netfilter_table_type(NFT_MSG_NEWOBJ) && packets) return *packets;
  return data_loss("unexpected nfnetlink message: expected a counter");
}

Bytes encode_generation_request(uint32_t sequence) {
  NetfilterWriter out;
  out.begin_table(NFT_MSG_GETGEN, 0, sequence);
  return out.take();
}

Result<uint32_t> parse_generation(ByteView message) {
  std::optional<uint32_t> generation;
  if (message.size() >= kHeaders) {
    for_each_attribute(message.subspan(kHeaders), [&](int type, ByteView value) {
      if (type != NFTA_GEN_ID || value.size() != sizeof(uint32_t)) return;
      generation = ByteReader(value).u32();
    });
  }
  if (generation) return *generation;
  return data_loss("the nfnetlink response has no ruleset generation");
}

Bytes encode_forget_asked(uint8_t protocol, const Ip& address, uint16_t port, uint32_t sequence) {
  NetfilterWriter out;
  const auto family = static_cast<uint8_t>(address.is_v4() ? AF_INET : AF_INET6);
  // A version, so that the family is heeded.
  out.begin((NFNL_SUBSYS_CTNETLINK << 8) | IPCTNL_MSG_CT_DELETE, NLM_F_REQUEST | NLM_F_ACK,
            sequence, {family, 1, 0});
  out.nest(CTA_TUPLE_ORIG, [&] {
    out.nest(CTA_TUPLE_IP, [&] {
      out.put(address.is_v4() ? CTA_IP_V4_DST : CTA_IP_V6_DST, address.bytes().data(),
              address.bytes().size());
    });
    const uint16_t number = byte_swapped(port);
    out.nest(CTA_TUPLE_PROTO, [&] {
      out.put(CTA_PROTO_NUM, &protocol, sizeof protocol);
      out.put(CTA_PROTO_DST_PORT, &number, sizeof number);
    });
  });
  // Linux (6.18) takes all but the address when that is one of IPv6.
  const bool by_address = address.is_v4() && !address.is_unspecified();
  const uint32_t asked = kFilterProtocol | kFilterToPort | (by_address ? kFilterDestination : 0);
  const uint32_t answered = 0;
  out.nest(CTA_FILTER, [&] {
    out.put(CTA_FILTER_ORIG_FLAGS, &asked, sizeof asked);
    out.put(CTA_FILTER_REPLY_FLAGS, &answered, sizeof answered);
  });
  return out.take();
}

}  // namespace shoal::vxlan
