#include "cli/client/system/stack_files.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/runtime/files.h"
#include "base/runtime/spawn.h"
#include "base/runtime/unique_fd.h"
#include "base/types/number.h"
#include "cli/client/system/stack_ports.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxStackFileBytes = 64U << 20;
constexpr std::string_view kYamlBlanks = " \t\r\n";

// Returns the position of the next character that is neither blank nor part of a comment.
size_t skip_yaml_blanks(std::string_view text, size_t at) {
  at = text.find_first_not_of(kYamlBlanks, at);
  while (at != std::string_view::npos && text[at] == '#') {
    at = text.find_first_not_of(kYamlBlanks, text.find('\n', at));
  }
  return std::min(at, text.size());
}

// Returns the value of the key `version` if `text` starts with that key.
std::optional<std::string> leading_version(std::string_view text) {
  for (const std::string_view key : {"version", "\"version\"", "'version'"}) {
    if (!text.starts_with(key)) continue;
    const size_t colon = skip_yaml_blanks(text, key.size());
    if (!text.substr(colon).starts_with(':')) break;
    text.remove_prefix(skip_yaml_blanks(text, colon + 1));
    while (text.starts_with('!') || text.starts_with('&')) {  // The value has a tag or an anchor.
      text.remove_prefix(skip_yaml_blanks(text, text.find_first_of(kYamlBlanks)));
    }
    if (text.starts_with('"') || text.starts_with('\'')) text.remove_prefix(1);
    return std::string(text.substr(0, text.find_first_not_of("0123456789.")));
  }
  return std::nullopt;
}

// `text` starts with the brace of a mapping in flow style, as JSON does.
std::string flow_mapping_version(std::string_view text) {
  int depth = 0;
  for (size_t at = 0; at < text.size(); at = skip_yaml_blanks(text, at + 1)) {
    const char c = text[at];
    if (c == '"' || c == '\'') {
      for (++at; at < text.size() && text[at] != c; ++at) {
        if (c == '"' && text[at] == '\\') ++at;
      }
    }
    if (c == '{' || c == '[') ++depth;
    if (c == '}' || c == ']') --depth;
    if (depth != 1 || (c != '{' && c != ',')) continue;
    if (auto version = leading_version(text.substr(skip_yaml_blanks(text, at + 1)))) {
      return *version;
    }
  }
  return "";
}

// The place of one file's name in the arguments.
struct StackFileName {
  size_t argument;
  size_t offset;
  std::string path;
};

// The client accepts -c FILE, -cFILE, -c=FILE, -qc FILE, --compose-file[=]FILE and FILE,FILE.
std::vector<StackFileName> find_stack_files(const std::vector<std::string>& arguments) {
  std::vector<StackFileName> files;
  for (size_t i = 0; i < arguments.size() && arguments[i] != "--"; ++i) {
    const std::string& word = arguments[i];
    const size_t letter = word.find_first_not_of("dq", 1);
    size_t offset = 0;
    if (word == "--compose-file" || word.starts_with("--compose-file=")) {
      offset = std::strlen("--compose-file");
    } else if (word.starts_with('-') && letter != std::string::npos && word[letter] == 'c') {
      offset = letter + 1;
    } else {
      continue;
    }
    if (offset == word.size()) {
      offset = 0;
      if (++i == arguments.size()) break;
    } else if (word[offset] == '=') {
      ++offset;
    }
    while (offset <= arguments[i].size()) {
      const size_t end = std::min(arguments[i].find(',', offset), arguments[i].size());
      files.push_back({i, offset, arguments[i].substr(offset, end - offset)});
      offset = end + 1;
    }
  }
  return files;
}

// Returns the descriptor that a name such as "-" or "/dev/fd/63" stands for, or -1.
int inherited_descriptor(std::string_view path) {
  if (path == "-" || path == "/dev/stdin") return STDIN_FILENO;
  for (const std::string_view directory : {"/dev/fd/", "/proc/self/fd/"}) {
    if (!path.starts_with(directory)) continue;
    return leading_number<int>(path.substr(directory.size())).value_or(-1);
  }
  return -1;
}

// The descriptor is inherited by the client.
Result<UniqueFd> file_in_memory(const std::string& text) {
  UniqueFd file(memfd_create("stack-file", 0));
  if (file.valid() &&
      std::cmp_equal(pwrite(file.get(), text.data(), text.size(), 0), text.size())) {
    return file;
  }
  return internal_error(std::string("cannot copy a stack file: ") + std::strerror(errno));
}

// A pipe can be read only once, so a copy takes the place of its descriptor. Returns nothing for a
// file that cannot be read, or only by taking its content from the client.
Result<std::optional<std::string>> peek_stack_file(const std::string& path) {
  const int inherited = inherited_descriptor(path);
  struct stat status{};
  const bool regular = path != "-" && stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
  const UniqueFd file(regular ? open(path.c_str(), O_RDONLY | O_CLOEXEC) : dup(inherited));
  std::string text;
  std::array<char, 16384> chunk{};
  while (const ssize_t size = read(file.get(), chunk.data(), chunk.size())) {
    if (size < 0) return std::optional<std::string>();
    text.append(chunk.data(), static_cast<size_t>(size));
    if (text.size() <= kMaxStackFileBytes) continue;
    return invalid_argument("the stack file " + path + " is too large: the limit is 64 MiB");
  }
  if (regular) return std::optional(std::move(text));
  const UniqueFd copy = SHOAL_TRY(file_in_memory(text));
  if (dup2(copy.get(), inherited) >= 0) return std::optional(std::move(text));
  return internal_error(std::string("cannot copy a stack file: ") + std::strerror(errno));
}

