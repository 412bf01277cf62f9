#include "worker/supply/supply_rules.h"

#include <algorithm>
#include <utility>

#include "base/types/number.h"
#include "base/types/strings.h"
#include "model/container/image_name.h"
#include "model/registry.h"

namespace shoal::worker {
namespace {

// `doctor` reports a disk with less free space than this.
constexpr uint64_t kMaxRaftReserve = uint64_t{2} << 30;
constexpr uint64_t kRaftReserveDivisor = 10;

std::string mebibytes(uint64_t bytes) {
  constexpr uint64_t kMebibyte = 1U << 20;
  return std::to_string((bytes + kMebibyte - 1) / kMebibyte) + " MiB";
}

}  // namespace

std::string encode_receipt(const ImageReceipt& receipt) {
  return std::to_string(receipt.named_at) + (receipt.from_registry ? " 1 " : " 0 ") +
         receipt.named_by;
}

ImageReceipt decode_receipt(const std::string& text) {
  std::vector<std::string_view> words = split_words(text);
  words.resize(3);
  ImageReceipt receipt;
  const auto named_at = parse_number<decltype(receipt.named_at)>(words[0]);
  if (!named_at) return receipt;
  receipt.named_at = *named_at;
  receipt.from_registry = words[1] == "1";
  receipt.named_by = words[2];
  return receipt;
}

size_t newest_claim(const std::vector<TagClaim>& claims) {
  const auto rank = [&claims](const TagClaim& claim) {
    const std::string& original = claim.receipt.named_by;
    const bool counts =
        claim.holder == original || std::ranges::none_of(claims, [&](const TagClaim& other) {
          return other.holder == original && other.receipt.named_by == original;
        });
    return std::pair(counts, claim.receipt.named_at);
  };
  return static_cast<size_t>(std::ranges::max_element(claims, {}, rank) - claims.begin());
}

bool refusal_covers(std::string_view key, std::string_view pulled_name) {
  const auto refused = parse_image_reference(key);
  const auto pulled = parse_image_reference(pulled_name);
  if (!refused || !pulled || refused->registry != pulled->registry) return false;
  return refused->registry != manager::kDockerHub || refused->repository == pulled->repository;
}

uint64_t raft_reserve(const DiskSpace& disk) {
  return std::min(kMaxRaftReserve, disk.total_bytes / kRaftReserveDivisor);
}

Status check_image_fits(uint64_t bytes, const std::optional<DiskSpace>& images,
                        const std::optional<DiskSpace>& raft) {
  if (bytes == 0) return ok_status();
  const std::string needs = "the image needs " + mebibytes(bytes);
  if (bytes > kMaxSuppliedImageBytes) {
    return resource_exhausted(needs + ", and a manager supplies at most " +
                              mebibytes(kMaxSuppliedImageBytes) + ": use a registry");
  }
  if (images && images->free_bytes < bytes) {
    return resource_exhausted(needs + ", but containerd's disk has only " +
                              mebibytes(images->free_bytes) +
                              " free: free disk space on this node");
  }
  if (!raft) return ok_status();
  // Two file systems may share a pool, as btrfs subvolumes do, so the reserve is always checked.
  const bool shared = !images || images->device == raft->device;
  if (raft->free_bytes >= raft_reserve(*raft) + (shared ? bytes : 0)) return ok_status();
  return resource_exhausted(needs + ", but this manager has " + mebibytes(raft->free_bytes) +
                            " free and keeps " + mebibytes(raft_reserve(*raft)) +
                            " for Raft: free disk space on this node");
}

}  // namespace shoal::worker
