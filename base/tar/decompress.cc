#include "base/tar/decompress.h"

#include <archive.h>
#include <lzma.h>

#include <string>
#include <vector>

namespace shoal::tar {
namespace {

constexpr std::string_view kXzMagic("\3757zXZ\0", 6);

// libarchive lets an xz stream choose any amount of memory, so liblzma is called directly.
class XzDecoder {
 public:
  explicit XzDecoder(Source source) : source_(std::move(source)) {
    constexpr uint64_t kMaxMemoryBytes = 128U << 20;  // zstd's default limit; `xz -9` needs 65 MiB
    result_ = lzma_stream_decoder(&stream_, kMaxMemoryBytes, LZMA_CONCATENATED);
  }
  ~XzDecoder() { lzma_end(&stream_); }
  XzDecoder(const XzDecoder&) = delete;
  XzDecoder& operator=(const XzDecoder&) = delete;

  Result<std::string_view> next() {
    stream_.next_out = reinterpret_cast<uint8_t*>(output_.data());
    stream_.avail_out = output_.size();
    while (result_ == LZMA_OK && stream_.avail_out == output_.size()) {
      if (stream_.avail_in == 0 && !input_ended_) {
        const std::string_view chunk = SHOAL_TRY(source_());
        stream_.next_in = reinterpret_cast<const uint8_t*>(chunk.data());
        stream_.avail_in = chunk.size();
        input_ended_ = chunk.empty();
      }
      result_ = lzma_code(&stream_, input_ended_ ? LZMA_FINISH : LZMA_RUN);
    }
    if (result_ == LZMA_MEMLIMIT_ERROR) {
      return invalid_argument(
          "the xz stream needs more than 128 MiB of memory: use a smaller dictionary");
    }
    if (result_ != LZMA_OK && result_ != LZMA_STREAM_END) {
      return damaged_archive("the xz stream cannot be decoded");
    }
    return std::string_view(output_.data(), output_.size() - stream_.avail_out);
  }

 private:
  const Source source_;
  lzma_stream stream_{};
  lzma_ret result_ = LZMA_OK;
  bool input_ended_ = false;
  std::vector<char> output_ = std::vector<char>(64U << 10);
};

}  // namespace

Result<Source> decompressed(Source source) {
  std::string head;
  bool ended = false;
  while (head.size() < kXzMagic.size() && !ended) {
    const std::string_view chunk = SHOAL_TRY(source());
    head += chunk;
    ended = chunk.empty();
  }
  const bool is_xz = head.starts_with(kXzMagic);
  Source whole = [source = std::move(source), head = std::move(head), ended,
                  sent = false]() mutable -> Result<std::string_view> {
    if (!std::exchange(sent, true)) return std::string_view(head);
    if (ended) return std::string_view();
    return source();
  };
  if (is_xz) {
    return Source([decoder = std::make_shared<XzDecoder>(whole)] { return decoder->next(); });
  }
  const auto reader = std::make_shared<Reader>(std::move(whole));
  archive_read_support_filter_bzip2(reader->handle());
  archive_read_support_filter_gzip(reader->handle());
  archive_read_support_filter_zstd(reader->handle());
  archive_read_support_format_raw(reader->handle());
  SHOAL_TRY(reader->open());
  // The input itself counts as a filter.
  if (archive_filter_count(reader->handle()) > 2) {
    return damaged_archive("it is compressed more than once");
  }
  const bool empty = SHOAL_TRY(reader->next_entry()) == nullptr;
  return Source([reader, empty]() -> Result<std::string_view> {
    if (empty) return std::string_view();
    return SHOAL_TRY(reader->next_block()).data;
  });
}

}  // namespace shoal::tar
