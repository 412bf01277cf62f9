#include "cli/migrate/node/file_comparison.h"

#include <algorithm>
#include <filesystem>
#include <functional>
#include <set>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"

namespace shoal::cli::migrate {
namespace {

// The managers relay at most 1 MiB.
constexpr size_t kMaxListingBytes = 900'000;
constexpr size_t kMaxComparedFileBytes = size_t{16} << 20;
constexpr size_t kMaxComparedBytes = size_t{512} << 20;
// An entry is the digest, followed by the rest of the file's path.
constexpr size_t kEntryDigestLength = 12;

// Returns "" if the file cannot be read. A bind follows a link only at its root.
std::string digest_for_comparison(const std::string& file, bool is_root, size_t& bytes_read) {
  std::error_code error;
  std::string content;
  if (!is_root && std::filesystem::is_symlink(file, error)) {
    content = "link " + std::filesystem::read_symlink(file, error).string();
  } else if (const auto size = std::filesystem::file_size(file, error); error) {
    return "";
  } else if (size > kMaxComparedFileBytes) {
    content = "size " + std::to_string(size);
  } else {
    Result<std::string> data = read_file(file, kMaxComparedFileBytes);
    if (!data) return "";
    content = std::move(*data);
  }
  bytes_read += content.size();
  return to_hex(crypto::sha256(as_bytes(content))).substr(0, kEntryDigestLength);
}

// Calls `visit` with the rest of each file's path, until it returns false.
void visit_compared_files(const std::string& path,
                          const std::function<bool(const std::string&)>& visit) {
  std::error_code error;
  if (std::filesystem::is_regular_file(path, error)) {
    visit("");
    return;
  }
  constexpr auto kOptions = std::filesystem::directory_options::skip_permission_denied;
  for (std::filesystem::recursive_directory_iterator entry(path, kOptions, error), end;
       !error && entry != end; entry.increment(error)) {
    const std::string name = entry->path().filename();
    std::error_code vanished;
    if (name == ".git" || is_placeholder_file(name)) {
      entry.disable_recursion_pending();
    } else if (entry->is_symlink(vanished) || entry->is_regular_file(vanished)) {
      if (!visit(entry->path().string().substr(path.size()))) return;
    }
  }
}

}  // namespace

Result<std::vector<std::string>> list_for_comparison(const std::string& path) {
  constexpr size_t kJsonBytesPerEntry = 3;
  std::vector<std::string> entries;
  size_t listing_bytes = 0;
  size_t bytes_read = 0;
  const auto fits = [&] {
    return listing_bytes <= kMaxListingBytes && bytes_read <= kMaxComparedBytes;
  };
  visit_compared_files(path, [&](const std::string& rest) {
    const std::string digest = digest_for_comparison(path + rest, rest.empty(), bytes_read);
    if (!digest.empty()) entries.push_back(digest + rest);
    listing_bytes += kEntryDigestLength + rest.size() + kJsonBytesPerEntry;
    return fits();
  });
  if (!fits()) return resource_exhausted(path + " is too large to compare");
  return entries;
}

std::string first_different_file(const std::string& path, const std::vector<std::string>& entries,
                                 bool exact) {
  std::set<std::string> known;
  size_t bytes_read = 0;
  for (const std::string& entry : entries) {
    const std::string rest = entry.substr(std::min(entry.size(), kEntryDigestLength));
    std::string file = path + rest;
    if (digest_for_comparison(file, rest.empty(), bytes_read) + rest != entry) return file;
    known.insert(rest);
  }
  std::string unknown;
  if (!exact) return unknown;
  visit_compared_files(path, [&](const std::string& rest) {
    if (!known.contains(rest)) unknown = path + rest;
    return unknown.empty();
  });
  return unknown;
}

}  // namespace shoal::cli::migrate
