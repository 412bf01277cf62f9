#include "worker/sandbox/naming/name_files.h"

#include <algorithm>

#include "base/types/format.h"
#include "base/types/strings.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kBlank = " \t\r";
constexpr std::string_view kNdots = "ndots:";

// As every hosts file that Docker makes.
constexpr std::string_view kLoopbackV4 = "127.0.0.1\tlocalhost\n";
constexpr std::string_view kLoopbackV6 =
    "::1\tlocalhost ip6-localhost ip6-loopback\n"
    "fe00::\tip6-localnet\n"
    "ff00::\tip6-mcastprefix\n"
    "ff02::1\tip6-allnodes\n"
    "ff02::2\tip6-allrouters\n";

std::vector<std::string> words(std::string_view line) {
  std::vector<std::string> out;
  for (const std::string_view word : split_words(line, kBlank)) {
    if (word.front() == '#' || word.front() == ';') break;
    out.emplace_back(word);
  }
  return out;
}

// Removes the first line from `text`, and returns it without its newline. A container can fill its
// hosts file with newlines, so split() would need 16 times the file's size.
std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

void add_line(std::string& to, std::string_view keyword, const std::vector<std::string>& words) {
  if (!words.empty()) to += format("{} {}\n", keyword, shoal::join(words, " "));
}

bool is_ndots(const std::string& option) { return option.starts_with(kNdots); }

// Returns the host's file with the lists that the endpoints or the configuration replace.
ResolvConf with_overrides(const SpaceNames& names, std::string_view host) {
  ResolvConf out = parse_resolv_conf(host);
  const auto& own = names.resolver.servers;
  const std::vector<ZonedIp>& servers = own.empty() ? names.default_servers : own;
  if (!servers.empty()) out.servers.clear();
  for (const ZonedIp& server : servers) out.servers.push_back(server.str());
  if (own.empty() && names.servers != NameServers::kEmbedded) {
    std::erase_if(out.servers, [&](const std::string& server) {
      // This also fails for an address with a zone, which names an interface of the host.
      const Result<Ip> ip = Ip::parse(server);
      return !ip || ip->is_loopback() || ip->is_unspecified() ||
             (ip->is_v6() && names.servers == NameServers::kUpstreamsV4);
    });
  }
  if (!names.search.empty()) {
    out.search = names.search;
    std::erase(out.search, ".");
  }
  if (!names.options.empty()) out.options = names.options;
  return out;
}

std::string lines_of(const ResolvConf& file) {
  std::string out;
  for (const std::string& server : file.servers) add_line(out, "nameserver", {server});
  add_line(out, "search", file.search);
  add_line(out, "options", file.options);
  for (const std::string& line : file.others) out += line + "\n";
  return out;
}

// Returns the full name and, if it has several labels, the first of them.
std::string qualified(const std::string& hostname, const std::string& domainname) {
  const std::string full = domainname.empty() ? hostname : hostname + "." + domainname;
  const size_t dot = full.find('.');
  return dot == std::string::npos ? full : full + " " + full.substr(0, dot);
}

}  // namespace

// resolv.conf(5): the last of `search` and `domain` counts, `options` add up.
ResolvConf parse_resolv_conf(std::string_view text) {
  ResolvConf out;
  for (const std::string_view whole : split(text, '\n')) {
    std::vector<std::string> line = words(whole);
    if (line.empty()) continue;
    const std::string keyword = line.front();
    line.erase(line.begin());
    if (keyword == "nameserver") {
      if (!line.empty()) out.servers.push_back(line.front());
    } else if (keyword == "search" || keyword == "domain") {
      out.search = line;
    } else if (keyword == "options") {
      out.options.insert(out.options.end(), line.begin(), line.end());
    } else {
      out.others.emplace_back(whole);
    }
  }
  return out;
}

std::string render_resolv_conf(const SpaceNames& names, std::string_view host) {
  ResolvConf file = with_overrides(names, host);
  // Only the embedded resolver knows every link, and reaches upstreams on the host's loopback.
  if (names.servers == NameServers::kEmbedded || file.servers.empty() ||
      !names.resolver.links.empty()) {
    file.servers = {"127.0.0.11"};
    if (std::ranges::none_of(file.options, is_ndots)) file.options.emplace_back("ndots:0");
  }
  return "# Written by shoald: names of this namespace's networks.\n" + lines_of(file);
}

std::string render_direct_resolv_conf(const SpaceNames& names, std::string_view host) {
  return lines_of(with_overrides(names, host));
}

std::string render_hosts(const SpaceNames& names) {
  std::string out(kLoopbackV4);
  if (names.ipv6) out += kLoopbackV6;
  const auto add = [&](const Ip& ip, const std::string& text) {
    if (names.ipv6 || ip.is_v4()) out += ip.str() + "\t" + text + "\n";
  };
  for (const HostsLine& line : names.hosts) add(line.ip, line.names);
  for (const HostsLine& line : names.own) add(line.ip, qualified(line.names, names.domainname));
  return out;
}

std::string without_own_hosts(std::string_view hosts, const SpaceNames& names) {
  const std::string own = "\t" + qualified(names.hostname, names.domainname);
  std::string out;
  while (!hosts.empty()) {
    const std::string_view line = take_line(hosts);
    if (!line.ends_with(own)) out.append(line).push_back('\n');
  }
  return out;
}

std::string merge_resolv_conf(const std::string& before, const std::string& now,
                              const std::string& next) {
  return now == before || now.empty() ? next : now;
}

std::string merge_hosts(const std::string& before, const std::string& now,
                        const std::string& next) {
  const std::string ours = "\n" + before + next;
  std::string out = next;
  for (std::string_view rest = now; !rest.empty();) {
    const std::string line = std::string(take_line(rest)) + "\n";
    if (ours.find("\n" + line) == ours.npos) out += line;
  }
  return out;
}

}  // namespace shoal::worker
