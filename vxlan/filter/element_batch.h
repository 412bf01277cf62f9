// What is said to nfnetlink when elements of a map or set change: one batch is one transaction.
//
//     BATCH_BEGIN | DELSETELEM... | NEWSETELEM... (the last asks for an acknowledgement) |
//     BATCH_END
//
// Bytes alone, in the kernel's own order: no IO.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "base/codec/bytes.h"
#include "base/types/result.h"
#include "vxlan/filter/ports_table.h"

namespace shoal::vxlan {

class NetfilterWriter;

struct ElementChange {
  bool add = true;
  MapElement element;
};

// Messages inside a batch that the caller begins and ends, numbered from `sequence` on; all
// removals come before all additions.
void put_element_changes(NetfilterWriter& out, std::string_view table,
                         std::span<const ElementChange> changes, uint32_t& sequence,
                         TableFamily family = TableFamily::kInet);
// The same as a batch of their own.
Bytes encode_element_batch(std::string_view table, std::span<const ElementChange> changes,
                           uint32_t sequence, TableFamily family = TableFamily::kInet);
// Asks for every element of a map.
Bytes encode_element_dump(std::string_view table, std::string_view map, uint32_t sequence,
                          TableFamily family = TableFamily::kInet);
// Asks for one element. The kernel acknowledges it, or answers ENOENT.
Bytes encode_element_request(std::string_view table, const MapElement& element, uint32_t sequence);
// The elements of one message (header included) that answers a dump. kDataLoss when it is none.
Result<std::vector<MapElement>> parse_elements(ByteView message, std::string_view map);

// An element that the rules have added to a set with a timeout.
struct ElementRecord {
  Bytes key;
  uint64_t packets = 0;     // 0 unless the set counts
  uint64_t expires_ms = 0;  // from now
};
// Appends the elements of such a message to `out`.
void parse_element_records(ByteView message, std::vector<ElementRecord>& out);

// Asks for a counter that has a name; the packets it counted, of the answer (header included).
Bytes encode_counter_request(std::string_view table, std::string_view counter, uint32_t sequence);
Result<uint64_t> parse_counter(ByteView message);

Bytes encode_generation_request(uint32_t sequence);
// Counts the changes of all tables there.
Result<uint32_t> parse_generation(ByteView message);

// Asks to forget every tracked connection that was begun to `port` of `address`; of any address of
// its family when it is unspecified or of IPv6.
Bytes encode_forget_asked(uint8_t protocol, const Ip& address, uint16_t port, uint32_t sequence);

}  // namespace shoal::vxlan
