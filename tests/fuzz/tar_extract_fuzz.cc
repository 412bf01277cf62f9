// Any bytes as an archive that is copied into a container, and as one that a container sends to
// `shoal cp`. Nothing outside the root may change, and archiving the result must not block.
//
// The working directory is a new temporary directory with root/ and outside/. Absolute links in the
// corpus and in root/ name the latter as /proc/self/cwd/outside.
#include <fcntl.h>
#include <sys/stat.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <numeric>
#include <set>

#include "base/tar/confined.h"
#include "base/tar/decompress.h"
#include "base/tar/extract.h"
#include "base/tar/pack.h"

namespace shoal::tar {
namespace {

namespace fs = std::filesystem;

// An archive can leave directories that their owner cannot enter.
void force_remove(const fs::path& path) {
  std::error_code error;
  if (fs::is_directory(fs::symlink_status(path, error))) {
    chmod(path.c_str(), 0700);
    for (const auto& entry : fs::directory_iterator(path, error)) force_remove(entry);
  }
  fs::remove_all(path, error);
}

class Sandbox {
 public:
  Sandbox() : path_(fs::temp_directory_path() / "shoal-tar-fuzz-XXXXXX") {
    SHOAL_CHECK(mkdtemp(path_.data()) != nullptr, "a temporary directory");
    fs::create_directory(path_ + "/outside");
    std::ofstream(path_ + "/outside/file") << "content";
  }
  ~Sandbox() { force_remove(path_); }
  Sandbox(const Sandbox&) = delete;
  Sandbox& operator=(const Sandbox&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

UniqueFd make_root() {
  force_remove("root");
  fs::create_directories("root/dest/dir");
  fs::create_symlink("../../outside", "root/dest/relative");
  fs::create_symlink("/proc/self/cwd/outside", "root/dest/absolute");
  fs::create_symlink("../../../outside/file", "root/dest/dir/file");
  SHOAL_CHECK(mkfifo("root/dest/fifo", 0600) == 0, "cannot create the FIFO");
  return UniqueFd(open("root", O_PATH | O_DIRECTORY | O_CLOEXEC));
}

std::set<std::string> describe_outside() {
  std::set<std::string> lines;
  for (fs::recursive_directory_iterator at("."), end; at != end; ++at) {
    if (at->path() == "./root") {
      at.disable_recursion_pending();
      continue;
    }
    struct stat found{};
    SHOAL_CHECK(lstat(at->path().c_str(), &found) == 0, "a listed file exists");
    std::string line = at->path();
    for (const int64_t number : std::initializer_list<int64_t>{
             found.st_mode, found.st_uid, found.st_gid, static_cast<int64_t>(found.st_ino),
             static_cast<int64_t>(found.st_nlink), found.st_size, found.st_mtim.tv_sec,
             found.st_mtim.tv_nsec, found.st_ctim.tv_sec, found.st_ctim.tv_nsec}) {
      line.append(" ").append(std::to_string(number));
    }
    lines.insert(line);
  }
  return lines;
}

// Without this, almost every mutation of a header would be refused for its checksum.
void repair_checksums(std::string& input) {
  for (size_t at = 0; at + 512 <= input.size(); at += 512) {
    if (input.compare(at + 257, 5, "ustar") != 0) continue;
    input.replace(at + 148, 8, 8, ' ');
    const auto* const header = reinterpret_cast<const uint8_t*>(input.data() + at);
    std::snprintf(&input[at + 148], 7, "%06o", std::accumulate(header, header + 512, 0U) & 0777777);
  }
}

Status extract_input(int root, const std::string& input, const ExtractOptions& options) {
  constexpr size_t kMaxBytes = 1U << 20;  // A small input can decompress to gigabytes.
  std::string_view rest = input;
  const Source plain = SHOAL_TRY(decompressed([&rest]() -> Result<std::string_view> {
    const std::string_view chunk = rest.substr(0, 700);
    rest.remove_prefix(chunk.size());
    return chunk;
  }));
  size_t total = 0;
  const Source bounded = [&]() -> Result<std::string_view> {
    const std::string_view chunk = SHOAL_TRY(plain());
    total += chunk.size();
    if (total > kMaxBytes) return resource_exhausted("enough");
    return chunk;
  };
  return extract(root, bounded, options);
}

void check(std::string input) {
  static const Sandbox sandbox;
  const fs::path previous = fs::current_path();
  fs::current_path(sandbox.path());
  repair_checksums(input);
  const std::set<std::string> before = describe_outside();
  for (const bool is_container : {true, false}) {
    const UniqueFd root = make_root();
    ExtractOptions options;
    options.directory = "/dest";
    options.is_container = is_container;
    options.keep_types = !is_container;
    options.set_owners = is_container && geteuid() == 0;
    const Status status = extract_input(root.get(), input, options);
    SHOAL_CHECK(status || !status.error().message.empty(), "an error has a message");
    // A sparse file can be huge, so only the first chunk is taken.
    (void)pack(root.get(), ".", [](std::string_view) { return Status(unavailable("enough")); });
    SHOAL_CHECK(describe_outside() == before, "nothing outside the root changes");
  }
  fs::current_path(previous);
}

}  // namespace
}  // namespace shoal::tar

extern "C" int tar_extract_fuzz(const uint8_t* data, size_t size) {
  shoal::tar::check(std::string(reinterpret_cast<const char*>(data), size));
  return 0;
}
