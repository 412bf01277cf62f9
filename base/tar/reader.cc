#include "base/tar/reader.h"

#include <archive.h>

#include "base/codec/unicode.h"

namespace shoal::tar {
namespace {

// libarchive keeps all metadata of an entry in memory, including the map of a sparse file.
constexpr size_t kMaxMetadataBytes = 8U << 20;

}  // namespace

Error damaged_archive(std::string_view reason) {
  constexpr size_t kMaxReasonBytes = 256;
  return invalid_argument("the input is damaged or is not a tar archive: " +
                          escape_line(reason.substr(0, kMaxReasonBytes)));
}

Reader::Reader(Source source)
    : source_(std::move(source)), handle_(archive_read_new(), archive_read_free) {}

Status Reader::open() {
  archive_read_support_format_empty(handle());
  const auto read = [](archive*, void* self, const void** data) -> la_ssize_t {
    auto& reader = *static_cast<Reader*>(self);
    const Result<std::string_view> chunk =
        reader.metadata_bytes_.value_or(0) > kMaxMetadataBytes
            ? damaged_archive("an entry has over 8 MiB of metadata")
            : reader.source_();
    if (!chunk) {
      reader.source_status_ = chunk.error();
      return -1;
    }
    if (reader.metadata_bytes_) *reader.metadata_bytes_ += chunk->size();
    *data = chunk->data();
    return static_cast<la_ssize_t>(chunk->size());
  };
  const int result = archive_read_open(handle(), this, nullptr, read, nullptr);
  return result == ARCHIVE_OK && source_status_ ? ok_status() : failure();
}

// libarchive warns about a name that the locale cannot express, and then keeps its bytes.
Result<archive_entry*> Reader::next_entry() {
  archive_entry* entry = nullptr;
  metadata_bytes_ = 0;
  const int result = archive_read_next_header(handle(), &entry);
  metadata_bytes_.reset();
  if (result < ARCHIVE_WARN || result == ARCHIVE_RETRY || !source_status_) return failure();
  return result == ARCHIVE_EOF ? nullptr : entry;
}

Result<Reader::Block> Reader::next_block() {
  while (true) {
    const void* data = nullptr;
    size_t size = 0;
    la_int64_t offset = 0;
    const int result = archive_read_data_block(handle(), &data, &size, &offset);
    if ((result != ARCHIVE_OK && result != ARCHIVE_EOF) || !source_status_) return failure();
    if (result == ARCHIVE_EOF) return Block();
    if (size > 0) return Block{{static_cast<const char*>(data), size}, offset};
  }
}

Error Reader::failure() const {
  if (!source_status_) return source_status_.error();
  const char* const reason = archive_error_string(handle());
  return damaged_archive(reason == nullptr ? "it ends too early" : reason);
}

}  // namespace shoal::tar
