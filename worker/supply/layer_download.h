// LayerDownload reads one layer from the managers that have it, chunk by chunk.
//
// After a failure it continues at the same offset, with the next manager. It never accepts more
// bytes than the manifest lists. The caller verifies the digest. The next chunk is requested while
// the caller stores the last one, so a download holds at most two chunks.
//
// Thread rule: one thread that may block.
#pragma once

#include <future>
#include <stop_token>
#include <string>

#include "containers/oci/image_config.h"
#include "worker/supply/image_source.h"
#include "worker/supply/supply_rules.h"

namespace shoal::worker {

struct DownloadTimes {
  // The limit of one call. Chunks shrink on a link that is too slow for it.
  Duration call = std::chrono::seconds(10);
  Duration retry = std::chrono::milliseconds(500);
  // A download that receives nothing for this long fails, as a pull does.
  Duration stall = std::chrono::minutes(2);
  // The same while all managers refuse. A node that was down waits briefly for its new tasks.
  Duration refusal = std::chrono::seconds(15);
};

class LayerDownload {
 public:
  // `sources` must not be empty. The download starts with the first one.
  LayerDownload(ImageSources sources, const std::string& key, const Blob& layer,
                std::stop_token stop, DownloadTimes times = {});

  // Returns an empty string at the end of the layer. Fails with kDataLoss if a manager's answer has
  // the wrong size.
  Result<std::string> next();

 private:
  Result<std::string> read_chunk();

  const ImageSources sources_;
  const uint64_t size_;
  const std::stop_token stop_;
  const DownloadTimes times_;
  // While `ahead_` runs, only its thread uses these three.
  supply::ReadLayerRequest request_;
  size_t source_ = 0;
  uint32_t chunk_bytes_ = kMaxSupplyChunk;
  std::future<Result<std::string>> ahead_;  // It is last, because its destructor waits.
};

}  // namespace shoal::worker
