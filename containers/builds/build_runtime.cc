#include "containers/builds/build_runtime.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <boost/json/serialize.hpp>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>

#include "base/codec/json.h"
#include "base/runtime/files.h"
#include "base/runtime/program.h"
#include "base/tar/confined.h"
#include "base/types/strings.h"
#include "containers/builds/build_cache.h"

namespace shoal::worker {
namespace {

// It lists the root file system and then the new mount points, separated by null bytes.
constexpr char kMountPointsFile[] = "/step/mount-points";
constexpr std::chrono::hours kLockedCacheTimeout{1};

std::string spec_text(const boost::json::value& spec, std::string_view pointer) {
  boost::json::error_code error;
  const boost::json::value* const found = spec.find_pointer(pointer, error);
  return found != nullptr && found->is_string() ? std::string(found->get_string()) : "";
}

UniqueFd open_root_of(const std::string& path) {
  return UniqueFd(open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
}

// No process of the build runs meanwhile, so the result stays free of links.
Result<std::string> find_mount_source(const std::string& tree, const std::string& path) {
  const UniqueFd root = open_root_of(tree);
  const std::string source = SHOAL_TRY(tar::resolve_links(root.get(), path));
  if (tar::open_confined(root.get(), source, O_PATH, tar::Links::kNone).valid()) {
    return tree + source;
  }
  return tar::file_error("mount", path);
}

Status copy_mount_source(const std::string& from, const std::string& to) {
  SHOAL_TRY(run_program({"cp", "-aT", "--reflink=auto", from, to}, std::chrono::hours(1), {}));
  return ok_status();
}

class StepMounts {
 public:
  StepMounts(std::string work, const boost::json::value& spec)
      : work_(std::move(work)),
        root_path_(spec_text(spec, "/root/path")),
        directory_(spec_text(spec, "/process/cwd")) {}

  // `tree` is where buildah has mounted the stage or the image, if the mount names one.
  Status add(const std::string& name, const std::string& tree) {
    const std::string file = work_ + "/mounts/" + name;
    Request request{SHOAL_TRY(parse_run_mount(SHOAL_TRY(read_file(file)))), name, tree, ""};
    if (request.mount.type == "cache") {
      std::error_code error;
      request.cache = std::filesystem::read_symlink(file + ".cache", error);
      if (error) return internal_error("cannot read " + file + ".cache: " + error.message());
      CacheUse& use = caches_[request.cache];
      use.sharing = std::max(use.sharing, request.mount.sharing);
      use.target = request.mount.target;
    }
    requests_.push_back(std::move(request));
    return ok_status();
  }

  Status finish(boost::json::array& all) {
    for (auto& [cache, use] : caches_) {
      const auto claimed =
          claim_cache_mount(cache, use.sharing, work_ + "/step", kLockedCacheTimeout);
      if (!claimed) return claimed.error().wrap("cannot mount " + tar::quote_path(use.target));
      use.instance = *claimed;
    }
    for (const Request& request : requests_) SHOAL_TRY(prepare(request));
    for (const auto& [target, mount] : mounts_) all.emplace_back(mount);
    std::string list = root_path_;
    for (const std::string& path : new_points_) list.append(1, '\0').append(path);
    return write_file_atomic(work_ + kMountPointsFile, list, 0600, Outlives::kProcess);
  }

 private:
  struct Request {
    RunMount mount;
    std::string name;
    std::string tree;
    std::string cache;  // a key of caches_
  };
  struct CacheUse {
    CacheSharing sharing = CacheSharing::kShared;
    std::string target;
    std::string instance;
  };

  Status prepare(const Request& request) {
    const RunMount& mount = request.mount;
    const std::string target =
        tar::CopyPath::parse((mount.target.starts_with('/') ? "" : directory_ + "/") + mount.target)
            .clean;
    if (target == "/") {
      return invalid_argument("invalid mount target \"/\": choose another target or WORKDIR");
    }
    const bool is_tmpfs = mount.type == "tmpfs";
    boost::json::array options = {is_tmpfs ? "nosuid" : "rbind", mount.read_only ? "ro" : "rw"};
    if (mount.size > 0) options.emplace_back("size=" + std::to_string(mount.size));
    const std::string source = is_tmpfs ? "tmpfs" : SHOAL_TRY(prepare_source(request));
    mounts_[target] = {{"destination", target},
                       {"type", is_tmpfs ? "tmpfs" : "bind"},
                       {"source", source},
                       {"options", options}};
    std::string path = SHOAL_TRY(tar::resolve_links(root_.get(), target));
    for (; !path.empty(); path.resize(path.rfind('/'))) {
      if (tar::open_confined(root_.get(), path, O_PATH, tar::Links::kNone).valid()) break;
      if (errno == ENOENT) new_points_.insert(path);
    }
    return ok_status();
  }

  Result<std::string> prepare_source(const Request& request) const {
    const auto& [mount, name, tree, cache_key] = request;
    const std::string source =
        SHOAL_TRY(find_mount_source(mount.from.empty() ? work_ + "/context" : tree, mount.source));
    const std::string copy = work_ + "/step/" + name;
    if (mount.type == "bind") {
      if (!mount.read_only) SHOAL_TRY(copy_mount_source(source, copy));
      return mount.read_only ? source : copy;
    }
    const std::string cache = caches_.at(cache_key).instance;
    if (access(cache.c_str(), F_OK) == 0) return cache;
    // Another build may create the cache too, and must never see it half done.
    const std::string draft = cache + "-" + build_key_of(work_);
    if (!mount.from.empty()) {
      SHOAL_TRY(copy_mount_source(source, draft));
    } else if (mkdir(draft.c_str(), 0700) != 0 || chown(draft.c_str(), mount.uid, mount.gid) != 0 ||
               chmod(draft.c_str(), mount.mode) != 0) {
      return tar::file_error("create", draft);
    }
    if (renameat2(AT_FDCWD, draft.c_str(), AT_FDCWD, cache.c_str(), RENAME_NOREPLACE) != 0 &&
        errno != EEXIST) {
      return tar::file_error("create", cache);
    }
    return cache;
  }

  const std::string work_;
  const std::string root_path_;
  const std::string directory_;
  const UniqueFd root_ = open_root_of(root_path_);
  std::vector<Request> requests_;
  std::map<std::string, CacheUse> caches_;             // The order keeps two steps from a deadlock.
  std::map<std::string, boost::json::object> mounts_;  // by target, so a parent comes first
  std::set<std::string, std::greater<>> new_points_;   // A parent comes last.
};

Status before_runc(const std::vector<std::string>& arguments) {
  const std::string work = std::filesystem::path(arguments.front()).parent_path();
  if (std::ranges::count(arguments, "delete") != 0) return clean_up_step_mounts(work);
  const auto bundle = std::ranges::find(arguments, "--bundle");
  if (arguments.end() - bundle < 2) return ok_status();
  const std::string path = bundle[1] + "/config.json";
  const std::string spec = SHOAL_TRY(prepare_step_mounts(work, SHOAL_TRY(read_file(path))));
  return write_file_atomic(path, spec, 0600, Outlives::kProcess);
}

}  // namespace

Result<std::string> prepare_step_mounts(const std::string& work, const std::string& spec) {
  boost::json::value parsed = SHOAL_TRY(parse_json(spec));
  auto* const all = parsed.is_object() ? parsed.get_object()["mounts"].if_array() : nullptr;
  if (all == nullptr) return internal_error("buildah's runtime configuration has no mounts");
  // If the directory exists, the last step may have left mount points in the image.
  if (mkdir((work + "/step").c_str(), 0700) != 0) return tar::file_error("create", work + "/step");
  StepMounts mounts(work, parsed);
  const std::string hostname = spec_text(parsed, "/hostname");
  for (boost::json::value& mount : std::exchange(*all, {})) {
    const std::string target = spec_text(mount, "/destination");
    if (target == "/etc/hosts" && !hostname.empty()) {
      std::ofstream(spec_text(mount, "/source"), std::ios::app)
          << "127.0.0.1\t" << hostname << "\n";
    }
    if (target.starts_with(kMountPlaceholder)) {
      SHOAL_TRY(
          mounts.add(target.substr(sizeof kMountPlaceholder - 1), spec_text(mount, "/source")));
    } else {
      all->push_back(std::move(mount));
    }
  }
  SHOAL_TRY(mounts.finish(*all));
  return boost::json::serialize(parsed);
}

Status clean_up_step_mounts(const std::string& work) {
  const std::string content = SHOAL_TRY(read_file(work + kMountPointsFile));
  const std::vector<std::string_view> list = split(content, '\0');
  for (size_t i = 1; i < list.size(); ++i) {
    const std::filesystem::path path = list[i];
    const std::string name = path.filename();
    const UniqueFd parent =
        tar::open_confined(open_root_of(std::string(list[0])).get(), path.parent_path(),
                           O_PATH | O_DIRECTORY, tar::Links::kNone);
    struct stat found{};
    if (fstatat(parent.get(), name.c_str(), &found, AT_SYMLINK_NOFOLLOW) != 0) continue;
    // This fails for a directory in which the step has left files.
    const bool is_empty_file = S_ISREG(found.st_mode) && found.st_size == 0;
    unlinkat(parent.get(), name.c_str(), is_empty_file ? 0 : AT_REMOVEDIR);
  }
  std::error_code error;
  std::filesystem::remove_all(work + "/step", error);
  return error ? internal_error("cannot remove " + work + "/step: " + error.message())
               : ok_status();
}

int build_runtime_main(int argc, char** argv) {
  Status status = before_runc({argv, argv + argc});
  if (status) {
    std::string runc = "runc";
    std::vector<char*> arguments(argv, argv + argc + 1);
    arguments[0] = runc.data();
    execvp(runc.c_str(), arguments.data());
    status = tar::file_error("run", runc);
  }
  std::fprintf(stderr, "%s\n", status.error().message.c_str());
  return 1;
}

}  // namespace shoal::worker
