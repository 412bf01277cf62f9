#include "manager/security/data_key.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "base/codec/crc32c.h"
#include "base/codec/unicode.h"
#include "base/runtime/files.h"
#include "base/runtime/system_ports.h"
#include "base/runtime/unique_fd.h"
#include "base/types/error_reason.h"

namespace shoal::manager {
namespace {

constexpr std::string_view kPrefix = "SWMKEY-1-";
constexpr size_t kTextLength = 43;
constexpr std::string_view kMagic = "SHKY";
constexpr uint8_t kExposedKeyVersion = 1;
constexpr uint8_t kVersion = 2;
constexpr uint8_t kOpenKind = 1;
constexpr uint8_t kSealedKind = 2;
constexpr size_t kHeaderBytes = 14;
constexpr size_t kMaxFile = 4096;
constexpr std::string_view kPlace = "data key";

struct File {
  uint8_t version = 0;
  uint8_t kind = 0;
  uint64_t since = 0;
  std::string body;
};

crypto::SecretKey to_key(std::string_view bytes) {
  crypto::SecretKey key;
  std::copy_n(bytes.begin(), std::min(bytes.size(), key.size()), key.begin());
  return key;
}

crypto::Sealer sealer(const std::string& unlock_key) {
  std::array<uint8_t, 16> run{};
  SystemRng().fill(run);
  return {to_key(unlock_key), run};
}

std::string place(uint64_t since) {
  ByteWriter out;
  out.raw(as_bytes(kPlace));
  out.u64(since);
  return std::string(as_text(out.view()));
}

Error damaged(const std::string& path) {
  return data_loss(path + " (the encryption key for this manager's state) is damaged");
}

Result<File> read(const std::string& path) {
  const std::string content = SHOAL_TRY(read_file(path, kMaxFile));
  if (content.size() < kHeaderBytes + sizeof(uint32_t)) return damaged(path);
  ByteReader in(as_bytes(content));
  const std::string magic(as_text(in.raw(kMagic.size())));
  File out;
  out.version = in.u8();
  out.kind = in.u8();
  out.since = in.u64();
  out.body = as_text(in.raw(in.remaining() - sizeof(uint32_t)));
  const uint32_t crc = in.u32();
  const ByteView checked = as_bytes(content).first(content.size() - sizeof crc);
  if (magic != kMagic || crc != crc32c(checked)) return damaged(path);
  if (out.version > kVersion) {
    return unimplemented(path + " was written by a newer shoald: upgrade this one");
  }
  const size_t size =
      out.kind == kOpenKind ? sizeof(crypto::Key) : sizeof(crypto::Key) + crypto::kSealOverhead;
  const bool has_former = out.kind == kSealedKind && out.body.size() == size + sizeof(crypto::Key);
  if (out.kind < kOpenKind || out.kind > kSealedKind || (out.body.size() != size && !has_former)) {
    return damaged(path);
  }
  return out;
}

// Also overwrites the replaced file, so that its block is freed without the key. A copy-on-write
// file system or an SSD may still keep the block.
Status replace_key_file(const std::string& path, std::string_view content) {
  const UniqueFd old(::open(path.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW));
  SHOAL_TRY(write_file_atomic(path, content, 0600));
  struct stat info{};
  // A superseded copy may be another link to the file.
  if (!old.valid() || ::fstat(old.get(), &info) != 0 || info.st_nlink != 0) return ok_status();
  const std::string zeros(std::min(static_cast<size_t>(info.st_size), kMaxFile), '\0');
  if (write_all(old.get(), zeros, path)) (void)::fdatasync(old.get());
  return ok_status();
}

}  // namespace

std::string format_unlock_key(std::string_view key) {
  constexpr int kVariant = sodium_base64_VARIANT_ORIGINAL_NO_PADDING;
  std::array<char, kTextLength + 1> text{};
  const crypto::SecretKey bytes = to_key(key);
  sodium_bin2base64(text.data(), text.size(), bytes.data(), bytes.size(), kVariant);
  return std::string(kPrefix) + text.data();
}

Result<std::string> parse_unlock_key(std::string_view text) {
  text = trim_space(text);
  if (!text.starts_with(kPrefix)) {
    return invalid_argument("invalid unlock key: it must begin with " + std::string(kPrefix) +
                            "; run `shoal unlock-key` on an unlocked manager to show the key");
  }
  text.remove_prefix(kPrefix.size());
  std::string key(kUnlockKeySize, '\0');
  size_t size = 0;
  const char* end = nullptr;
  const int code = sodium_base642bin(reinterpret_cast<unsigned char*>(key.data()), key.size(),
                                     text.data(), text.size(), nullptr, &size, &end,
                                     sodium_base64_VARIANT_ORIGINAL_NO_PADDING);
  if (code != 0 || size != key.size() || end != text.data() + text.size()) {
    return invalid_argument("invalid unlock key: expected " + std::to_string(kTextLength) +
                            " characters after " + std::string(kPrefix) +
                            "; the key is truncated, too long or mistyped");
  }
  return key;
}

HealthWarning locked_warning() {
  return {
      Code::kManagerLocked,
      "this manager is locked: its state is encrypted and needs the cluster's unlock key",
      "Run `shoal unlock` on this node; `shoal unlock-key` on an unlocked manager shows the key"};
}

Error locked_error() {
  const HealthWarning warning = locked_warning();
  return conflict(warning.cause + ". " + warning.remedy);
}

Result<DataKey::Lock> DataKey::lock_of(const std::string& path) {
  const auto file = read(path);
  if (file) return file->kind == kOpenKind ? Lock::kOpen : Lock::kLocked;
  if (file.error().code == ErrorClass::kNotFound) return Lock::kAbsent;
  return file.error();
}

DataKey DataKey::make(const std::string& path) {
  DataKey out(path);
  SystemRng().fill(out.keys_.current);
  return out;
}

Result<DataKey> DataKey::load(const std::string& path, const std::string& unlock_key) {
  const File file = SHOAL_TRY(read(path));
  DataKey out(path);
  out.since_ = file.since;
  out.stored_ = true;
  out.exposed_ = file.kind == kOpenKind || file.version <= kExposedKeyVersion;
  if (file.kind == kOpenKind) {
    out.keys_.current = to_key(file.body);
    return out;
  }
  if (unlock_key.empty()) return locked_error();
  auto body = sealer(unlock_key).open(place(file.since), file.body);
  if (!body) {
    return invalid_argument(
               "invalid unlock key for this manager. If the key was rotated while the manager was "
               "down, "
               "use the previous key")
        .because(ErrorReason::kWrongUnlockKey);
  }
  out.keys_.current = to_key(*body);
  if (body->size() > sizeof(crypto::Key)) {
    out.keys_.former = to_key(std::string_view(*body).substr(sizeof(crypto::Key)));
  }
  crypto::wipe({reinterpret_cast<uint8_t*>(body->data()), body->size()});
  out.unlock_key_ = unlock_key;
  return out;
}

crypto::StoreKeys DataKey::for_store(std::string_view name) const {
  crypto::StoreKeys out(crypto::derive_key(keys_.current, name));
  if (keys_.former) out.former = crypto::derive_key(*keys_.former, name);
  return out;
}

Status DataKey::follow(const std::string& unlock_key, uint64_t version) {
  DataKey next = *this;
  const bool waits = unlock_key.empty() && is_replacing();
  // A superseded copy follows no cluster object, and always gives the highest version.
  const bool is_later = version > since_ || version == UINT64_MAX;
  if (!stored_ || (unlock_key != unlock_key_ && is_later && !waits)) {
    next.unlock_key_ = unlock_key;
    next.since_ = version;
  } else if (!exposed_ || unlock_key_.empty()) {
    return ok_status();
  }
  next.stored_ = true;
  next.exposed_ = next.unlock_key_.empty();
  if (exposed_ && !next.exposed_) {
    next.keys_.former = keys_.current;
    SystemRng().fill(next.keys_.current);
  }
  return change_to(next);
}

Status DataKey::finish_replacement() {
  DataKey next = *this;
  next.keys_.former.reset();
  return change_to(next);
}

Status DataKey::change_to(const DataKey& next) {
  ByteWriter out;
  out.raw(as_bytes(kMagic));
  out.u8(next.exposed_ ? kExposedKeyVersion : kVersion);
  out.u8(next.unlock_key_.empty() ? kOpenKind : kSealedKind);
  out.u64(next.since_);
  if (next.unlock_key_.empty()) {
    out.raw(next.keys_.current);
  } else {
    std::array<uint8_t, 2 * sizeof(crypto::Key)> both{};
    std::ranges::copy(next.keys_.current, both.begin());
    if (next.keys_.former)
      std::ranges::copy(*next.keys_.former, both.begin() + sizeof(crypto::Key));
    const ByteView body = ByteView(both).first(next.keys_.former ? both.size() : both.size() / 2);
    out.raw(as_bytes(sealer(next.unlock_key_).seal(place(next.since_), as_text(body))));
    crypto::wipe(both);
  }
  out.u32(crc32c(out.view()));
  SHOAL_TRY(replace_key_file(path_, as_text(out.view())));
  *this = next;
  return ok_status();
}

}  // namespace shoal::manager
