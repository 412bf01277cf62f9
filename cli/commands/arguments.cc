#include "cli/commands/arguments.h"

#include <algorithm>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <set>
#include <span>

#include "base/codec/unicode.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

constexpr size_t kMaxShownBytes = 100;

std::string shown_argument(const std::string& text) {
  return "\"" + escape_line(utf8_prefix(text, kMaxShownBytes)) +
         (text.size() > kMaxShownBytes ? "...\"" : "\"");
}

Error invalid_option_value(const std::string& name, const std::string& value, const char* why) {
  const bool secret = name == "--token" || name == "--password";
  return invalid_argument("invalid value " + (secret ? "" : shown_argument(value) + " ") + "for " +
                          name + ": " + why);
}

Status check_switch_value(const std::string& name, const std::string& value) {
  for (const char* word : {"yes", "no", "y", "n", "on", "off", "enable", "disable"}) {
    if (to_lowercase(value) == word) return ok_status();
  }
  if (parse_bool(name, value)) return ok_status();
  return invalid_option_value(name, value, "expected true or false");
}

Status check_option_value(const CLI::Option& option, const std::string& value) {
  const std::string name = option.get_name();
  const bool names_file = name.ends_with("-file") || name == "--input" || name == "--socket";
  if (!names_file && !is_utf8(value)) {
    return invalid_option_value(name, value, "the text is not valid UTF-8");
  }
  const std::string type = option.get_type_name();
  const bool integer = type.starts_with("INT") || type.starts_with("UINT");
  if (!integer && !type.starts_with("FLOAT")) return ok_status();
  if (value.empty() || std::isnan(std::strtod(value.c_str(), nullptr))) {
    return invalid_option_value(name, value, "expected a number");
  }
  errno = 0;
  (void)std::strtoll(value.c_str(), nullptr, 0);
  if (errno == ERANGE) return invalid_option_value(name, value, "the number is too large");
  return ok_status();
}

// Follows the command tree in the way that CLI11 will.
class ArgumentWalk {
 public:
  ArgumentWalk(CLI::App& app, std::span<const std::string> arguments)
      : app_(&app), rest_(arguments) {}

  Result<std::vector<std::string>> run() {
    while (!rest_.empty()) {
      const std::string& word = take();
      if (options_ended_ || word.size() < 2 || word.front() != '-') {
        SHOAL_TRY(positional(word));
      } else if (word == "--") {
        SHOAL_TRY(take_operands());
      } else {
        SHOAL_TRY(word.starts_with("--") ? long_option(word) : short_options(word));
      }
    }
    return std::move(out_);
  }

 private:
  const std::string& take() {
    const std::string& word = rest_.front();
    rest_ = rest_.subspan(1);
    return word;
  }

  const CLI::Option* find_option(const std::string& name) const {
    for (const CLI::App* app = app_; app != nullptr; app = app->get_parent()) {
      if (const CLI::Option* option = app->get_option_no_throw(name)) return option;
      if (!app->get_fallthrough()) break;
    }
    return nullptr;
  }

  // CLI11 leaves a command at "--" once that has enough arguments, and never passes "--" on to a
  // command that starts a program. The words therefore get a prefix that no flag has instead.
  Status take_operands() {
    constexpr char kOperand = ' ';
    if (app_->get_prefix_command()) {
      if (rest_.empty() || !rest_.front().starts_with('-')) return ok_status();
      return invalid_argument("invalid name " + shown_argument(rest_.front()) +
                              ": it begins with a dash");
    }
    const size_t first = out_.size();
    while (!rest_.empty()) SHOAL_TRY(positional(take()));
    std::set<std::string> marked;
    for (std::string& word : std::span(out_).subspan(first)) {
      if (word.starts_with('-') || word == "++") marked.insert(word.insert(0, 1, kOperand));
    }
    for (CLI::Option* const option :
         app_->get_options([](CLI::Option* each) { return each->get_positional(); })) {
      option->transform([marked](const std::string& word) {
        return marked.contains(word) ? word.substr(1) : word;
      });
    }
    return ok_status();
  }

  Status positional(const std::string& word) {
    out_.push_back(word);
    const auto has_name = [&word](CLI::App* command) { return command->check_name(word); };
    if (const auto commands = app_->get_subcommands(has_name); !commands.empty()) {
      app_ = commands.front();
      return ok_status();
    }
    // The remaining arguments belong to the container's program.
    if (app_->get_prefix_command() && !std::exchange(options_ended_, true)) {
      // In `exec NAME -- COMMAND`, "--" cannot be the program. After an image, it is an argument.
      if (app_->get_name() == "exec" && !rest_.empty() && rest_.front() == "--") take();
    }
    const auto is_file = [](const CLI::Option* option) {
      const std::string name = option->get_name(true);
      return option->get_positional() && (name.starts_with("FILE") || name == "DESTINATION");
    };
    if (is_utf8(word) || !app_->get_options(is_file).empty()) return ok_status();
    return invalid_argument("invalid argument " + shown_argument(word) +
                            ": the text is not valid UTF-8");
  }

  // Passes on `spelling` and the option's value, which is the next argument unless it is
  // `attached`.
  Status option_with_value(const CLI::Option& option, const std::string& spelling,
                           const std::optional<std::string>& attached) {
    out_.push_back(spelling);
    if (!attached && rest_.empty()) return ok_status();
    out_.push_back(attached ? *attached : take());
    return check_option_value(option, out_.back());
  }

  Status long_option(const std::string& word) {
    const size_t equals = word.find('=');
    const std::string name = word.substr(0, equals);
    std::optional<std::string> value;
    if (equals != word.npos) value = word.substr(equals + 1);
    const CLI::Option* option = find_option(name);
    if (option != nullptr && option->get_items_expected_min() > 0) {
      return option_with_value(*option, name, value);
    }
    out_.push_back(word);
    const bool is_switch = option != nullptr && option->get_items_expected_max() == 0;
    return is_switch && value ? check_switch_value(name, *value) : ok_status();
  }

  // One word may hold several switches and a last option with a value, as in "-itu=root".
  Status short_options(const std::string& word) {
    for (size_t at = 1; at < word.size(); ++at) {
      const CLI::Option* option = find_option({'-', word[at]});
      if (option == nullptr) break;
      const bool has_equals = at + 1 < word.size() && word[at + 1] == '=';
      std::optional<std::string> value;
      if (at + 1 < word.size()) value = word.substr(at + (has_equals ? 2 : 1));
      if (option->get_items_expected_min() > 0) {
        return option_with_value(*option, word.substr(0, at + 1), value);
      }
      if (!has_equals || option->get_lnames().empty()) continue;
      if (at > 1) out_.push_back(word.substr(0, at));
      return long_option("--" + option->get_lnames().front() + word.substr(at + 1));
    }
    out_.push_back(word);
    return ok_status();
  }

  CLI::App* app_;
  std::span<const std::string> rest_;
  std::vector<std::string> out_;
  bool options_ended_ = false;
};

}  // namespace

Result<std::vector<std::string>> checked_arguments(CLI::App& app,
                                                   const std::vector<std::string>& arguments) {
  return ArgumentWalk(app, arguments).run();
}

std::string leading_command(const std::vector<std::string>& arguments) {
  for (size_t at = 0; at < arguments.size(); ++at) {
    const std::string& word = arguments[at];
    const std::string name = word.substr(0, word.find('='));
    if (name != "--socket" && name != "--timeout" && name != "-H" && name != "--host") return word;
    if (name == word) ++at;
  }
  return "";
}

}  // namespace shoal::cli
