#include "containers/oci/dockerfile.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "base/codec/option_text.h"
#include "base/codec/unicode.h"
#include "base/types/strings.h"
#include "model/container/image_name.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kBlanks = " \t\r";
constexpr std::string_view kNameCharacters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
// The kernel's limit for one environment variable.
constexpr size_t kMaxWordBytes = 128U << 10;
// An argument is only used in the names of images here, and no valid name is longer.
constexpr size_t kMaxArgumentBytes = 512;
constexpr int kMaxNesting = 16;
// The search for the end of each one may read the whole file.
constexpr size_t kMaxHereDocuments = 256;

std::string_view take_prefix(std::string_view& text, size_t size) {
  const std::string_view prefix = text.substr(0, size);
  text.remove_prefix(prefix.size());
  return prefix;
}

std::string_view take_line(std::string_view& text) {
  const std::string_view line = take_prefix(text, text.find('\n'));
  take_prefix(text, 1);
  return line;
}

Result<std::string> take_word(std::string_view& text, const BuildVariables& variables, int depth);

// `text` starts after the dollar sign.
Result<std::string> take_variable(std::string_view& text, const BuildVariables& variables,
                                  int depth) {
  const bool braced = text.starts_with('{');
  if (braced) text.remove_prefix(1);
  const std::string name(take_prefix(text, text.find_first_not_of(kNameCharacters)));
  const auto found = variables.find(name);
  std::string value = found == variables.end() ? "" : found->second;
  if (!braced) return name.empty() ? "$" : value;
  const std::string_view modifier = take_prefix(text, text.starts_with(':') ? 2 : 1);
  if (modifier == "}") return value;
  if (depth < kMaxNesting && (modifier.ends_with('-') || modifier.ends_with('+'))) {
    const bool is_set = modifier.size() == 1 ? found != variables.end() : !value.empty();
    const std::string word = SHOAL_TRY(take_word(text, variables, depth + 1));
    if (is_set == modifier.ends_with('+')) value = word;
    if (take_prefix(text, 1) == "}") return value;
  }
  return invalid_argument("bad substitution of " + quoted_for_error(name) +
                          ": expected ${NAME}, ${NAME:-WORD} or ${NAME:+WORD}");
}

// A word ends at white space, and inside a substitution at the closing brace.
Result<std::string> take_word(std::string_view& text, const BuildVariables& variables, int depth) {
  const std::string_view ends = depth == 0 ? kBlanks : "}";
  std::string word;
  char quote = 0;
  while (!text.empty() && (quote != 0 || ends.find(text.front()) == ends.npos)) {
    const char c = take_prefix(text, 1).front();
    if (quote == 0 ? c == '"' || c == '\'' : c == quote) {
      quote = quote == 0 ? c : '\0';
    } else if (c == '$' && quote != '\'') {
      word += SHOAL_TRY(take_variable(text, variables, depth));
    } else if (c == '\\' && (quote == 0 || (quote == '"' && text.find_first_of("\"$\\") == 0))) {
      word += take_prefix(text, 1);
    } else {
      word += c;
    }
    if (word.size() > kMaxWordBytes) return invalid_argument("a value is longer than 128 KiB");
  }
  if (quote != 0) return invalid_argument("a quotation mark is not closed");
  return word;
}

// Joins continued lines, and leaves out comments.
std::string take_instruction(std::string_view& text, char escape) {
  std::string joined;
  while (!text.empty()) {
    std::string_view line = take_line(text);
    line = line.substr(0, line.find_last_not_of(kBlanks) + 1);
    if (line.empty() || line[line.find_first_not_of(kBlanks)] == '#') continue;
    if (!line.ends_with(escape)) return joined.append(line);
    joined += line.substr(0, line.size() - 1);
  }
  return joined;
}

// Takes a word of the shell, with its quotes.
std::string_view take_shell_word(std::string_view& text) {
  take_prefix(text, text.find_first_not_of(kBlanks));
  size_t end = 0;
  for (char quote = 0; end < text.size(); ++end) {
    const char c = text[end];
    if (quote == 0 && kBlanks.find(c) != kBlanks.npos) break;
    if (c == '\\' && quote != '\'') ++end;
    if (quote == 0 ? c == '"' || c == '\'' : c == quote) quote = quote == 0 ? c : '\0';
  }
  return take_prefix(text, end);
}

