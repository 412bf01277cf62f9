#include "cli/migrate/node/project_survey.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <future>
#include <map>
#include <thread>

#include "base/codec/text.h"
#include "base/crypto/crypto.h"
#include "base/runtime/file_tree.h"
#include "base/runtime/files.h"
#include "cli/migrate/node/file_comparison.h"

namespace shoal::cli::migrate {
namespace {

// A deployment must wait neither for millions of files nor for a network file system that hangs.
constexpr size_t kMaxSurveyedFiles = 20'000;
constexpr size_t kMaxSurveyedPaths = 256;
constexpr size_t kMaxDigestedBytes = size_t{1} << 20;
constexpr std::chrono::seconds kStorageSurveyTimeout(10);
constexpr std::chrono::seconds kComparisonTimeout(60);

// A file that takes another's place may bring an old modification time, as with `rsync -a`.
void describe_edits(const std::string& path, Value& out) {
  struct statx found{};
  if (statx(AT_FDCWD, path.c_str(), 0, STATX_MTIME | STATX_BTIME, &found) != 0) return;
  const auto nanoseconds = [](const statx_timestamp& time) -> int64_t {
    return Duration(std::chrono::seconds(time.tv_sec)).count() + time.tv_nsec;
  };
  const int64_t created = (found.stx_mask & STATX_BTIME) != 0 ? nanoseconds(found.stx_btime) : 0;
  put(out, "Edited", std::max(created, nanoseconds(found.stx_mtime)));
  const Result<std::string> text = read_file(path, kMaxDigestedBytes);
  if (text && !text->contains('\0')) put(out, "Digest", to_hex(crypto::sha256(as_bytes(*text))));
}

Value project_containers(Engine& engine, const std::string& project) {
  Value out = Value::array();
  const Result<Value> list = engine.get(
      "/containers/json?all=1&" + filter_query("label", "com.docker.compose.project=" + project));
  if (!list) return out;
  for (const Value& container : items_at(*list, "")) {
    if (entry_at(container, "Labels", "com.docker.compose.oneoff") != "False") continue;
    Value summary;
    for (const char* key : {"Id", "State", "Mounts"}) put(summary, key, at(container, key));
    for (const char* key : {"com.docker.compose.service", "com.docker.compose.container-number"}) {
      put_entry(summary, "Labels", key, entry_at(container, "Labels", key));
    }
    out.push(std::move(summary));
  }
  return out;
}

Status add_storage_reports(Engine& shoal, const std::vector<std::string>& names, Value& report) {
  std::map<std::string, std::future<Value>> scans;
  for (const std::string& name : names) {
    if (scans.size() == kMaxSurveyedPaths) break;
    std::string path = name;
    if (!name.starts_with('/')) {
      const auto volume = shoal.find("/volumes/" + url_text(name));
      if (!volume && volume.error().code == ErrorClass::kUnavailable) return volume.error();
      if (!volume) continue;
      const Value found = volume->value_or(Value());
      if (found.is_null())
        put_entry(report, "Storage", name, Value::object({{"Content", "missing"}}));
      // The files of a device or of a plugin are there only while the volume is mounted.
      if (text_at(found, "Driver") != "local" || !members_at(found, "Options").empty()) continue;
      path = text_at(found, "Mountpoint");
    }
    std::packaged_task<Value()> scan([path] { return describe_storage(path); });
    scans[name] = scan.get_future();
    std::thread(std::move(scan)).detach();
  }
  const auto deadline = std::chrono::steady_clock::now() + kStorageSurveyTimeout;
  for (auto& [name, scan] : scans) {
    if (scan.wait_until(deadline) != std::future_status::ready) continue;
    put_entry(report, "Storage", name, scan.get());
  }
  return ok_status();
}

void add_comparison(const Value& wanted, Value& report) {
  std::packaged_task<std::string()> compare([wanted] {
    return first_different_file(text_at(wanted, "Path"), texts_at(wanted, "Entries"),
                                flag_at(wanted, "Exact"));
  });
  std::future<std::string> result = compare.get_future();
  std::thread(std::move(compare)).detach();
  if (result.wait_for(kComparisonTimeout) != std::future_status::ready) return;
  put(report, "Difference", result.get());
}

}  // namespace

Value describe_storage(const std::string& path) {
  struct stat status{};
  if (stat(path.c_str(), &status) != 0) {
    return errno == ENOENT ? Value::object({{"Content", "missing"}}) : Value();
  }
  if (!S_ISDIR(status.st_mode)) {
    Value file = Value::object({{"Content", "files"}, {"Modified", int64_t{status.st_mtime}}});
    if (S_ISREG(status.st_mode)) describe_edits(path, file);
    return file;
  }
  size_t count = 0;
  int64_t modified = 0;
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator entry(path, error), end;
       !error && entry != end && count < kMaxSurveyedFiles; entry.increment(error)) {
    if (is_placeholder_file(entry->path().filename())) continue;
    ++count;
    if (lstat(entry->path().c_str(), &status) == 0 && S_ISREG(status.st_mode)) {
      modified = std::max<int64_t>(modified, status.st_mtime);
    }
  }
  if (count == 0) return error ? Value() : Value::object({{"Content", "empty"}});
  Value out = Value::object({{"Content", "files"}});
  if (!error && count < kMaxSurveyedFiles) put(out, "Modified", modified);
  return out;
}

Result<Value> survey_project(Engine& docker, Engine& shoal, const Value& wanted) {
  Value report = Value::Object();
  if (const std::string project = text_at(wanted, "Project"); !project.empty()) {
    put(report, "Containers.Shoal", project_containers(shoal, project));
    put(report, "Containers.Docker", project_containers(docker, project));
  }
  std::vector<std::string> storage = texts_at(wanted, "Storage");
  for (const Value& container : items_at(report, "Containers.Shoal")) {
    for (const Value& mount : items_at(container, "Mounts")) {
      const std::string name = text_at(mount, "Name");
      if (!name.empty() && std::ranges::count(storage, name) == 0) storage.push_back(name);
    }
  }
  SHOAL_TRY(add_storage_reports(shoal, storage, report));
  if (!at(wanted, "Compare").is_null()) add_comparison(at(wanted, "Compare"), report);
  for (const std::string& name : texts_at(wanted, "Images")) {
    const Result<Value> image = shoal.get("/images/" + url_text(name) + "/json");
    if (!image) continue;
    const Value all = SHOAL_TRY(shoal.get("/images/json?all=1"));
    const Value* const summary = find_item(items_at(all, ""), "Id", text_at(*image, "Id"));
    if (summary != nullptr) put_entry(report, "Images", name, at(*summary, "Created"));
  }
  return report;
}

}  // namespace shoal::cli::migrate
