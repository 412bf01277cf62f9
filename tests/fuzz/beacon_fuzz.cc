// Any datagram as a beacon, and any bytes as a message to or from the resolver.
#include "base/types/check.h"
#include "worker/dataplane/wire/beacon.h"
#include "worker/dataplane/wire/resolver_messages.h"
#include "worker/dns/names/inherited_names.h"

extern "C" int beacon_fuzz(const uint8_t* data, size_t size) {
  using namespace shoal;
  using namespace shoal::worker::dataplane;
  const ByteView input(data, size);
  const crypto::Key key{1};
  const bool authentic = is_authentic_beacon(input, key);
  if (const auto beacon = parse_beacon(input)) {
    const Bytes again = encode_beacon(*beacon, key);
    SHOAL_CHECK(parse_beacon(again) == beacon, "a beacon survives its encoding");
    SHOAL_CHECK(authentic == std::ranges::equal(again, input), "only one tag is right");
  }
  (void)decode<ResolverRequest>(input);
  if (const auto names = decode<std::vector<worker::dns::NameChange>>(input)) {
    worker::dns::InheritedNames inherited(*names);
    worker::dns::NameTable table;
    for (const auto& change : inherited.contents()) table.apply(change);
    for (const auto& change : inherited.take_removals()) table.apply(change);
    SHOAL_CHECK(table.contents().empty(), "all inherited names are removed");
  }
  return 0;
}
