#include "cli/compose/project_files.h"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <cstring>
#include <filesystem>

#include "base/codec/option_text.h"
#include "base/runtime/program.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/compose.h"
#include "model/spec/mount_rules.h"

namespace shoal::cli::compose {
namespace {

constexpr size_t kMaxPipedBytes = size_t{16} << 20;
// An `include` may have to fetch a repository.
constexpr std::chrono::minutes kConfigTimeout(2);

// Returns the descriptor that a file name such as "-" stands for, or -1.
int descriptor_named(const std::string& path) {
  if (path == "-" || path == "/dev/stdin") return STDIN_FILENO;
  if (!path.starts_with("/dev/fd/") && !path.starts_with("/proc/self/fd/")) return -1;
  const Result<uint32_t> number = parse_unsigned("", path.substr(path.rfind('/') + 1));
  return number ? static_cast<int>(*number) : -1;
}

// A pipe can be read only once, so a copy takes its place.
Result<std::string> read_and_restore(int descriptor) {
  std::string content;
  std::array<char, 16384> chunk{};
  for (ssize_t size = 0; (size = read(descriptor, chunk.data(), chunk.size())) > 0;) {
    content.append(chunk.data(), static_cast<size_t>(size));
    if (content.size() > kMaxPipedBytes) return resource_exhausted("a piped file exceeds 16 MiB");
  }
  const UniqueFd copy = SHOAL_TRY(inherited_file(content));
  dup2(copy.get(), descriptor);
  return content;
}

Result<std::string> print_model(const Words& flags, const ProgramOptions& options) {
  const bool has_plugin = run_program({"docker", "compose", "version"}, kConfigTimeout, {}).ok();
  Words words = has_plugin ? Words{"docker", "compose"} : Words{"docker-compose"};
  migrate::append(words, flags);
  migrate::append(words, {"--profile=*", "config", "--format", "json"});
  Result<std::string> json = run_program(words, kConfigTimeout, {}, options);
  if (json || json.error().code != ErrorClass::kInternal) return json;
  // A service whose profile is off may lack its env_file.
  std::erase(words, "--profile=*");
  return run_program(words, kConfigTimeout, {}, options);
}

}  // namespace

Result<UniqueFd> inherited_file(const std::string& content) {
  UniqueFd file(memfd_create("compose", 0));
  if (file.valid() && pwrite(file.get(), content.data(), content.size(), 0) == std::ssize(content))
    return file;
  return resource_exhausted(std::string("cannot create an in-memory file: ") +
                            std::strerror(errno));
}

std::string directory_of(const Arguments& own) {
  std::error_code error;
  const std::string given =
      own.last("project-directory", deploy::project_directory(own.all("file")));
  return clean_path(std::filesystem::absolute(given, error).string());
}

Result<deploy::Project> read_files(const Arguments& own) {
  Words flags;
  ProgramOptions options;
  for (const auto& [name, value] : own.flags) {
    if (name == "dry-run") continue;
    const int piped = name.ends_with("file") ? descriptor_named(value) : -1;
    std::string path = value;
    if (piped >= 0) path = options.add_input(SHOAL_TRY(read_and_restore(piped)));
    flags.push_back(format("--{}={}", name, path));
  }
  if (!options.inputs.empty()) flags.push_back("--project-directory=" + directory_of(own));
  return deploy::read_project(SHOAL_TRY(print_model(flags, options)), "");
}

std::string name_without_files(const Arguments& own) {
  const char* const variable = getenv("COMPOSE_PROJECT_NAME");
  std::string name = own.last("project-name", variable == nullptr ? "" : variable);
  if (!name.empty()) return name;
  name = to_lowercase(std::filesystem::path(directory_of(own)).filename().string());
  std::erase_if(name, [](unsigned char c) { return std::isalnum(c) == 0 && c != '-' && c != '_'; });
  return name.erase(0, name.find_first_not_of("-_"));
}

}  // namespace shoal::cli::compose
