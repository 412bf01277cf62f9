#include "worker/session/record.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <string_view>

#include "base/types/number.h"

namespace shoal::worker {
namespace {

bool can_be_given(const Ip& ip) {
  return !ip.is_unspecified() && !ip.is_loopback() && !ip.is_multicast();
}

constexpr std::string_view kRankTag = ".lease";
constexpr int kRankBase = 36;

std::string rank_tag(const LeaseRank& rank) {
  std::string tag(kRankTag);
  for (const uint64_t number : {rank.generation, rank.index}) {
    std::array<char, 16> digits{};
    tag.append(".").append(digits.data(),
                           std::to_chars(digits.begin(), digits.end(), number, kRankBase).ptr);
  }
  return tag;
}

std::optional<LeaseRank> parse_rank_tag(std::string_view tag) {
  if (!tag.starts_with(kRankTag)) return std::nullopt;
  tag.remove_prefix(kRankTag.size());
  LeaseRank rank;
  for (uint64_t* const number : {&rank.generation, &rank.index}) {
    if (!tag.starts_with('.')) return std::nullopt;
    tag.remove_prefix(1);
    const std::optional<uint64_t> parsed = consume_number<uint64_t>(tag, kRankBase);
    if (!parsed) return std::nullopt;
    *number = *parsed;
  }
  return tag.empty() && rank != LeaseRank() ? std::optional(rank) : std::nullopt;
}

Bytes encode(const EndpointRecord& record, size_t aliases, bool ranked) {
  ByteWriter out;
  out.u8(EndpointRecord::kVersion);
  out.text(std::string_view(record.name).substr(0, EndpointRecord::kMaxName));
  out.varint(aliases + (ranked ? 1 : 0));
  if (ranked) out.text(rank_tag(record.rank));
  for (size_t i = 0; i < aliases; ++i) out.text(record.aliases[i]);
  const size_t ips = std::min(record.ips.size(), EndpointRecord::kMaxIps);
  out.varint(ips);
  for (size_t i = 0; i < ips; ++i) out.ip(record.ips[i]);
  out.raw(record.mac.bytes());
  out.ip(record.vtep);
  return out.take();
}

size_t aliases_that_fit(const EndpointRecord& record) {
  size_t aliases = 0;
  while (aliases < record.aliases.size() && aliases < EndpointRecord::kMaxAliases &&
         record.aliases[aliases].size() <= EndpointRecord::kMaxName) {
    ++aliases;
  }
  while (aliases > 0 && encode(record, aliases, false).size() > EndpointRecord::kMaxSize) --aliases;
  return aliases;
}

}  // namespace

bool carries_rank(const EndpointRecord& record) {
  if (record.rank == LeaseRank()) return false;
  const size_t aliases = aliases_that_fit(record);
  return aliases < EndpointRecord::kMaxAliases &&
         encode(record, aliases, true).size() <= EndpointRecord::kMaxSize;
}

Bytes encode_record(const EndpointRecord& record) {
  return encode(record, aliases_that_fit(record), carries_rank(record));
}

Result<EndpointRecord> decode_record(ByteView bytes) {
  ByteReader in(bytes);
  const Error malformed = data_loss("malformed endpoint record");
  if (in.u8() != EndpointRecord::kVersion) return malformed;
  EndpointRecord out;
  out.name = in.text(EndpointRecord::kMaxName);
  const uint64_t aliases = in.varint();
  if (aliases > EndpointRecord::kMaxAliases) return malformed;
  for (uint64_t i = 0; i < aliases && in.ok(); ++i) {
    std::string alias = in.text(EndpointRecord::kMaxName);
    if (const auto rank = i == 0 ? parse_rank_tag(alias) : std::nullopt) {
      out.rank = *rank;
    } else {
      out.aliases.push_back(std::move(alias));
    }
  }
  const uint64_t ips = in.varint();
  if (ips == 0 || ips > EndpointRecord::kMaxIps) return malformed;
  for (uint64_t i = 0; i < ips && in.ok(); ++i) out.ips.push_back(in.ip());
  const ByteView mac = in.raw(6);
  out.vtep = in.ip();
  if (!in.done()) return malformed;
  out.mac = Mac({mac[0], mac[1], mac[2], mac[3], mac[4], mac[5]});
  const bool multicast = (out.mac.bytes()[0] & 1U) != 0;
  if (multicast || out.mac.is_zero() || !can_be_given(out.vtep)) return malformed;
  for (const Ip& ip : out.ips) {
    if (!can_be_given(ip)) return malformed;
  }
  return out;
}

}  // namespace shoal::worker
