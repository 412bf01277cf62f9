#include "cli/deploy/plan/differences.h"

#include <algorithm>
#include <cctype>
#include <functional>
#include <set>

#include "base/codec/option_text.h"
#include "base/types/format.h"
#include "base/types/strings.h"
#include "cli/deploy/plan/facts.h"
#include "model/data_ties.h"
#include "model/project_services.h"
#include "model/releases.h"
#include "model/settings/spec_schema.h"

namespace shoal::cli::deploy {
namespace {

// Any other member is shown as words in lower case.
constexpr std::pair<std::string_view, const char*> kMemberWords[] = {
    {"Command", "entrypoint"},
    {"Args", "command"},
    {"Dir", "working directory"},
    {"Healthcheck", "health check"},
    {"Hosts", "extra hosts"},
    {"DNSConfig", "DNS"},
    {"CapabilityAdd", "capabilities"},
    {"CapabilityDrop", "capabilities"},
    {"Privileges", "security options"},
    {"SecurityOpt", "security options"},
    {"LogDriver", "logging"},
    {"UpdateConfig", "update policy"},
    {"RollbackConfig", "update policy"},
    {"EndpointSpec", "ports"}};

std::string words_of(const std::string& member) {
  std::string words;
  for (const unsigned char each : member) {
    const auto last = static_cast<unsigned char>(words.empty() ? ' ' : words.back());
    if (std::isupper(each) != 0 && std::islower(last) != 0) words += ' ';
    words += static_cast<char>(each);
  }
  return to_lowercase(words);
}

Value variables_by_name(const Value& list) {
  Value out = Value::Object();
  for (const std::string& variable : texts_at(list, "")) {
    put_entry(out, "", variable.substr(0, variable.find('=')), variable);
  }
  return out;
}

std::string mode_change(const Value& before, const Value& after) {
  if (members_at(before, "").front().first != members_at(after, "").front().first) return "mode";
  if (at(after, "Replicated").is_null()) return "replicas";
  return format("replicas {} to {}", at(before, "Replicated.Replicas").text(),
                at(after, "Replicated.Replicas").text());
}

void compare_members(const Value& before, const Value& after, std::vector<std::string>& out) {
  const auto add = [&out](const std::string& phrase) {
    if (std::ranges::count(out, phrase) == 0) out.push_back(phrase);
  };
  for (const std::string& key : changed_keys(before, after)) {
    const Value& old_value = at(before, key);
    const Value& new_value = at(after, key);
    if (key == "TaskTemplate" || key == "ContainerSpec") {
      compare_members(old_value, new_value, out);
    } else if (key == "Env") {
      for (const std::string& name :
           changed_keys(variables_by_name(old_value), variables_by_name(new_value))) {
        add("variable " + name);
      }
    } else if (key == "Labels") {
      for (const std::string& name : changed_keys(old_value, new_value)) {
        if (is_bookkeeping_label(name)) continue;
        if (name == manager::kServerLabel || name == manager::kResumeLabel) {
          // A service first gets these labels together with another change.
          const auto has_role = [&key](const Value& spec) {
            return !entry_at(spec, key, manager::kServerLabel).empty();
          };
          if (has_role(before) && has_role(after)) add("restart policy");
        } else if (name != manager::kPromptRestartLabel) {
          add(name == kImageLabel ? "image" : "label " + name);
        } else if (entry_at(before, key, name) == "true" || entry_at(after, key, name) == "true") {
          add("restart policy");
        }
      }
    } else if (key == "Mode") {
      add(mode_change(old_value, new_value));
    } else if (key != "ForceUpdate" && key != "Isolation") {
      const auto* const known =
          std::ranges::find(kMemberWords, key, [](const auto& row) { return row.first; });
      add(known == std::end(kMemberWords) ? words_of(key) : known->second);
    }
  }
}

// An empty section means the same as none.
Value normal_form(const Value& spec) {
  Value out = settings::normalize_spec(spec).spec;
  const std::function<void(Value&)> drop_empty = [&](Value& value) {
    Value::Object* const members = value.mutable_object();
    if (members == nullptr) return;
    for (auto& [key, member] : *members) {
      if (key != "Mode" && key != "Labels") drop_empty(member);
    }
    std::erase_if(*members, [](const auto& member) {
      const std::string text = member.second.json();
      return text == "{}" || text == "[]" || text == "null";
    });
  };
  drop_empty(out);
  return out;
}

}  // namespace

bool is_bookkeeping_label(std::string_view key) {
  return key == manager::kUpdateGraceLabel || key == manager::kChangedInLabel ||
         key == manager::kMovingLabel;
}

std::vector<std::string> changed_keys(const Value& before, const Value& after) {
  std::set<std::string> keys;
  for (const auto& [one, other] : {std::pair(&before, &after), std::pair(&after, &before)}) {
    for (const auto& [key, value] : members_at(*one, "")) {
      const Value* const counterpart = other->find(key);
      if (counterpart == nullptr || counterpart->json() != value.json()) keys.insert(key);
    }
  }
  return {keys.begin(), keys.end()};
}

std::vector<std::string> differences(const Value& before, const Value& after) {
  std::vector<std::string> out;
  compare_members(normal_form(before), normal_form(after), out);
  // The image says most about a release, so a long list must not hide it.
  std::ranges::stable_partition(out, [](const std::string& each) { return each == "image"; });
  return out;
}

}  // namespace shoal::cli::deploy
