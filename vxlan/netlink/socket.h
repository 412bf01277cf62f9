// NetlinkSocket: requests and dumps over rtnetlink, or XFRM's netlink. NetlinkMonitor: "something
// changed here".
//
// Both stay in the namespace they were opened in, whatever their thread does later. One thread at a
// time. An answer is waited for: the kernel answers while it handles the request, so a call takes
// as long as the change does (waiting for the kernel's rtnl lock included).
#pragma once

#include <linux/netlink.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "vxlan/netlink/message.h"
#include "vxlan/netlink/namespace.h"

struct nl_sock;

namespace shoal::vxlan {

struct NlSockFree {
  void operator()(nl_sock* socket) const;
};
using NlSockPtr = std::unique_ptr<nl_sock, NlSockFree>;

class NetlinkSocket {
 public:
  static Result<NetlinkSocket> open(const NamespaceFd& space, int protocol = NETLINK_ROUTE);
  // In the calling thread's namespace.
  static Result<NetlinkSocket> open_here(int protocol = NETLINK_ROUTE);
  // Returns an rtnetlink socket that holds no descriptor until its first request, and none after
  // rest() until the next one. The descriptor of `space` must stay open for as long as it is used.
  static NetlinkSocket on_demand(const NamespaceFd& space);
  // Does nothing unless the socket came from on_demand().
  void rest();

  // Sends one request and waits for its acknowledgement. `action` completes "cannot ...".
  Status request(Message& message, const std::string& action);
  // Many requests with few system calls; one Status for each, in order. Every one is tried.
  // Returns 0 or an errno for each.
  std::vector<int> batch(std::vector<Message>& messages);
  // Calls `each` for every message of the dump; a dump that the kernel interrupted because the
  // table changed is started over (`restart` is called first, to forget what came).
  Status dump(Message& message, const std::string& action,
              const std::function<void(const nlmsghdr*)>& each,
              const std::function<void()>& restart);
  // A request answered by one message (RTM_GETLINK by name).
  Status get(Message& message, const std::string& action,
             const std::function<void(const nlmsghdr*)>& each);

 private:
  explicit NetlinkSocket(NlSockPtr socket);
  Status send(const void* data, size_t size);
  class Answer;
  // Reads one datagram and returns its size.
  Result<size_t> receive(Answer& answer);
  enum class DumpEnd { kDone, kInterrupted };
  Result<DumpEnd> read_dump(uint32_t sequence, const std::string& action,
                            const std::function<void(const nlmsghdr*)>& each);

  NlSockPtr socket_;
  uint32_t sequence_ = 0;
  int on_demand_space_ = -1;  // not owned
};

// Counts this process's requests through any NetlinkSocket.
struct NetlinkUsage {
  uint64_t requests = 0;  // A batch counts once for each system call.
  uint64_t answers = 0;   // the messages that dumps returned

  static NetlinkUsage now();
};

// One rtnetlink notification. The kernel notifies a process of its own changes too, and mostly does
// not say who made a change, so compare what is notified with what is desired.
struct Notification {
  enum class Kind { kLink, kAddress, kRoute, kNeighbor, kFdb, kOther };
  Kind kind = Kind::kOther;
  // RTM_DEL*. For kLink it is also set when a port leaves its bridge.
  bool removed = false;
  int index = 0;           // The link, or a route's output link. It is 0 if there is none.
  std::string name;        // kLink: the link's name, which is the new one after a rename.
  std::optional<Mac> mac;  // kNeighbor and kFdb.
  std::optional<Ip> ip;    // kNeighbor: the address. kFdb: the VTEP.
  uint16_t state = 0;      // kNeighbor and kFdb: NUD_*.
  uint8_t flags = 0;       // kNeighbor and kFdb: NTF_*.
};

struct Notifications {
  std::vector<Notification> all;  // Oldest first.
  bool lost = false;  // The kernel dropped some (ENOBUFS), so anything may have changed.
};

class NetlinkMonitor {
 public:
  // `groups`: RTNLGRP_....
  static Result<NetlinkMonitor> open(const NamespaceFd& space, const std::vector<int>& groups);
  static Result<NetlinkMonitor> open_here(const std::vector<int>& groups);
  // Of nftables' rules instead. An error when the kernel lacks nftables.
  static Result<NetlinkMonitor> open_rules_here();

  int fd() const;  // readable when there is something to drain
  // Reads all that waits. True when anything came, also when the kernel had to drop some (ENOBUFS):
  // what came is not looked at, the pass it wakes looks at the whole state.
  bool drain();
  // The same, but true only when something that came has `name` in it, or was dropped.
  bool drain_naming(std::string_view name);
  // Reads and parses all waiting rtnetlink notifications.
  Notifications read();
  // Calls `each` for every waiting message. Returns false if the kernel dropped some.
  bool read_each(const std::function<void(const nlmsghdr*)>& each);

  // Also receives the notifications of every namespace that has an ID in the monitor's own
  // (assign_namespace_id()). This needs CAP_NET_BROADCAST.
  Status listen_to_all_namespaces();
  // The ID of the monitor's own namespace.
  static constexpr int kOwnNamespace = -1;
  // As read_each(), and passes the ID of the namespace that each message came from.
  bool read_each_with_id(const std::function<void(const nlmsghdr*, int)>& each);

 private:
  explicit NetlinkMonitor(NlSockPtr socket) : socket_(std::move(socket)) {}
  static Result<NetlinkMonitor> watch(NlSockPtr socket, const std::vector<int>& groups);
  NlSockPtr socket_;
};

// Returns the ID of `space` in the socket's namespace, and assigns one first if necessary. The ID
// lasts as long as both namespaces do.
Result<int> assign_namespace_id(NetlinkSocket& socket, const NamespaceFd& space);

// Returns the name of the table that an nftables notification is about. The name is empty for the
// message that ends a transaction.
std::string notified_table(const nlmsghdr* message);

}  // namespace shoal::vxlan