// Takes the here-documents of an instruction, whose lines may look like instructions. The rules
// must be Docker's, because a line that only buildah takes for an instruction escapes the limits.
Result<std::string_view> take_here_documents(const std::string& keyword,
                                             std::string_view instruction, std::string_view& text,
                                             size_t& searches) {
  const std::string step =
      keyword == "onbuild" ? to_lowercase(take_dockerfile_field(instruction)) : keyword;
  if (step != "run" && step != "copy" && step != "add") return std::string_view();
  std::string_view rest = text;
  while (!instruction.empty()) {
    std::string word(take_shell_word(instruction));
    word.erase(0, word.find_first_not_of("0123456789"));  // a file descriptor
    if (!word.starts_with("<<") || word.find('<', 2) != word.npos) continue;
    const bool strips_tabs = word.starts_with("<<-");
    word.erase(0, strips_tabs ? 3 : 2);
    std::erase_if(word, [](char c) { return c == '"' || c == '\'' || c == '\\'; });
    if (word.empty() || word.find_first_not_of("0123456789") == word.npos || word.ends_with(')')) {
      continue;  // This is a shift in the shell's arithmetic.
    }
    if (++searches > kMaxHereDocuments) {
      return invalid_argument("the Dockerfile has more than 256 here-documents");
    }
    // Without its last line, it is only text that looks like one.
    for (std::string_view ahead = rest; !ahead.empty();) {
      std::string_view line = take_line(ahead);
      if (strips_tabs) take_prefix(line, line.find_first_not_of('\t'));
      if (line.ends_with('\r')) line.remove_suffix(1);
      if (line == word) rest = std::exchange(ahead, {});
    }
  }
  return take_prefix(text, text.size() - rest.size());
}

// Follows the stages and the global arguments from one instruction to the next.
class ImagePinner {
 public:
  ImagePinner(BuildVariables predefined, const BuildVariables& arguments, const PinImage& pin)
      : globals_(std::move(predefined)), arguments_(arguments), pin_(pin) {}

  bool has_stage(const std::string& name) const { return stages_.contains(to_lowercase(name)); }

  // Returns the new text after the keyword, or nothing if the instruction stays as it is.
  Result<std::optional<std::string>> rewrite(const std::string& keyword, std::string_view rest) {
    if (keyword == "from") return std::optional(SHOAL_TRY(rewrite_from(rest)));
    if (keyword == "arg" && stages_.empty()) SHOAL_TRY(declare(rest));
    std::string flags;
    bool changed = false;
    while ((keyword == "copy" || keyword == "run") && skip_space(rest).starts_with("--")) {
      std::string flag(take_dockerfile_field(rest));
      const size_t key = std::min({flag.find("-from="), flag.find("=from="), flag.find(",from=")});
      if (key != flag.npos) {
        const size_t at = flag.find('=', key + 1) + 1;
        const std::string name = flag.substr(at, flag.find(',', at) - at);
        const std::string pinned = SHOAL_TRY(pin(name, ""));
        changed = changed || pinned != name;
        flag.replace(at, name.size(), pinned);
      }
      flags += " " + flag;
    }
    return changed ? std::optional(flags.append(rest)) : std::nullopt;
  }

 private:
  Result<std::string> expand(std::string_view text) const { return take_word(text, globals_, 0); }

  Result<std::string> pin(std::string_view text, const std::string& platform) const {
    const std::string name = SHOAL_TRY(expand(text));
    const bool is_index = name.size() < 4 && name.find_first_not_of("0123456789") == name.npos;
    if (is_index || name == "scratch" || has_stage(name)) return std::string(text);
    return pin_(name, platform);
  }

  Status declare(std::string_view rest) {
    for (const std::string& word : SHOAL_TRY(dockerfile_words(rest, globals_))) {
      const std::string name = word.substr(0, word.find('='));
      if (const auto given = arguments_.find(name); given != arguments_.end()) {
        globals_[name] = given->second.substr(0, kMaxArgumentBytes);
      } else if (name != word) {
        globals_[name] = word.substr(name.size() + 1, kMaxArgumentBytes);
      }
      if (globals_.size() > kMaxBuildVariables || name.size() > kMaxArgumentBytes) {
        return invalid_argument(
            "expected at most 4096 global arguments, with names of at most 512 bytes");
      }
    }
    return ok_status();
  }

