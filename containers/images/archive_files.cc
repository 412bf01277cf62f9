#include "containers/images/archive_files.h"

#include <archive.h>
#include <archive_entry.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <memory>
#include <optional>
#include <vector>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/files.h"
#include "base/runtime/unique_fd.h"
#include "base/tar/decompress.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr size_t kChunkBytes = 256U << 10;
constexpr size_t kMagicBytes = 6;
constexpr int kStopCheckMs = 200;
// An image has about four members for each layer.
constexpr size_t kMaxMembers = 100'000;
// These two are the limits of Linux.
constexpr size_t kMaxMemberName = 4096;
constexpr int kMaxLinkHops = 40;
// The padding after a tar's end marker is far smaller than this.
constexpr size_t kMaxTrailingBytes = 16U << 20;

std::string layer_type_of(std::string_view magic) {
  const std::string tar = kLayerType;
  if (magic.starts_with("\x1f\x8b")) return tar + "+gzip";
  if (magic.starts_with("\x28\xb5\x2f\xfd")) return tar + "+zstd";
  const bool other = magic.starts_with("\3757zXZ") || magic.starts_with("BZh") ||
                     magic.starts_with("\x04\x22\x4d\x18");
  return other ? "" : tar;
}

// Splits the first component off `path`.
std::string take_component(std::string& path) {
  const size_t slash = path.find('/');
  std::string first = path.substr(0, slash);
  path.erase(0, slash == path.npos ? slash : slash + 1);
  return first;
}

// Appends a component to a clean name. Returns false if that would leave the archive.
bool enter_component(std::string& clean, const std::string& component) {
  if (component == "..") {
    if (clean.empty()) return false;
    const size_t slash = clean.rfind('/');
    clean.resize(slash == clean.npos ? 0 : slash);
  } else if (!component.empty() && component != ".") {
    clean += clean.empty() ? component : "/" + component;
  }
  return true;
}

Error unsafe_member(std::string_view name, const char* why) {
  return invalid_argument("the archive is unsafe: " + quoted_for_error(name) + " " + why);
}

Result<std::string> clean_member_name(const std::string& name) {
  std::string clean;
  for (std::string rest = name; !rest.empty();) {
    if (!enter_component(clean, take_component(rest))) {
      return unsafe_member(name, "points outside the archive");
    }
  }
  return clean;
}

// libarchive gives a name in the locale's encoding or in UTF-8, whichever it can.
Result<std::string> member_text(const char* in_locale, const char* in_utf8) {
  const char* text = in_locale != nullptr ? in_locale : in_utf8;
  if (text == nullptr) return std::string();
  if (std::strlen(text) > kMaxMemberName) return unsafe_member(text, "is too long for a name");
  return std::string(text);
}

class ArchiveReader {
 public:
  explicit ArchiveReader(std::stop_token stop) : stop_(std::move(stop)) {}

  // The caller enables formats and filters on this before open().
  archive* handle() const { return archive_.get(); }

  Status open(const std::string& path) {
    // Without O_NONBLOCK, a named pipe whose writer has finished would block for ever.
    input_ = UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    struct stat found{};
    if (!input_.valid() || fstat(input_.get(), &found) != 0) {
      return invalid_argument("cannot open " + path + ": " + std::strerror(errno));
    }
    if (S_ISDIR(found.st_mode)) return invalid_argument("the input is a directory, not an archive");
    archive_read_support_format_empty(handle());
    const auto read = [](archive*, void* self, const void** data) -> la_ssize_t {
      auto* reader = static_cast<ArchiveReader*>(self);
      *data = reader->input_chunk_.data();
      return reader->read_input();
    };
    if (archive_read_open(handle(), this, nullptr, read, nullptr) != ARCHIVE_OK) return failure();
    return ok_status();
  }

  // Returns null at the end.
  Result<archive_entry*> next() {
    archive_entry* entry = nullptr;
    const int result = archive_read_next_header(handle(), &entry);
    if (result == ARCHIVE_EOF) return static_cast<archive_entry*>(nullptr);
    if (result != ARCHIVE_OK && result != ARCHIVE_WARN) return failure();
    return entry;
  }

