#include "cli/commands/spellings.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cctype>
#include <string_view>

#include "base/types/strings.h"
#include "cli/commands/suggestions.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

struct CommandGroup {
  const char* name;
  const char* description;
  // Each entry is NAME, or NAME=TARGET if the top-level command has another name.
  const char* commands;
};

constexpr CommandGroup kCommandGroups[] = {
    {"swarm", "Manage the cluster", "ca init join join-token leave unlock unlock-key update"},
    {"container", "Manage containers",
     "attach commit cp create exec inspect kill logs ls=ps pause port rename restart rm run start "
     "stats "
     "stop "
     "top unpause wait"},
    {"image", "Manage images", "import load ls=images pull push rm=rmi save tag"},
    {"system", "Inspect and clean up this host", "events info"}};

// Returns the name and the target of each command in `group`.
std::vector<std::pair<std::string, std::string>> placeholders_in(const CommandGroup& group) {
  std::vector<std::pair<std::string, std::string>> out;
  for (const std::string_view entry : split(group.commands, ' ')) {
    const std::vector<std::string_view> names = split(entry, '=');
    out.emplace_back(names.front(), names.back());
  }
  return out;
}

template <typename App>
App* find_command(App& parent, const std::string& name) {
  const auto found = parent.get_subcommands(
      std::function<bool(App*)>([&](App* command) { return command->check_name(name); }));
  return found.empty() ? nullptr : found.front();
}

// Follows the arguments through the command tree, as CLI11 does afterwards.
class Respeller {
 public:
  explicit Respeller(const CLI::App& root) : command_(&root) {}

  Respelled run(const std::vector<std::string>& arguments) {
    auto word = arguments.begin();
    for (; word != arguments.end(); ++word) {
      if (std::exchange(expects_value_, false)) {
        out_.arguments.push_back(*word);
        continue;
      }
      const bool is_flag = word->size() > 1 && word->front() == '-';
      // Before a command's name, "--" ends only the options of its group.
      const bool before_name = word + 1 != arguments.end() && !word[1].starts_with('-');
      if (*word == "--" && before_name && command_->get_require_subcommand_min() > 0) continue;
      if (*word == "--" || (!is_flag && command_->get_prefix_command())) break;
      if (is_flag) {
        expects_value_ = word->starts_with("--") ? long_flag_expects_value(*word)
                                                 : short_flags_expect_value(*word);
        out_.arguments.push_back(*word);
      } else {
        add_word(*word);
      }
    }
    if (wants_help_) out_.arguments.emplace_back("--help");
    out_.arguments.insert(out_.arguments.end(), word, arguments.end());
    return std::move(out_);
  }

 private:
  void add_word(const std::string& word) {
    if (command_->get_parent() == nullptr && word == "help") {
      wants_help_ = true;
      return;
    }
    const CLI::App* const next = find_command(*command_, word);
    if (next == nullptr) {
      const bool is_group = command_->get_require_subcommand_min() > 0;
      if (is_group && out_.unknown.empty()) out_.unknown = unknown_command(*command_, word);
      out_.arguments.push_back(word);
      return;
    }
    out_.command += " " + word;
    command_ = &target_of(*next);
    if (command_ != next) {
      out_.arguments[command_index_] = command_->get_name();
      return;
    }
    command_index_ = out_.arguments.size();
    out_.arguments.push_back(word);
  }

  bool long_flag_expects_value(const std::string& word) {
    const size_t equals = word.find('=');
    const CLI::Option* const option = find_flag(word.substr(0, equals));
    return option != nullptr && takes_value(*option) && equals == std::string::npos;
  }

  // The word is a run of boolean flags that may end with another flag and its value: -dp80:80.
  bool short_flags_expect_value(const std::string& word) {
    for (size_t i = 1; i < word.size() && word[i] != '='; ++i) {
      const std::string name = {'-', word[i]};
      // A word such as "-leading-dash" is more likely a mistaken name than a run of flags.
      const bool report =
          (i > 1 || word.size() == 2) && std::isalpha(static_cast<unsigned char>(word[i])) != 0;
      const CLI::Option* const option =
          report ? find_flag(name) : command_->get_option_no_throw(name);
      if (option == nullptr) return false;
      if (takes_value(*option)) return i + 1 == word.size();
    }
    return false;
  }

  const CLI::Option* find_flag(const std::string& name) {
    const CLI::Option* const option = command_->get_option_no_throw(name);
    if (option == nullptr && out_.unknown.empty()) out_.unknown = unknown_flag(*command_, name);
    return option;
  }

  static bool takes_value(const CLI::Option& option) { return option.get_items_expected_max() > 0; }

  const CLI::App* command_;
  size_t command_index_ = 0;  // where the name of `command_` is in the output
  bool expects_value_ = false;
  bool wants_help_ = false;
  Respelled out_;
};

}  // namespace

void add_spellings(CLI::App& root) {
  for (const CommandGroup& each : kCommandGroups) {
    CLI::App* group = find_command(root, each.name);
    if (group == nullptr) group = root.add_subcommand(each.name);
    group->description(each.description)->require_subcommand(1);
    for (const auto& [name, target] : placeholders_in(each)) {
      group->add_subcommand(name, root.get_subcommand(target)->get_description());
    }
  }
  for (CLI::App* group : root.get_subcommands([](CLI::App*) { return true; })) {
    if (CLI::App* list = find_command(*group, "ls")) list->alias("list");
    if (CLI::App* remove = find_command(*group, "rm")) remove->alias("remove");
  }
  root.get_subcommand("container")->get_subcommand("ls")->alias("ps");
}

const CLI::App& target_of(const CLI::App& command) {
  const CLI::App* const parent = command.get_parent();
  for (const CommandGroup& group : kCommandGroups) {
    if (parent == nullptr || parent->get_name() != group.name) continue;
    for (const auto& [name, target] : placeholders_in(group)) {
      if (name == command.get_name()) return *parent->get_parent()->get_subcommand(target);
    }
  }
  return command;
}

Respelled respell(const CLI::App& root, const std::vector<std::string>& arguments) {
  return Respeller(root).run(arguments);
}

}  // namespace shoal::cli
