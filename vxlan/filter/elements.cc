#include "vxlan/filter/elements.h"

#include <linux/netlink.h>
#include <sys/socket.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <cstring>

#include "vxlan/filter/netfilter_writer.h"
#include "vxlan/netlink/errno_error.h"

namespace shoal::vxlan {
namespace {

// A new socket can send at least this many bytes, whatever net.core.wmem_default is.
constexpr size_t kSmallMessage = 2048;
constexpr size_t kReceiveBuffer = 64U << 10;  // more than the kernel puts into one datagram

std::atomic<uint64_t> conntrack_dump_count = 0;

// The errno of an acknowledgement; 0 is one that is good.
int error_of(ByteView message) {
  int error = 0;
  if (message.size() < sizeof(nlmsghdr) + sizeof error) return EBADMSG;
  std::memcpy(&error, message.data() + sizeof(nlmsghdr), sizeof error);
  return -error;
}

}  // namespace

Result<NetfilterSocket> NetfilterSocket::open(const NamespaceFd& space) {
  std::optional<NetfilterSocket> opened;
  SHOAL_TRY(run_in_namespace(space, [&]() -> Status {
    opened.emplace(SHOAL_TRY(open_here()));
    return ok_status();
  }));
  return *std::move(opened);
}

Result<NetfilterSocket> NetfilterSocket::open_here() {
  UniqueFd fd(socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_NETFILTER));
  if (!fd.valid()) return errno_error(errno, "open a netfilter netlink socket");
  // Otherwise each error would quote the whole request.
  const int on = 1;
  setsockopt(fd.get(), SOL_NETLINK, NETLINK_CAP_ACK, &on, sizeof on);
  return NetfilterSocket(std::move(fd));
}

uint32_t NetfilterSocket::port_id() const {
  sockaddr_nl address{};
  socklen_t size = sizeof address;
  getsockname(fd_.get(), reinterpret_cast<sockaddr*>(&address), &size);
  return address.nl_pid;
}