  // Copies the current member to a new file.
  Result<BlobFile> copy_to(const std::string& path) {
    const UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
    if (!file.valid()) return write_failure(path);
    BlobFile copy{path, {}};
    crypto::Sha256Hasher hasher;
    std::string magic;
    while (true) {
      const la_ssize_t size = archive_read_data(handle(), chunk_.data(), chunk_.size());
      if (size < 0 || stop_.stop_requested()) return failure();
      if (size == 0) break;
      const std::string_view data(chunk_.data(), static_cast<size_t>(size));
      magic += data.substr(0, kMagicBytes - magic.size());
      hasher.add(as_bytes(data));
      copy.blob.size += size;
      if (!write_all(file.get(), data, path)) return write_failure(path);
    }
    copy.blob.type = layer_type_of(magic);
    copy.blob.digest = "sha256:" + to_hex(hasher.finish());
    return copy;
  }

  // Reads what follows the archive's end, so that the writer of a pipe gets no SIGPIPE.
  void drain() {
    for (size_t total = 0; total < kMaxTrailingBytes;) {
      const ssize_t size = read_input();
      if (size <= 0) return;
      total += static_cast<size_t>(size);
    }
  }

 private:
  ssize_t read_input() {
    while (!stop_.stop_requested()) {
      const ssize_t size = ::read(input_.get(), input_chunk_.data(), input_chunk_.size());
      if (size >= 0) return size;
      if (errno != EAGAIN && errno != EINTR) {
        archive_set_error(handle(), errno, "%s", std::strerror(errno));
        break;
      }
      pollfd readable{input_.get(), POLLIN, 0};
      poll(&readable, 1, kStopCheckMs);
    }
    return -1;
  }

  Error failure() const {
    if (stop_.stop_requested()) return unavailable("shoald is stopping: try again when it runs");
    const char* reason = archive_error_string(handle());
    return invalid_argument(std::string("the input is damaged or is not a tar archive: ") +
                            (reason == nullptr ? "it cannot be decompressed" : reason));
  }

  static Error write_failure(const std::string& path) {
    const int error = errno;
    const std::string message = "cannot write " + path + ": " + std::strerror(error);
    return error == ENOSPC ? resource_exhausted(message) : internal_error(message);
  }

  const std::stop_token stop_;
  UniqueFd input_;
  std::vector<char> input_chunk_ = std::vector<char>(kChunkBytes);
  std::vector<char> chunk_ = std::vector<char>(kChunkBytes);
  const std::unique_ptr<archive, int (*)(archive*)> archive_{archive_read_new(), archive_read_free};
};

// archive_read_support_filter_all() is avoided because it would also run external programs.
void support_filters_that_containerd_lacks(archive* handle) {
  archive_read_support_filter_bzip2(handle);
  archive_read_support_filter_lz4(handle);
  archive_read_support_filter_xz(handle);
}

}  // namespace

Result<ArchiveFiles> ArchiveFiles::extract(const std::string& path, const std::string& directory,
                                           const std::stop_token& stop) {
  ArchiveReader reader(stop);
  support_filters_that_containerd_lacks(reader.handle());
  archive_read_support_filter_compress(reader.handle());
  archive_read_support_filter_gzip(reader.handle());
  archive_read_support_filter_lzip(reader.handle());
  archive_read_support_filter_lzma(reader.handle());
  archive_read_support_filter_zstd(reader.handle());
  archive_read_support_format_tar(reader.handle());
  SHOAL_TRY(reader.open(path));
  ArchiveFiles out;
  size_t count = 0;
  while (true) {
    archive_entry* const entry = SHOAL_TRY(reader.next());
    if (entry == nullptr) break;
    if (++count > kMaxMembers) {
      return invalid_argument("the archive has more than " + std::to_string(kMaxMembers) +
                              " members: use `shoal import` for a root file system");
    }
    const std::string spelled =
        SHOAL_TRY(member_text(archive_entry_pathname(entry), archive_entry_pathname_utf8(entry)));
    const std::string name = SHOAL_TRY(clean_member_name(spelled));
    const std::string hard =
        SHOAL_TRY(member_text(archive_entry_hardlink(entry), archive_entry_hardlink_utf8(entry)));
    // tar stores a file that it was given twice as a hard link to itself.
    if (!hard.empty() && SHOAL_TRY(clean_member_name(hard)) == name) continue;
    // As with tar, the last member of a name counts.
    out.files_.erase(name);
    out.links_.erase(name);
    if (!hard.empty()) {
      out.links_[name] = "/" + hard;
    } else if (archive_entry_filetype(entry) == AE_IFLNK) {
      out.links_[name] =
          SHOAL_TRY(member_text(archive_entry_symlink(entry), archive_entry_symlink_utf8(entry)));
    } else if (archive_entry_filetype(entry) == AE_IFREG) {
      BlobFile file = SHOAL_TRY(reader.copy_to(directory + "/" + std::to_string(count)));
      out.files_[name] = std::move(file);
    }
  }
  if (count == 0) return invalid_argument("the archive is empty");
  reader.drain();
  return out;
}

