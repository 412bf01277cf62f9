#include "worker/kernel/docker_forward.h"

#include <algorithm>
#include <filesystem>
#include <ranges>
#include <set>

#include "base/runtime/files.h"
#include "base/runtime/log.h"
#include "base/runtime/program.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr std::chrono::seconds kIptablesTimeout{10};

// iptables would read other characters as quotes or as a wildcard.
bool is_plain_link_name(const std::string& name) {
  return name.find_first_not_of(
             "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.") == name.npos;
}

// Docker has the rule "-A CHAIN -o BRIDGE -j DOCKER" for each bridge that is not internal.
std::set<std::string> docker_bridges(const std::vector<std::string>& rules) {
  std::set<std::string> bridges;
  for (const std::string& rule : rules) {
    if (!rule.ends_with(" -j DOCKER")) continue;
    const std::vector<std::string_view> words = split_words(rule);
    if (words.size() > 3 && words[2] == "-o") bridges.emplace(words[3]);
  }
  return bridges;
}

Status apply_with_iptables(const std::string& program, const std::vector<std::string>& links) {
  const Result<std::string> listing = run_program({program, "-w", "-S"}, kIptablesTimeout, {});
  // Docker needs this program for its own rules.
  if (!listing && listing.error().code == ErrorClass::kNotFound) return ok_status();
  if (!listing) return listing.error();
  std::string script = plan_docker_forward(*listing, links);
  if (script.empty()) return ok_status();
  ProgramOptions options;
  const std::string input = options.add_input(std::move(script));
  SHOAL_TRY(
      run_program({program + "-restore", "-w", "--noflush", input}, kIptablesTimeout, {}, options));
  log::info("firewall", "updated the exemptions from Docker's FORWARD policy program={} links={}",
            program, links.size());
  return ok_status();
}

}  // namespace

std::string plan_docker_forward(const std::string& listing, const std::vector<std::string>& links) {
  const std::string jump = "FORWARD -j SHOAL-FORWARD";
  const auto lines = std::ranges::to<std::vector<std::string>>(split(listing, '\n'));
  std::vector<std::string> present;
  std::string last_in_forward;
  bool has_ufw = false;
  for (const std::string& line : lines) {
    if (line.starts_with("-A SHOAL-FORWARD ")) present.push_back(line);
    if (line.starts_with("-A FORWARD ")) last_in_forward = line;
    has_ufw = has_ufw || line.starts_with("-A FORWARD -j ufw");
  }
  const auto count = [&lines](const std::string& line) { return std::ranges::count(lines, line); };
  const auto jumps = count("-A " + jump);
  std::string script = "*filter\n:SHOAL-FORWARD - [0:0]\n";  // This creates or empties the chain.
  for (auto i = jumps; i > 0; --i) script += "-D " + jump + "\n";

  if (links.empty() || has_ufw || count("-P FORWARD DROP") == 0 || count("-N DOCKER-USER") == 0) {
    return count("-N SHOAL-FORWARD") == 0 ? "" : script + "-X SHOAL-FORWARD\nCOMMIT\n";
  }
  std::vector<std::string> wanted;
  for (const std::string& bridge : docker_bridges(lines)) {
    wanted.push_back("-A SHOAL-FORWARD -o " + bridge + " -j RETURN");
  }
  for (const std::string& link : links) {
    if (!is_plain_link_name(link)) continue;
    wanted.push_back("-A SHOAL-FORWARD -i " + link + " -j ACCEPT");
    wanted.push_back("-A SHOAL-FORWARD -o " + link + " -j ACCEPT");
  }
  if (wanted == present && jumps == 1 && last_in_forward == "-A " + jump) return {};
  for (const std::string& rule : wanted) script += rule + "\n";
  return script + "-A " + jump + "\nCOMMIT\n";
}

Status apply_docker_forward(const std::string& run_dir, const std::vector<std::string>& links) {
  const std::string marker = run_dir + "/docker-forward";
  std::error_code error;
  if (!std::filesystem::exists(marker, error)) {
    if (links.empty()) return ok_status();
    SHOAL_TRY(write_file_atomic(marker, "", 0600, Outlives::kProcess));
  }
  SHOAL_TRY(apply_with_iptables("iptables", links));
  if (std::filesystem::exists("/proc/sys/net/ipv6", error)) {
    SHOAL_TRY(apply_with_iptables("ip6tables", links));
  }
  return links.empty() ? remove_file(marker) : ok_status();
}

}  // namespace shoal::worker