  Result<std::string> rewrite_from(std::string_view rest) {
    constexpr std::string_view kPlatformFlag = "--platform=";
    std::string_view image = take_dockerfile_field(rest);
    std::string platform;
    if (image.starts_with(kPlatformFlag)) {
      platform = SHOAL_TRY(expand(image.substr(kPlatformFlag.size())));
      if (platform.size() > kMaxArgumentBytes) {
        return invalid_argument("the platform is longer than 512 bytes");
      }
      image = take_dockerfile_field(rest);
    }
    std::string text = platform.empty() ? " " : " --platform=" + platform + " ";
    text += SHOAL_TRY(pin(image, platform));
    text += rest;
    take_dockerfile_field(rest);  // AS
    stages_.insert(to_lowercase(take_dockerfile_field(rest)));
    return text;
  }

  BuildVariables globals_;
  const BuildVariables& arguments_;
  const PinImage& pin_;
  std::set<std::string> stages_;  // in lower case; a stage without a name is ""
};

}  // namespace

std::string_view take_dockerfile_field(std::string_view& text) {
  take_prefix(text, text.find_first_not_of(kBlanks));
  return take_prefix(text, text.find_first_of(kBlanks));
}

// The directives are the comments at the very start.
char dockerfile_escape(std::string_view dockerfile) {
  while (dockerfile.starts_with('#')) {
    std::string line = to_lowercase(take_line(dockerfile));
    std::erase_if(line, [](char c) { return kBlanks.find(c) != kBlanks.npos; });
    if (line == "#escape=`") return '`';
    if (line.find('=') == line.npos) break;
  }
  return '\\';
}

Status for_each_instruction(std::string_view dockerfile,
                            const std::function<Status(const DockerfileInstruction&)>& visit) {
  const char escape = dockerfile_escape(dockerfile);
  size_t searches = 0;
  while (!dockerfile.empty()) {
    std::string_view ahead = dockerfile;
    if (const auto line = skip_space(take_line(ahead)); line.empty() || line.starts_with('#')) {
      dockerfile = ahead;
      continue;
    }
    const std::string_view before = dockerfile;
    const std::string joined = take_instruction(dockerfile, escape);
    std::string_view rest = skip_space(joined);
    DockerfileInstruction each;
    each.spelling = take_dockerfile_field(rest);
    each.keyword = to_lowercase(each.spelling);
    each.rest = rest;
    each.documents = SHOAL_TRY(take_here_documents(each.keyword, rest, dockerfile, searches));
    each.source = before.substr(0, before.size() - dockerfile.size());
    if (!each.source.ends_with('\n')) each.source += '\n';
    const Status visited = visit(each);
    if (!visited) return visited.error().wrap(quoted_for_error(trim_space(joined)));
  }
  return ok_status();
}

Result<std::vector<std::string>> dockerfile_words(std::string_view text,
                                                  const BuildVariables& variables) {
  std::vector<std::string> words;
  for (size_t bytes = 0; bytes <= kMaxInstructionBytes; bytes += words.back().size()) {
    take_prefix(text, text.find_first_not_of(kBlanks));
    if (text.empty()) return words;
    words.push_back(SHOAL_TRY(take_word(text, variables, 0)));
  }
  return invalid_argument("an instruction expands to more than 1 MiB");
}

Result<std::string> pin_base_images(std::string_view dockerfile, BuildVariables predefined,
                                    const BuildVariables& arguments, const std::string& target,
                                    const PinImage& pin) {
  if (dockerfile.starts_with("\xEF\xBB\xBF")) dockerfile.remove_prefix(3);
  const char escape = dockerfile_escape(dockerfile);
  ImagePinner pinner(std::move(predefined), arguments, pin);
  std::string out;
  size_t searches = 0;
  while (!dockerfile.empty()) {
    const std::string_view before = dockerfile;
    const std::string instruction = take_instruction(dockerfile, escape);
    const std::string_view source = before.substr(0, before.size() - dockerfile.size());
    std::string_view rest = instruction;
    const std::string spelling(take_dockerfile_field(rest));
    const std::string keyword = to_lowercase(spelling);
    if (keyword == "from" && !target.empty() && pinner.has_stage(target)) break;
    const auto rewritten = pinner.rewrite(keyword, rest);
    if (!rewritten) return rewritten.error().wrap(quoted_for_error(trim_space(instruction)));
    if (*rewritten) {
      // The directives and the numbers of the lines stay.
      std::string_view lines = source;
      while (skip_space(lines).starts_with('#')) out.append(take_line(lines)).append("\n");
      out += spelling + **rewritten;
      out.append(static_cast<size_t>(std::ranges::count(lines, '\n')), '\n');
    } else {
      out += source;
    }
    out += SHOAL_TRY(take_here_documents(keyword, rest, dockerfile, searches));
  }
  return out;
}

}  // namespace shoal::worker