Result<BlobFile> ArchiveFiles::find(std::string_view name) const {
  if (name.size() > kMaxMemberName) return unsafe_member(name, "is too long for a name");
  std::string clean;
  int hops = 0;
  for (std::string rest(name); !rest.empty();) {
    if (!enter_component(clean, take_component(rest))) {
      return unsafe_member(name, "points outside the archive");
    }
    const auto link = links_.find(clean);
    if (link == links_.end()) continue;
    if (++hops > kMaxLinkHops) return unsafe_member(name, "is a loop of links");
    rest.insert(0, link->second + "/");
    if (link->second.starts_with('/') || !enter_component(clean, "..")) clean.clear();
  }
  const auto file = files_.find(clean);
  if (file == files_.end()) return not_found("the archive lacks " + quoted_for_error(name));
  return file->second;
}

Result<std::string> ArchiveFiles::read(std::string_view name) const {
  // containerd returns no larger document.
  constexpr int64_t kMaxDocumentBytes = 8 << 20;
  const BlobFile file = SHOAL_TRY(find(name));
  if (file.blob.size <= kMaxDocumentBytes) return read_file(file.path);
  return invalid_argument(quoted_for_error(name) + " in the archive is larger than 8 MiB");
}

Result<BlobFile> copy_layer(const std::string& path, const std::string& to,
                            const std::stop_token& stop) {
  ArchiveReader reader(stop);
  support_filters_that_containerd_lacks(reader.handle());
  archive_read_support_format_raw(reader.handle());
  SHOAL_TRY(reader.open(path));
  if (SHOAL_TRY(reader.next()) == nullptr) return invalid_argument("the archive is empty");
  BlobFile layer = SHOAL_TRY(reader.copy_to(to));
  // This is a plain tar whose first name looks like the magic number of a compression.
  if (layer.blob.type.empty()) layer.blob.type = kLayerType;
  return layer;
}

Result<BlobFile> readable_layer(const BlobFile& layer, const std::string& diff_id,
                                const std::stop_token& stop) {
  std::ifstream input(layer.path);
  std::string buffer(kChunkBytes, 0);
  if (!input.read(buffer.data(), kMagicBytes) || !layer_type_of(buffer).empty()) return layer;
  input.seekg(0);
  const tar::Source source = [&]() -> Result<std::string_view> {
    input.read(buffer.data(), std::ssize(buffer));
    return std::string_view(buffer.data(), static_cast<size_t>(input.gcount()));
  };
  const tar::Source plain = SHOAL_TRY(tar::decompressed(source));
  BlobFile out{layer.path + ".tar", {kLayerType, diff_id, 0}};
  std::ofstream output(out.path);
  while (!stop.stop_requested()) {
    const std::string_view chunk = SHOAL_TRY(plain());
    if (chunk.empty()) return out;
    if (!(output << chunk).flush()) return resource_exhausted("cannot write " + out.path);
    out.blob.size += std::ssize(chunk);
  }
  return unavailable("the pull was cancelled");
}

}  // namespace shoal::worker
