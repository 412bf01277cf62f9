// NetfilterSocket: what changes often in the host's packet filter, a message at a time: elements of
// the maps of published ports and of the barrier's set, and connections to forget. Cost is that of
// what changes.
//
// Stays in the namespace it was opened in. One thread at a time. The kernel answers while it
// handles a request, so a call takes as long as the change does.
#pragma once

#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"
#include "vxlan/filter/element_batch.h"
#include "vxlan/filter/nft_listing.h"
#include "vxlan/filter/vip_flows.h"
#include "vxlan/filter/vip_table.h"
#include "vxlan/netlink/namespace.h"

namespace shoal::vxlan {

class NetfilterSocket {
 public:
  static Result<NetfilterSocket> open(const NamespaceFd& space);
  // It needs no privilege to enter a namespace.
  static Result<NetfilterSocket> open_here();

  // The kernel names this number as nlmsg_pid in the notifications of this socket's changes.
  uint32_t port_id() const;

  // All or nothing. kNotFound (an element to remove, the table), kAlreadyExists (one to add).
  Status change(std::string_view table, std::span<const ElementChange> changes,
                TableFamily family = TableFamily::kInet);
  // A transaction that somebody encoded; errors as change()'s.
  Status commit(const Bytes& batch, std::string_view table);
  // Lists the table, without the elements of named sets unless `with_elements`. It reads nothing of
  // any other table. The kernel cannot list the chains of one table, so a chain without rules is
  // only counted, unless `chains` names it.
  Result<nft::Listing> read_table(const TableId& table, bool with_elements = false,
                                  std::span<const std::string> chains = {});
  // How often tables were changed there, by whomever.
  Result<uint32_t> generation();
  // kNotFound when there is no such table or map.
  Result<std::vector<MapElement>> list(std::string_view table, std::string_view map,
                                       TableFamily family = TableFamily::kInet);
  // Looks up one element in an inet table. A missing table or set contains nothing.
  Result<bool> contains(std::string_view table, const MapElement& element);
  // Returns the packets that the elements of a set have counted (nft::Set::counts), by key. It
  // leaves out the elements that have counted none.
  Result<std::map<Bytes, uint64_t>> element_counts(const TableId& table, std::string_view set);
  // Returns all elements with their counters and expiry times. kNotFound as for list().
  Result<std::vector<ElementRecord>> records(const TableId& table, std::string_view set);
  // The packets that a counter of that name has seen.
  Result<uint64_t> count(std::string_view table, std::string_view counter);
  // Deletes the conntrack entries with DNAT to one of these addresses, in one dump.
  Status forget_answers(const std::set<Ip>& addresses);
  // Returns whether the namespace may have conntrack entries. It needs no dump.
  Result<bool> has_flows();
  // Returns how often this process has dumped conntrack.
  static uint64_t conntrack_dumps();
  // Connections there that a nat rule led elsewhere, or all; and one of them to forget.
  Result<std::vector<LedFlow>> led_flows() { return flows(false); }
  Result<std::vector<LedFlow>> all_flows() { return flows(true); }
  Status forget(const LedFlow& flow);
  // That were begun to these ports of `address` (unspecified: any of its family).
  Status forget_asked(uint8_t protocol, const Ip& address, uint16_t first, uint16_t last);

 private:
  explicit NetfilterSocket(UniqueFd fd) : fd_(std::move(fd)) {}
  Result<std::vector<LedFlow>> flows(bool all);
  // Calls `each` for every message of a dump.
  Status dump(const Bytes& request, const std::string& action,
              const std::function<Status(ByteView)>& each);
  // Adds the answer to one request about a table to `out`. A missing object adds nothing.
  Status read_part(const TableId& table, uint16_t request, int flags, uint16_t attribute,
                   std::string_view name, nft::Listing& out);
  Status send(const Bytes& message, const std::string& action);
  // The next datagram; empty when none waits. It is valid until this thread receives another one.
  Result<ByteView> receive(const std::string& action);
  Status read_answers(const std::string& action);

  UniqueFd fd_;
  uint32_t sequence_ = 1;
  size_t send_buffer_ = 0;  // bytes; 0: the default
};

}  // namespace shoal::vxlan
