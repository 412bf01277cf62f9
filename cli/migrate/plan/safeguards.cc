#include "cli/migrate/plan/safeguards.h"

#include <algorithm>

#include "base/types/format.h"
#include "cli/migrate/plan/copies.h"

namespace shoal::cli::migrate {
namespace {

bool is_unexamined_node(const Situation& situation, const std::string& name) {
  for (const Value& node : situation.swarm.nodes) {
    const std::string id = text_at(node, "ID");
    const bool named = name == id || name == text_at(node, "Description.Hostname");
    if (named && situation.host_in_swarm(id) == nullptr) return true;
  }
  return std::ranges::any_of(situation.outsiders, [&name](const Host& host) {
    return name == host.name || name == host.shoal_node;
  });
}

bool names_data(const Situation& situation, const std::string& item) {
  for (const Host& host : situation.hosts) {
    const std::string name = item.substr(0, item.find('@'));
    if (item == name + "@" + host.name && host.has_volume(name)) return true;
  }
  if (!situation.shoal) return false;
  for (const FileKind& kind : {kSecretKind, kConfigKind}) {
    for (const Value& file : (*situation.shoal).*kind.list) {
      if (item == choice_name(kind, file)) return true;
    }
  }
  return false;
}

std::string or_give_up(const std::string& node) {
  return ", or pass `--give-up " + node + "` to go on without its data.";
}

}  // namespace

Status check_choices(const Situation& situation) {
  const Choices& choices = situation.choices;
  for (const std::string& name : choices.given_up) {
    if (is_unexamined_node(situation, name)) continue;
    return invalid_argument("cannot give up \"" + name +
                            "\": no such node exists, or it answers. Omit --give-up");
  }
  for (const auto* items : {&choices.use_docker, &choices.use_shoal}) {
    for (const std::string& item : *items) {
      if (choices.use_docker.contains(item) && choices.use_shoal.contains(item)) {
        return invalid_argument("--use-docker and --use-shoal both name \"" + item + "\"");
      }
      if (names_data(situation, item)) continue;
      return invalid_argument("no such volume, secret or config \"" + item +
                              "\": expected VOLUME@HOST, secret:NAME or config:NAME");
    }
  }
  for (const std::string& name : choices.discard_anonymous) {
    if (situation.swarm.service(name) != nullptr) continue;
    if (situation.shoal && situation.shoal->service(name) != nullptr) continue;
    return invalid_argument("--discard-anonymous names no service: \"" + name + "\"");
  }
  return ok_status();
}

bool may_have_volumes(const Situation& situation, const Group& services) {
  return std::ranges::any_of(
      services, [&](const Service* each) { return !situation.volumes_anywhere(*each).empty(); });
}

std::vector<std::string> check_silent_nodes(const Situation& situation) {
  std::vector<std::string> refusals;
  for (const Value& node : situation.swarm.nodes) {
    const std::string id = text_at(node, "ID");
    if (situation.host_in_swarm(id) != nullptr || situation.is_given_up(id)) continue;
    const std::string name = hostname_of(situation.swarm, id);
    refusals.push_back(name +
                       " has not joined Shoal or does not answer, and may have newer data. Bring "
                       "it into both clusters" +
                       or_give_up(name));
  }
  return refusals;
}

std::vector<std::string> check_outsiders(const Situation& situation, const Group& services) {
  std::vector<std::string> refusals;
  for (const Host& host : situation.outsiders) {
    const Value* const node = situation.shoal ? situation.shoal->node(host.shoal_node) : nullptr;
    if (node == nullptr || situation.is_given_up(host.shoal_node)) continue;
    // check_silent_nodes() covers a node that the Swarm lists too.
    const Value* const twin = find_item(situation.swarm.nodes, "Description.Hostname", host.name);
    if (twin != nullptr && situation.host_in_swarm(text_at(*twin, "ID")) == nullptr) continue;
    const bool has_data = std::ranges::any_of(services, [&](const Service* service) {
      const auto names = mount_sources(*service, *node, "volume");
      return names && std::ranges::any_of(*names, [&host](const std::string& name) {
               return host.shoal.is_null() || host.has_volume(name);
             });
    });
    if (!has_data) continue;
    refusals.push_back(host.name +
                       (host.shoal.is_null()
                            ? " does not answer, and may have newer data. Start shoald there"
                            : " has a volume of these services in Shoal. Join it to the Swarm") +
                       or_give_up(host.name));
  }
  return refusals;
}

std::vector<std::string> check_anonymous_data(const Situation& situation,
                                              const std::string& service, const char* side) {
  std::vector<std::string> refusals;
  if (situation.choices.discard_anonymous.contains(service)) return refusals;
  for (const Host& host : situation.hosts) {
    for (const Value& volume : items_at(at(host.facts, "Anonymous"), side)) {
      if (text_at(volume, "Service") != service) continue;
      refusals.push_back(
          format("The files of {} in {} are in an anonymous volume, which {}. If "
                 "you need them, copy {} on {} first. Then pass `--discard-anonymous {}`.",
                 service, text_at(volume, "Target"),
                 std::string_view(side) == kDockerSide ? "any update deletes" : "is not copied",
                 text_at(volume, "Path"), host.name, service));
    }
  }
  return refusals;
}

std::string choice_name(const FileKind& kind, const Value& file) {
  return format("{}:{}", kind.noun, text_at(file, "Spec.Name"));
}

std::string content_differs(const FileKind& kind, const Value& file, bool back) {
  const std::string name = text_at(file, "Spec.Name");
  const std::string text = format("Shoal's {} {} differs from Swarm's. ", kind.noun, name);
  if (back) {
    return text + "To start with Swarm's older content, pass `--use-docker " +
           choice_name(kind, file) + "`. Shoal keeps its own.";
  }
  return format(
      "{}To go on with Shoal's, pass `--use-shoal {}`. If you no longer need it, run `shoal {} rm "
      "{}`.",
      text, choice_name(kind, file), kind.noun, name);
}

}  // namespace shoal::cli::migrate
