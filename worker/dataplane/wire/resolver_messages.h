// The messages between shoald and the resolver in shoal-dataplane (docs/protocol/dataplane.md).
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "worker/dataplane/wire/codec.h"
#include "worker/dns/names/name_table.h"
#include "worker/dns/policy/resolver.h"

namespace shoal::worker::dataplane {

// What keeps a namespace alive besides the resolver's sockets: a mount at `path`, or else `pid`.
struct NamespaceOwner {
  std::string path;
  uint64_t inode = 0;  // of the namespace; 0 if unknown
  int32_t pid = 0;
};

struct ResolverSandbox {
  std::string key;
  dns::View view;
  // Only a shared resolver has one. It forwards to the runtime's resolver from this address.
  std::optional<Ip> source;
  NamespaceOwner owner;
};

struct ResolverUpstreams {
  std::vector<ZonedIp> servers;
  // If this path is set, `servers` are from that file, and the process follows the file too.
  std::string resolv_conf;
};

// The process applies the members in their order, and answers no query in between. The descriptors
// are the UDP and the TCP socket of each element of `started`. The reply is empty.
struct ChangeResolver {
  bool clear = false;  // Forget all names and sandboxes first.
  std::optional<ResolverUpstreams> upstreams{};
  std::vector<dns::NameChange> names{};
  std::vector<std::string> stopped{};
  std::vector<ResolverSandbox> started{};
  std::vector<ResolverSandbox> changed{};
};

// As an event, it requests sockets for a sandbox's own upstreams. As a request, it brings them.
struct UpstreamSockets {
  std::string key;
  bool ipv6 = false;
  bool tcp = false;
};

// The reply is a vector of up to kMaxSandboxesPerMessage sandboxes with larger keys, with their
// descriptors as in ChangeResolver.
struct ListSandboxes {
  std::string after;
};
inline constexpr size_t kMaxSandboxesPerMessage = 100;

// The reply is the result of NameTable::contents().
struct ListNames {};

// The reply is a DnsCounters, which counts from the previous TakeCounters.
struct TakeCounters {};

// The reply is a FailingNames.
struct ListFailingNames {};

using ResolverRequest = std::variant<ChangeResolver, UpstreamSockets, ListSandboxes, ListNames,
                                     TakeCounters, ListFailingNames>;

template <>
struct Codec<ZonedIp> {
  static void write(ByteWriter& out, const ZonedIp& value) {
    write_values(out, value.ip, value.zone);
  }
  static void read(ByteReader& in, ZonedIp& value) { read_values(in, value.ip, value.zone); }
};

template <>
struct Codec<dns::Name> {
  static void write(ByteWriter& out, const dns::Name& value) { out.bytes(value.wire()); }
  static void read(ByteReader& in, dns::Name& value) {
    if (value.read(in.bytes(dns::kMaxNameSize), 0, dns::Compression::kForbidden) == 0) in.fail();
  }
};

}  // namespace shoal::worker::dataplane
