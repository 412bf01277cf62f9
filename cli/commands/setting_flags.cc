#include "cli/commands/setting_flags.h"

#include <array>
#include <charconv>
#include <ranges>

#include "base/types/strings.h"
#include "cli/commands/option_kinds.h"

namespace shoal::cli {
namespace {

std::string setting_help(const settings::Setting& row) {
  if (row.default_text == nullptr) return row.help;
  return std::string(row.help) + " (default " + row.default_text + ")";
}

void add_setting_list(CLI::App* app, const settings::Setting& row, settings::TypedFlags& flags) {
  using settings::ListFlag;
  const std::string key = row.long_flag(flags.scope);
  const auto add = [&](const std::string& names, std::vector<std::string> ListFlag::* list,
                       const std::string& help) {
    const auto store = [&flags, key, list](const std::vector<std::string>& texts) {
      flags.values[key].*list = texts;
    };
    return app->add_option_function<std::vector<std::string>>(names, store, help + "; repeatable")
        ->allow_extra_args(false)
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
  };
  const bool edits =
      flags.scope == settings::FlagScope::kServiceUpdate && row.remove_help != nullptr;
  CLI::Option* option =
      add(edits ? key + "-add" : row.flag_names(flags.scope), &ListFlag::add, setting_help(row));
  if (edits) add(key + "-rm", &ListFlag::remove, row.remove_help);
  if (row.codec->flag_kind != settings::FlagKind::kPairs) return;
  option->check([](const std::string& text) {
    return text.empty() || text.starts_with('=') ? "\"" + text + "\" is not KEY=VALUE" : "";
  });
}

// The switches of settings also accept a few words that Docker does not. CLI11 2.4 would count
// "True" or "yes" as 0, so it gets a number.
std::string switch_as_number(const std::string& text) {
  for (const char* word : {"yes", "y", "on", "enable"}) {
    if (to_lowercase(text) == word) return "1";
  }
  for (const char* word : {"no", "n", "off", "disable"}) {
    if (to_lowercase(text) == word) return "0";
  }
  const Result<bool> on = parse_bool("", text);
  if (!on) throw CLI::ValidationError(boolean_value()(text));
  return *on ? "1" : "0";
}

void add_setting_flag(CLI::App* app, const settings::Setting& row, settings::TypedFlags& flags) {
  using settings::FlagKind;
  const std::string names = row.flag_names(flags.scope);
  const auto store = [&flags, &row](const std::string& text) {
    flags.values[row.long_flag(flags.scope)].add = {text};
  };
  const auto store_number = [store](int64_t number) { store(std::to_string(number)); };
  const auto store_ratio = [store](double number) {
    std::array<char, 32> text{};
    store({text.data(), std::to_chars(text.begin(), text.end(), number).ptr});
  };
  const auto store_text = [store, kind = row.codec->flag_kind](const std::string& text) {
    if (!text.empty() || kind == FlagKind::kText) store(text);
  };
  const auto store_switch = [store](int64_t count) { store(count > 0 ? "true" : "false"); };
  switch (row.codec->flag_kind) {
    case FlagKind::kSwitch:
      app->add_flag_function(names, store_switch, setting_help(row))
          ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast)
          ->transform(switch_as_number);
      break;
    case FlagKind::kText:
    case FlagKind::kValue: {
      CLI::Option* const option =
          app->add_option_function<std::string>(names, store_text, setting_help(row));
      if (row.choices != nullptr) {
        option->check(
            CLI::IsMember(std::ranges::to<std::vector<std::string>>(split(row.choices, ' '))));
      }
      break;
    }
    case FlagKind::kInteger:
      app->add_option_function<int64_t>(names, store_number, setting_help(row));
      break;
    case FlagKind::kCount:
      app->add_option_function<uint32_t>(names, store_number, setting_help(row));
      break;
    case FlagKind::kRatio:
      app->add_option_function<double>(names, store_ratio, setting_help(row))
          ->check(CLI::Range(0.0, 1.0));
      break;
    case FlagKind::kList:
    case FlagKind::kCreateList:
    case FlagKind::kPairs:
      add_setting_list(app, row, flags);
      break;
  }
}

}  // namespace

void add_setting_flags(CLI::App* app, std::span<const settings::Setting> rows,
                       settings::TypedFlags& flags) {
  for (const settings::Setting& row : rows) {
    if (!row.flag_names(flags.scope).empty()) add_setting_flag(app, row, flags);
  }
}

}  // namespace shoal::cli
