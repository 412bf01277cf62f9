#include "worker/supply/layer_download.h"

#include <algorithm>
#include <utility>

#include "base/runtime/log.h"
#include "base/runtime/thread_start.h"

namespace shoal::worker {
namespace {

// With the default time of a call, this needs about 50 kbit/s.
constexpr uint32_t kMinSupplyChunk = 64U << 10;
// A timeout divides the chunk size by this, and a call that took this part of its time doubles it.
constexpr int kChunkStep = 4;

bool may_pass(const Error& error) {
  return error.code == ErrorClass::kUnavailable || error.code == ErrorClass::kDeadlineExceeded ||
         error.code == ErrorClass::kResourceExhausted;
}

}  // namespace

LayerDownload::LayerDownload(ImageSources sources, const std::string& key, const Blob& layer,
                             std::stop_token stop, DownloadTimes times)
    : sources_(std::move(sources)),
      size_(static_cast<uint64_t>(layer.size)),
      stop_(std::move(stop)),
      times_(times) {
  request_.set_key(key);
  request_.set_digest(layer.digest);
}

Result<std::string> LayerDownload::next() {
  Result<std::string> chunk = ahead_.valid() ? ahead_.get() : read_chunk();
  if (chunk && request_.offset() < size_) {
    ahead_ = concurrently([this] { return read_chunk(); });
  }
  return chunk;
}

Result<std::string> LayerDownload::read_chunk() {
  using std::chrono::steady_clock;
  if (request_.offset() == size_) return std::string();
  const auto begun = steady_clock::now();
  auto last_transient = begun;
  for (bool first = true;; first = false) {
    ImageSource& source = *sources_[source_ % sources_.size()];
    request_.set_size(std::min<uint64_t>(chunk_bytes_, size_ - request_.offset()));
    const auto asked = steady_clock::now();
    auto answer = source.read(request_, times_.call);
    const auto now = steady_clock::now();
    if (answer && answer->data().size() != request_.size()) {
      return data_loss("the layer " + request_.digest() + " on manager " + source.name() +
                       " does not have the size that the image's manifest lists");
    }
    if (answer) {
      if (!first) {
        log::info("images", "resumed a transfer layer={} offset={} manager={}", request_.digest(),
                  request_.offset(), source.name());
      }
      if (now - asked < times_.call / kChunkStep) {
        chunk_bytes_ = std::min(2 * chunk_bytes_, kMaxSupplyChunk);
      }
      request_.set_offset(request_.offset() + request_.size());
      return std::move(*answer->mutable_data());
    }
    const Error& error = answer.error();
    if (may_pass(error)) last_transient = now;
    if (error.code == ErrorClass::kDeadlineExceeded) {
      chunk_bytes_ = std::max(chunk_bytes_ / kChunkStep, kMinSupplyChunk);
    }
    if (error.code == ErrorClass::kDataLoss || now - begun >= times_.stall ||
        now - last_transient >= times_.refusal || !sleep_unless_stopped(times_.retry, stop_)) {
      return error.wrap("manager " + source.name());
    }
    ++source_;
  }
}

}  // namespace shoal::worker
