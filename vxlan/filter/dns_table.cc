#include "vxlan/filter/dns_table.h"

namespace shoal::vxlan {

// The redirection rewrites ports and tracks nothing: a nat chain would have the kernel track every
// connection of the endpoint. A program that does track sees one connection to `port` and back: the
// query is rewritten before it is looked up, the answer after.
// One chain at the ingress of lo would cost other packets nothing; but tracking, which is before
// it, would take answers of TCP for invalid.
nft::Table render_dns_table(uint16_t port) {
  using namespace nft;
  constexpr uint16_t kDnsPort = 53;
  const Ip server = Ip::v4({127, 0, 0, 11});
  Chain query{"query", Hook{kFilter, kOutput, -310}};
  Chain answer{"answer", Hook{kFilter, kPostrouting, 310}};
  for (const uint8_t protocol : {kUdp, kTcp}) {
    query.rules.push_back(
        Rule().is(kIpDaddr, server).protocol(protocol).is(kDport, kDnsPort).set(kDport, port));
    answer.rules.push_back(
        Rule().is(kIpSaddr, server).protocol(protocol).is(kSport, port).set(kSport, kDnsPort));
  }
  return {.id = {TableFamily::kIp, kDnsTable}, .chains = {query, answer}};
}

}  // namespace shoal::vxlan