struct LoadedStack {
  bool succeeded = false;
  std::string output;
  std::string log;
};

// Runs `docker stack COMMAND...` for these files, at an address at which no daemon can listen.
Result<LoadedStack> load_stack_offline(const std::vector<std::string>& command,
                                       const std::vector<StackFileName>& files) {
  const UniqueFd output = SHOAL_TRY(file_in_memory(""));
  const UniqueFd messages = SHOAL_TRY(file_in_memory(""));
  SpawnOptions options{{"docker", "--host", "unix:///dev/null", "--log-level", "warn", "stack"},
                       {SpawnOptions::kDevNull, output.get(), messages.get()}};
  options.arguments.append_range(command);
  bool reads_input = false;
  for (const StackFileName& file : files) {
    options.arguments.push_back("--compose-file=" + file.path);
    struct stat status{};
    if (!SHOAL_TRY(peek_stack_file(file.path)).has_value()) {
      if (stat(file.path.c_str(), &status) != 0 || !S_ISFIFO(status.st_mode)) return LoadedStack();
      return invalid_argument("cannot check the ports in the named pipe " + file.path +
                              ": pass it on the standard input, with -c -");
    }
    const int inherited = inherited_descriptor(file.path);
    if (inherited < 0) continue;
    const auto index = static_cast<size_t>(inherited);
    options.descriptors.resize(std::max(options.descriptors.size(), index + 1),
                               SpawnOptions::kDevNull);
    options.descriptors[index] = inherited;
    reads_input = reads_input || file.path == "-";
  }
  pid_t pid = 0;
  const int error = spawn_process(std::move(options), pid);
  if (error == ENOENT) return LoadedStack();
  int result = 0;
  if (error != 0 || waitpid(pid, &result, 0) != pid || !WIFEXITED(result)) {
    return internal_error("cannot check the stack's ports, because the Docker client failed");
  }
  if (reads_input) lseek(STDIN_FILENO, 0, SEEK_SET);
  const auto text_of = [](const UniqueFd& file) {
    return read_file("/proc/self/fd/" + std::to_string(file.get()), kMaxStackFileBytes);
  };
  LoadedStack out;
  out.succeeded = result == 0;
  out.output = SHOAL_TRY(text_of(output));
  out.log = SHOAL_TRY(text_of(messages));
  return out;
}

}  // namespace

std::string stack_file_version(std::string_view text) {
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);  // This is a byte order mark.
  size_t at = skip_yaml_blanks(text, 0);
  while (text.substr(at).starts_with('%')) at = skip_yaml_blanks(text, text.find('\n', at));
  if (text.substr(at).starts_with("---")) at = skip_yaml_blanks(text, at + 3);
  if (text.substr(at).starts_with('{')) return flow_mapping_version(text.substr(at));
  const auto column_of = [text](size_t place) { return place - (text.rfind('\n', place) + 1); };
  const size_t top_level = column_of(at);
  for (; at < text.size(); at = skip_yaml_blanks(text, text.find('\n', at))) {
    if (column_of(at) != top_level) continue;
    if (text.substr(at).starts_with("---")) break;  // The client reads only the first document.
    if (auto version = leading_version(text.substr(at))) return *version;
  }
  return "";
}

std::optional<std::string> suggestion_with_version(std::string text, const std::string& version) {
  // suggestions_yaml() prints this line below the comment that names the stack.
  constexpr std::string_view kLine = "version: \"3.8\"\n";
  const size_t at = skip_yaml_blanks(text, 0);
  if (version == "3.8" || text.compare(at, kLine.size(), kLine) != 0 ||
      text.rfind("# Stack ", at) == std::string::npos ||
      text.find(" shoal.policy: ") == std::string::npos) {
    return std::nullopt;
  }
  return text.replace(at, kLine.size() - 1, version.empty() ? "" : "version: \"" + version + "\"");
}

Status match_suggestion_versions(std::vector<std::string>& arguments) {
  const std::vector<StackFileName> files = find_stack_files(arguments);
  if (files.size() < 2) return ok_status();
  const std::optional<std::string> first = SHOAL_TRY(peek_stack_file(files.front().path));
  if (!first) return ok_status();
  const std::string version = stack_file_version(*first);
  // The last name comes first, so that a replacement moves none of the remaining ones.
  for (size_t i = files.size() - 1; i > 0; --i) {
    const StackFileName& file = files[i];
    const std::optional<std::string> text = SHOAL_TRY(peek_stack_file(file.path));
    const auto matched = text ? suggestion_with_version(*text, version) : std::nullopt;
    if (!matched) continue;
    UniqueFd copy = SHOAL_TRY(file_in_memory(*matched));
    arguments[file.argument].replace(file.offset, file.path.size(),
                                     "/dev/fd/" + std::to_string(copy.release()));
  }
  return ok_status();
}

Status check_stack_ports(const std::vector<std::string>& arguments) {
  const auto deploys = [](const std::string& word) { return word == "deploy" || word == "up"; };
  const std::vector<StackFileName> files = find_stack_files(arguments);
  if (files.empty() || std::ranges::none_of(arguments, deploys)) return ok_status();
  const LoadedStack loaded = SHOAL_TRY(load_stack_offline({"config"}, files));
  if (loaded.succeeded) return check_dropped_addresses(loaded.log, loaded.output);
  // Clients before version 23 have no `stack config`, and load the files before they connect.
  const LoadedStack tried = SHOAL_TRY(load_stack_offline({"deploy", "check"}, files));
  return check_dropped_addresses(tried.log, "");
}

}  // namespace shoal::cli
