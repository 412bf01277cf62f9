// The file of known addresses holds anything. What is read from it survives being stored again.
#include "base/codec/bytes.h"
#include "base/types/check.h"
#include "worker/session/known_addresses.h"

extern "C" int known_addresses_fuzz(const uint8_t* data, size_t size) {
  using shoal::worker::decode_known_addresses;
  const auto known = decode_known_addresses(shoal::as_text({data, size}));
  SHOAL_CHECK(decode_known_addresses(encode_known_addresses(known)) == known, "a round trip");
  return 0;
}
