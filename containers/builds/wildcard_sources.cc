#include "containers/builds/wildcard_sources.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/runtime/unique_fd.h"
#include "base/tar/confined.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

// Each one becomes a layer.
constexpr size_t kMaxGatheredDirectories = 32;
// Links to parent directories let a short pattern match without end.
constexpr size_t kMaxVisitedNames = 2'000'000;

bool has_wildcard(const std::string& path) { return path.find_first_of("*?[\\") != path.npos; }

// Returns the matching paths in the context, whose links are not resolved.
Result<std::vector<std::string>> match_in_context(const std::string& context, int root,
                                                  const std::string& pattern, size_t& visited) {
  std::vector<std::string> paths = {""};
  const std::string normal = std::filesystem::path("/" + pattern).lexically_normal();
  for (const std::string_view word : split_words(normal, "/")) {
    const std::string part(word);
    for (const std::string& parent : std::exchange(paths, {})) {
      const Result<std::string> resolved = tar::resolve_links(root, parent + "/");
      if (!resolved) continue;
      std::error_code error;
      for (std::filesystem::directory_iterator each(context + *resolved, error), end;
           !error && each != end; each.increment(error)) {
        if (++visited > kMaxVisitedNames)
          return invalid_argument("the wildcards match too many names");
        const std::string name = each->path().filename();
        if (fnmatch(part.c_str(), name.c_str(), 0) == 0)
          paths.push_back((parent + "/").append(name));
      }
    }
  }
  std::ranges::sort(paths);
  return paths;
}

}  // namespace

Result<std::vector<std::string>> gather_wildcard_sources(const std::string& context,
                                                         const std::vector<std::string>& sources,
                                                         const std::string& gathered) {
  std::vector<std::string> directories;
  if (std::ranges::none_of(sources, has_wildcard)) return directories;
  const UniqueFd root(open(context.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  std::vector<std::string> matches;
  size_t visited = 0;
  for (const std::string& source : sources) {
    const auto found = SHOAL_TRY(match_in_context(context, root.get(), source, visited));
    if (found.empty() && !has_wildcard(source))
      return directories;  // buildah names the missing file.
    matches.insert(matches.end(), found.begin(), found.end());
  }
  if (std::ranges::none_of(matches, has_wildcard)) return directories;
  if (mkdir(gathered.c_str(), 0755) != 0) return tar::file_error("create", gathered);
  for (const std::string& match : matches) {
    const std::string resolved = SHOAL_TRY(tar::resolve_links(root.get(), "/" + match));
    const std::string path = context + resolved;
    if (std::error_code error; std::filesystem::is_directory(path, error)) {
      directories.push_back(path);
      continue;
    }
    const std::string copy = gathered + match.substr(match.rfind('/'));
    unlink(copy.c_str());
    if (link(path.c_str(), copy.c_str()) != 0) return tar::file_error("copy", match);
    if (std::ranges::count(directories, gathered) == 0) directories.push_back(gathered);
  }
  if (directories.size() <= kMaxGatheredDirectories) return directories;
  return invalid_argument(
      "the wildcard matches a name with [, * or ?, and more than 32 directories: copy their parent "
      "directory instead");
}

}  // namespace shoal::worker
