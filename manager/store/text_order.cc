#include "manager/store/text_order.h"

#include <algorithm>
#include <cstdint>
#include <span>

namespace shoal::manager {
namespace {

struct SortKey {
  uint64_t chunk = 0;  // big endian, so that numbers compare as the bytes do
  size_t number = 0;

  friend bool operator<(const SortKey& a, const SortKey& b) {
    return a.chunk != b.chunk ? a.chunk < b.chunk : a.number < b.number;
  }
};

uint64_t chunk_at(std::string_view text, size_t offset) {
  uint64_t chunk = 0;
  for (size_t i = offset; i < offset + sizeof chunk; ++i) {
    chunk = chunk << 8 | (i < text.size() ? static_cast<uint8_t>(text[i]) : 0U);
  }
  return chunk;
}

// The texts of `keys` are equal before `offset`.
void sort_from(size_t offset, std::span<SortKey> keys,
               const std::function<std::string_view(size_t)>& text_of) {
  size_t longest = 0;
  for (SortKey& key : keys) {
    const std::string_view text = text_of(key.number);
    key.chunk = chunk_at(text, offset);
    longest = std::max(longest, text.size());
  }
  // A common prefix leaves the keys in order.
  if (!std::is_sorted(keys.begin(), keys.end())) std::sort(keys.begin(), keys.end());
  const size_t next_offset = offset + sizeof(uint64_t);
  if (longest <= next_offset) return;
  for (size_t first = 0, end = 0; first < keys.size(); first = end) {
    while (end < keys.size() && keys[end].chunk == keys[first].chunk) ++end;
    if (end - first > 1) sort_from(next_offset, keys.subspan(first, end - first), text_of);
  }
}

}  // namespace

std::vector<size_t> text_order(size_t count,
                               const std::function<std::string_view(size_t)>& text_of) {
  std::vector<SortKey> keys(count);
  for (size_t i = 0; i < count; ++i) keys[i].number = i;
  sort_from(0, keys, text_of);
  std::vector<size_t> order(count);
  std::ranges::transform(keys, order.begin(), &SortKey::number);
  return order;
}

}  // namespace shoal::manager
