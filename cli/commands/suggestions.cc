#include "cli/commands/suggestions.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <string_view>
#include <vector>

#include "base/codec/nearest.h"
#include "base/types/strings.h"
#include "model/container/gpu_remedy.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

// A longer word is not a typing error, and a message quotes only this much of it.
constexpr size_t kMaxWordBytes = 48;
constexpr size_t kMinPrefixBytes = 3;

// Docker's commands and flags that Shoal lacks, by parent command. A similar name would be a
// misleading suggestion for them.
constexpr std::pair<std::string_view, const char*> kDockerOnly[] = {
    {"shoal",
     "builder buildx context diff export history manifest plugin "
     "search trust"},
    {"container", "diff export"},
    {"image", "build history"},
    {"ca", "--ca-cert --ca-key --external-ca"},
    {"init", "--external-ca --max-snapshots --snapshot-interval --task-history-limit"},
    {"update",
     "--cert-expiry --external-ca --max-snapshots --snapshot-interval --task-history-limit"}};

bool is_docker_only(const CLI::App& command, const std::string& word) {
  const bool nested =
      command.get_parent() != nullptr && command.get_parent()->get_parent() != nullptr;
  for (const auto& [parent, words] : kDockerOnly) {
    if (nested || parent != command.get_name()) continue;
    return std::ranges::contains(split(words, ' '), word);
  }
  return false;
}

// Returns the name that `typed` most likely meant, or an empty string if no name is close.
std::string likely_name(const std::string& typed, const std::vector<std::string>& names) {
  const std::string word = to_lowercase(typed);
  const size_t max_edits = word.size() < 4 ? 1 : 2;
  // nearest() returns the first of equally near names. This decoy is one edit too far away, so it
  // wins against every name that is not close.
  const std::string decoy = word + std::string(max_edits + 1, '\n');
  std::vector<std::string_view> candidates = {decoy};
  candidates.insert(candidates.end(), names.begin(), names.end());
  if (const auto found = nearest(word, candidates); found != decoy) return std::string(found);
  for (const std::string& name : names) {
    const bool abbreviates = word.size() >= kMinPrefixBytes && name.starts_with(word);
    if (abbreviates || std::ranges::is_permutation(word, name)) return name;
  }
  return "";
}

}  // namespace

std::vector<std::string> named_containers(const CLI::App& command) {
  if (command.get_name() == "exec" || command.get_name() == "top")
    return {command.remaining().at(0)};
  std::vector<std::string> out;
  for (const CLI::Option* option : command.get_options({})) {
    if (!option->get_positional()) continue;
    for (const std::string& word : option->results()) {
      if (option->get_name().ends_with("CONTAINER")) out.push_back(word);
      const size_t colon = word.find(':');
      if (command.get_name() == "cp" && colon != word.npos) out.push_back(word.substr(0, colon));
    }
  }
  return out;
}

std::string unknown_command(const CLI::App& group, const std::string& word) {
  const std::string prefix = group.get_parent() == nullptr ? "" : group.get_name() + " ";
  const std::string typed = word.substr(0, kMaxWordBytes);
  if (is_docker_only(group, typed)) {
    return "Docker's command \"" + prefix + typed + "\" is not supported";
  }
  std::vector<std::string> names;
  for (const CLI::App* command : group.get_subcommands({})) {
    names.push_back(command->get_name());
    names.insert(names.end(), command->get_aliases().begin(), command->get_aliases().end());
  }
  const std::string meant = likely_name(typed, names);
  return "unknown command \"" + prefix + typed + "\"" +
         (meant.empty() ? "" : "; did you mean \"" + prefix + meant + "\"?");
}

std::string unknown_flag(const CLI::App& command, const std::string& flag) {
  const std::string typed = flag.substr(0, kMaxWordBytes);
  if (typed == "--gpus") return kGpuRefusal;
  if (is_docker_only(command, typed)) {
    return "Docker's flag " + typed + " is not supported by \"" + command.get_name() + "\"";
  }
  std::string message = "unknown flag: " + typed;
  if ((typed == "--socket" || typed == "--timeout" || typed == "-H") &&
      command.get_parent() != nullptr) {
    return message + "; put this global flag before the command";
  }
  if (!typed.starts_with("--")) return message;
  std::vector<std::string> names;
  for (const CLI::Option* option : command.get_options({})) {
    names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
  }
  const std::string meant = likely_name(typed.substr(2), names);
  return meant.empty() ? message : message + "; did you mean --" + meant + "?";
}

}  // namespace shoal::cli
