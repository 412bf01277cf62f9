// The decisions of the image supply (docs/protocol/images.md): which of the managers' images a tag
// stands for, which images a refused login rules out, and whether an image fits on the disk. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

// The largest chunk of a layer in one call. It bounds the memory of a transfer on both sides.
inline constexpr uint32_t kMaxSupplyChunk = 1U << 20;
inline constexpr size_t kMaxSupplyKeys = 512;  // in one call
// This bounds the stored and the unpacked size together, also if the free space is unknown.
inline constexpr uint64_t kMaxSuppliedImageBytes = uint64_t{256} << 30;

// A node stores this with an image that it has received. A copy keeps its original's values.
struct ImageReceipt {
  int64_t named_at = 0;  // nanoseconds since 1970, by the clock of `named_by`
  std::string named_by;  // the manager on which a user gave the image its name
  bool from_registry = false;

  friend bool operator==(const ImageReceipt&, const ImageReceipt&) = default;
};
std::string encode_receipt(const ImageReceipt& receipt);
ImageReceipt decode_receipt(const std::string& text);

struct TagClaim {
  std::string holder;  // the node that has an image under the tag
  ImageReceipt receipt;
};
// Returns the index of the claim whose tag was set last; among equals, the first. A copy does not
// count if the manager of its original has made a claim too. `claims` must not be empty.
size_t newest_claim(const std::vector<TagClaim>& claims);

// Returns whether a login that was refused for `key` rules out an image that was pulled as
// `pulled_name`. Docker Hub also refuses unknown repositories, so there only the same one counts.
bool refusal_covers(std::string_view key, std::string_view pulled_name);

struct DiskSpace {
  uint64_t device = 0;
  uint64_t free_bytes = 0;
  uint64_t total_bytes = 0;
};
// Returns the free space that transfers leave on the file system of a manager's state.
uint64_t raft_reserve(const DiskSpace& disk);
// Fails with kResourceExhausted unless `bytes` more fit. `images` is containerd's file system, if
// it is known. `raft` is set on a manager.
Status check_image_fits(uint64_t bytes, const std::optional<DiskSpace>& images,
                        const std::optional<DiskSpace>& raft);

}  // namespace shoal::worker
