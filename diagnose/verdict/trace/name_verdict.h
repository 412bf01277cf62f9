// Reads a workload's resolv.conf and hosts file as its C library would, and explains the DNS
// replies that name_trace.h collected. No IO.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/types/zoned_ip.h"
#include "diagnose/verdict/trace/subject.h"
#include "proto/agent_trace.pb.h"

namespace shoal::diagnose {

inline const Ip& embedded_resolver() {
  static const Ip address = Ip::v4(std::array<uint8_t, 4>{127, 0, 0, 11});
  return address;
}

struct LookupPlan {
  std::vector<ZonedIp> servers;
  std::vector<std::string> names;  // with the search domains, in the order of resolv.conf(5)
};
LookupPlan plan_lookups(const std::string& resolv_conf, const std::string& name);
std::vector<Ip> find_in_hosts(const std::string& hosts, const std::string& name);

struct DnsReply {
  enum class Kind : uint8_t { kSilent, kError, kAnswered };
  Kind kind = Kind::kSilent;
  int code = 0;  // the errno or the RCODE
  std::vector<Ip> addresses;

  bool has_rcode(int rcode) const { return kind == Kind::kAnswered && code == rcode; }
  bool is_nxdomain() const { return has_rcode(3); }
  // The server works: it knows the name, or knows that the name does not exist.
  bool is_definite() const { return has_rcode(0) || is_nxdomain(); }
};

struct NameEvidence {
  struct Lookup {
    std::string name;
    ZonedIp server;
    DnsReply reply;  // of the A and the AAAA query together
  };
  struct Upstream {
    ZonedIp server;
    DnsReply name;
    DnsReply root;  // to a query that any working server answers from its cache
  };
  std::string name;
  std::vector<Lookup> lookups;  // in the order in which the workload would try them
  bool has_resolver = false;    // Shoal serves the namespace.
  bool uses_resolver = false;   // resolv.conf names Shoal's resolver.
  DnsReply resolver;            // to a query that the resolver never forwards
  bool forwards = true;
  bool shared_resolver = false;  // Docker's resolver is between Shoal's and the upstreams.
  bool own_upstreams = false;    // They are the workload's choice instead of the host's.
  std::vector<Upstream> upstreams;
  // A fault on the way to a silent resolver, or else to the first upstream.
  std::optional<diagnose::Finding> obstacle;
};
agent::NameTrace judge_name(const TraceSubject& subject, const NameEvidence& evidence);
// As in Docker, a container on the default bridge keeps the servers that it got when it started.
// Replaces `trace` if the first of them is no longer the host's, and has not resolved the name.
void judge_outdated_servers(const TraceSubject& subject, const std::string& name,
                            const std::vector<ZonedIp>& own_servers,
                            const std::vector<ZonedIp>& host_servers, agent::NameTrace& trace);
agent::NameTrace resolved_name(const std::string& name, std::vector<Ip> addresses,
                               const std::string& answered_by);

}  // namespace shoal::diagnose