Status NetfilterSocket::send(const Bytes& message, const std::string& action) {
  // A transaction is one datagram, which must fit into the send buffer. The kernel doubles the
  // size.
  if (message.size() > std::max(kSmallMessage, send_buffer_)) {
    const int size = static_cast<int>(std::min<size_t>(message.size(), INT_MAX / 2));
    // In a user namespace, net.core.wmem_max is the limit.
    if (setsockopt(fd_.get(), SOL_SOCKET, SO_SNDBUFFORCE, &size, sizeof size) != 0) {
      setsockopt(fd_.get(), SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    }
    send_buffer_ = message.size();
  }
  iovec data{const_cast<uint8_t*>(message.data()), message.size()};
  const msghdr header{.msg_iov = &data, .msg_iovlen = 1};
  const ssize_t sent = sendmsg(fd_.get(), &header, 0);
  if (sent == static_cast<ssize_t>(message.size())) return ok_status();
  return errno_error(sent < 0 ? errno : EMSGSIZE, action);
}

Result<ByteView> NetfilterSocket::receive(const std::string& action) {
  // Each overlay has sockets of its own, so the sockets of a thread share one buffer.
  thread_local Bytes buffer(kReceiveBuffer);
  while (true) {
    const ssize_t size = recv(fd_.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (size >= 0) return ByteView(buffer.data(), static_cast<size_t>(size));
    if (errno == EAGAIN) return ByteView();
    // ENOBUFS: a refused batch had more errors than the buffer holds. The first ones are still
    // there.
    if (errno != EINTR && errno != ENOBUFS) return errno_error(errno, action);
  }
}

// All that waits: one acknowledgement when it went well, else an error for each that did not.
Status NetfilterSocket::read_answers(const std::string& action) {
  bool answered = false;
  int error = 0;
  for (ByteView data = SHOAL_TRY(receive(action)); !data.empty();
       data = SHOAL_TRY(receive(action))) {
    for_each_message(data, [&](const nlmsghdr& header, ByteView message) {
      if (header.nlmsg_type != NLMSG_ERROR) return;
      answered = true;
      if (error == 0) error = error_of(message);
    });
  }
  if (error != 0) return errno_error(error, action);
  if (!answered) return internal_error("cannot " + action + ": the kernel did not answer");
  return ok_status();
}

Status NetfilterSocket::change(std::string_view table, std::span<const ElementChange> changes,
                               TableFamily family) {
  if (changes.empty()) return ok_status();
  const std::string action = "update nftables table " + std::string(table);
  const Bytes batch = encode_element_batch(table, changes, sequence_, family);
  sequence_ += static_cast<uint32_t>(changes.size()) + 2;
  SHOAL_TRY(send(batch, action));
  return read_answers(action);
}

Status NetfilterSocket::commit(const Bytes& batch, std::string_view table) {
  const std::string action = "update nftables table " + std::string(table);
  SHOAL_TRY(send(batch, action));
  return read_answers(action);
}

Status NetfilterSocket::dump(const Bytes& request, const std::string& action,
                             const std::function<Status(ByteView)>& each) {
  SHOAL_TRY(send(request, action));
  Status failed = ok_status();
  bool done = false;
  while (!done) {
    const ByteView data = SHOAL_TRY(receive(action));
    if (data.empty()) {
      return internal_error("cannot " + action + ": the kernel's dump is incomplete");
    }
    for_each_message(data, [&](const nlmsghdr& header, ByteView message) {
      if (header.nlmsg_type == NLMSG_DONE || header.nlmsg_type == NLMSG_ERROR) {
        done = true;
        const int error = error_of(message);
        if (error != 0) failed = errno_error(error, action);
        return;
      }
      Status taken = each(message);
      if (!taken.ok()) failed = std::move(taken);
    });
  }
  return failed;
}

Result<std::vector<MapElement>> NetfilterSocket::list(std::string_view table, std::string_view map,
                                                      TableFamily family) {
  std::vector<MapElement> out;
  const std::string action =
      "list " + std::string(map) + " in nftables table " + TableId{family, table}.str();
  SHOAL_TRY(dump(encode_element_dump(table, map, sequence_++, family), action,
                 [&](ByteView message) -> Status {
                   std::vector<MapElement> elements = SHOAL_TRY(parse_elements(message, map));
                   out.insert(out.end(), std::make_move_iterator(elements.begin()),
                              std::make_move_iterator(elements.end()));
                   return ok_status();
                 }));
  return out;
}

Result<bool> NetfilterSocket::contains(std::string_view table, const MapElement& element) {
  const std::string action = "look up an element in nftables table inet " + std::string(table);
  SHOAL_TRY(send(encode_element_request(table, element, sequence_++), action));
  const Status found = read_answers(action);
  if (!found.ok() && found.error().code != ErrorClass::kNotFound) return found.error();
  return found.ok();
}

Result<std::vector<ElementRecord>> NetfilterSocket::records(const TableId& table,
                                                            std::string_view set) {
  std::vector<ElementRecord> out;
  SHOAL_TRY(dump(encode_element_dump(table.name, set, sequence_++, table.family),
                 "read " + std::string(set) + " in nftables table " + table.str(),
                 [&](ByteView message) {
                   parse_element_records(message, out);
                   return ok_status();
                 }));
  return out;
}

Result<std::map<Bytes, uint64_t>> NetfilterSocket::element_counts(const TableId& table,
                                                                  std::string_view set) {
  std::map<Bytes, uint64_t> out;
  for (ElementRecord& record : SHOAL_TRY(records(table, set))) {
    if (record.packets != 0) out[std::move(record.key)] = record.packets;
  }
  return out;
}

Status NetfilterSocket::read_part(const TableId& table, uint16_t request, int flags,
                                  uint16_t attribute, std::string_view name, nft::Listing& out) {
  const std::string action = "list nftables table " + table.str();
  NetfilterWriter message;
  message.begin_table(request, flags, sequence_++, static_cast<uint8_t>(table.family));
  message.put_string(kTableAttribute, table.name);
  if (!name.empty()) message.put_string(attribute, name);
  const Status read = dump(message.take(), action, [&](ByteView answer) {
    out.add(answer);
    return ok_status();
  });
  return read.ok() || read.error().code == ErrorClass::kNotFound ? ok_status() : read;
}

Result<nft::Listing> NetfilterSocket::read_table(const TableId& table, bool with_elements,
                                                 std::span<const std::string> chains) {
  // A request for a single object ends with its acknowledgement, as a dump ends with NLMSG_DONE.
  nft::Listing out;
  const Status found = read_part(table, NFT_MSG_GETTABLE, NLM_F_ACK, 0, {}, out);
  // A kernel without nftables answers EINVAL, and has no table.
  if (!found.ok() && found.error().code != ErrorClass::kInvalidArgument) return found.error();
  if (!out.exists()) return out;
  SHOAL_TRY(read_part(table, NFT_MSG_GETRULE, NLM_F_DUMP, 0, {}, out));
  std::set<std::string> names(chains.begin(), chains.end());
  for (std::string& name : out.chain_names()) names.insert(std::move(name));
  for (const std::string& name : names) {
    SHOAL_TRY(read_part(table, NFT_MSG_GETCHAIN, NLM_F_ACK, NFTA_CHAIN_NAME, name, out));
  }
  SHOAL_TRY(read_part(table, NFT_MSG_GETSET, NLM_F_DUMP, 0, {}, out));
  for (const std::string& name : out.set_names(!with_elements)) {
    SHOAL_TRY(read_part(table, NFT_MSG_GETSETELEM, NLM_F_DUMP, NFTA_SET_ELEM_LIST_SET, name, out));
  }
  return out;
}

Result<uint32_t> NetfilterSocket::generation() {
  const std::string action = "read the nftables ruleset generation";
  SHOAL_TRY(send(encode_generation_request(sequence_++), action));
  return parse_generation(SHOAL_TRY(receive(action)));
}

Result<uint64_t> NetfilterSocket::count(std::string_view table, std::string_view counter) {
  const std::string action =
      "read " + std::string(counter) + " in nftables table inet " + std::string(table);
  SHOAL_TRY(send(encode_counter_request(table, counter, sequence_++), action));
  Result<uint64_t> packets = internal_error("cannot " + action + ": the kernel did not answer");
  for_each_message(SHOAL_TRY(receive(action)), [&](const nlmsghdr& header, ByteView message) {
    packets = header.nlmsg_type == NLMSG_ERROR
                  ? Result<uint64_t>(errno_error(error_of(message), action))
                  : parse_counter(message);
  });
  return packets;
}

Status NetfilterSocket::forget_answers(const std::set<Ip>& addresses) {
  if (addresses.empty()) return ok_status();
  for (const LedFlow& flow : SHOAL_TRY(led_flows())) {
    if (addresses.contains(flow.answered)) SHOAL_TRY(forget(flow));
  }
  return ok_status();
}

Result<bool> NetfilterSocket::has_flows() {
  const std::string action = "count conntrack entries";
  SHOAL_TRY(send(encode_flow_count_request(sequence_++), action));
  return parse_flow_count(SHOAL_TRY(receive(action))) != 0U;
}

uint64_t NetfilterSocket::conntrack_dumps() { return conntrack_dump_count; }

Result<std::vector<LedFlow>> NetfilterSocket::flows(bool all) {
  const std::string action = "list conntrack entries";
  std::vector<LedFlow> out;
  if (!SHOAL_TRY(has_flows())) return out;
  ++conntrack_dump_count;
  SHOAL_TRY(dump(encode_flows_dump(all, sequence_++), action, [&](ByteView message) {
    if (auto flow = parse_flow(message); flow && (all || flow->led))
      out.push_back(std::move(*flow));
    return ok_status();
  }));
  return out;
}

Status NetfilterSocket::forget(const LedFlow& flow) {
  const std::string action = "delete a conntrack entry for " + flow.asked.str();
  SHOAL_TRY(send(encode_forget_flow(flow, sequence_++), action));
  const Status done = read_answers(action);
  // It ended by itself.
  return !done.ok() && done.error().code == ErrorClass::kNotFound ? ok_status() : done;
}

Status NetfilterSocket::forget_asked(uint8_t protocol, const Ip& address, uint16_t first,
                                     uint16_t last) {
  const std::string action = "delete conntrack entries for port " + std::to_string(first);
  Status done = ok_status();
  for (uint32_t port = first; port <= last && done.ok(); ++port) {
    const auto number = static_cast<uint16_t>(port);
    SHOAL_TRY(send(encode_forget_asked(protocol, address, number, sequence_++), action));
    done = read_answers(action);
  }
  if (done.ok()) return done;
  // Older kernels forget only whom they are told in full.
  for (const LedFlow& flow : SHOAL_TRY(all_flows())) {
    const bool there =
        address.is_unspecified() ? flow.asked.family() == address.family() : flow.asked == address;
    const bool meant = flow.protocol == protocol && flow.port >= first && flow.port <= last;
    if (there && meant) SHOAL_TRY(forget(flow));
  }
  return ok_status();
}

}  // namespace shoal::vxlan
