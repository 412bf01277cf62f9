#include "model/container/placeholders.h"

namespace shoal {
namespace {

constexpr size_t kMostQuoted = 64;

std::string_view trimmed(std::string_view text) {
  while (text.starts_with(' ')) text.remove_prefix(1);
  while (text.ends_with(' ')) text.remove_suffix(1);
  return text;
}

}  // namespace

Result<std::string> fill_placeholders(std::string_view text, const Placeholders& values) {
  std::string out;
  while (true) {
    const size_t begin = text.find("{{");
    out += text.substr(0, begin);
    if (begin == text.npos) return out;
    text.remove_prefix(begin);
    const size_t end = text.find("}}");
    const std::string quoted(text.substr(0, std::min(end, kMostQuoted)));
    if (end == text.npos) return invalid_argument("\"" + quoted + "\" has no }} at its end");
    const std::string_view name = trimmed(text.substr(2, end - 2));
    const auto found = name.starts_with('.') ? values.find(std::string(name.substr(1)))  //
                                             : values.end();
    if (found == values.end()) {
      std::string known;
      for (const auto& [each, value] : values) {
        if (!each.starts_with("Service.Labels.")) known += " {{." + each + "}}";
      }
      return invalid_argument("\"" + quoted + "}}\" is not known: tasks have" + known);
    }
    out += found->second;
    text.remove_prefix(end + 2);
  }
}

}  // namespace shoal
