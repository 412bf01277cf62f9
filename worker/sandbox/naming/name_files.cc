#include "worker/sandbox/naming/name_files.h"

#include <algorithm>

namespace shoal::worker {
namespace {

constexpr std::string_view kBlank = " \t\r";
constexpr std::string_view kNdots = "ndots:";

// As every hosts file that Docker makes.
constexpr std::string_view kLoopback =
    "127.0.0.1\tlocalhost\n"
    "::1\tlocalhost ip6-localhost ip6-loopback\n"
    "fe00::\tip6-localnet\n"
    "ff00::\tip6-mcastprefix\n"
    "ff02::1\tip6-allnodes\n"
    "ff02::2\tip6-allrouters\n";

std::vector<std::string> words(std::string_view line) {
  std::vector<std::string> out;
  while (true) {
    line.remove_prefix(std::min(line.find_first_not_of(kBlank), line.size()));
    if (line.empty() || line.front() == '#' || line.front() == ';') return out;
    const size_t end = std::min(line.find_first_of(kBlank), line.size());
    out.emplace_back(line.substr(0, end));
    line.remove_prefix(end);
  }
}

// The first, without its end; `text` is the rest afterwards.
std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

void add_line(std::string& to, std::string_view keyword, const std::vector<std::string>& words) {
  if (words.empty()) return;
  to += keyword;
  for (const std::string& word : words) to += " " + word;
  to += "\n";
}

bool is_ndots(const std::string& option) { return option.starts_with(kNdots); }

}  // namespace

// resolv.conf(5): the last of `search` and `domain` counts, `options` add up.
ResolvConf parse_resolv_conf(std::string_view text) {
  ResolvConf out;
  while (!text.empty()) {
    std::vector<std::string> line = words(take_line(text));
    if (line.empty()) continue;
    const std::string keyword = line.front();
    line.erase(line.begin());
    if (keyword == "nameserver" && !line.empty()) out.servers.push_back(line.front());
    if (keyword == "search" || keyword == "domain") out.search = line;
    if (keyword == "options") out.options.insert(out.options.end(), line.begin(), line.end());
  }
  return out;
}

std::string render_resolv_conf(const SpaceNames& names, std::string_view host) {
  ResolvConf lists = parse_resolv_conf(host);
  std::erase_if(lists.options, is_ndots);
  if (!names.search.empty()) lists.search = names.search;
  if (!names.options.empty()) lists.options = names.options;
  if (std::find(lists.search.begin(), lists.search.end(), ".") != lists.search.end()) {
    lists.search.clear();
  }
  if (std::none_of(lists.options.begin(), lists.options.end(), is_ndots)) {
    lists.options.emplace_back("ndots:0");
  }
  std::string out =
      "# Written by shoald: names of this namespace's networks.\nnameserver 127.0.0.11\n";
  add_line(out, "search", lists.search);
  add_line(out, "options", lists.options);
  return out;
}

std::string render_direct_resolv_conf(const SpaceNames& names, std::string_view host) {
  std::string out;
  while (!host.empty()) {
    const std::string_view line = take_line(host);
    const std::vector<std::string> said = words(line);
    const std::string keyword = said.empty() ? "" : said.front();
    if (keyword == "nameserver" && !names.resolver.servers.empty()) continue;
    if ((keyword == "search" || keyword == "domain") && !names.search.empty()) continue;
    if (keyword == "options" && !names.options.empty()) continue;
    out.append(line).push_back('\n');
  }
  for (const ZonedIp& server : names.resolver.servers) add_line(out, "nameserver", {server.str()});
  if (std::count(names.search.begin(), names.search.end(), ".") == 0) {
    add_line(out, "search", names.search);
  }
  add_line(out, "options", names.options);
  return out;
}

std::string render_hosts(const SpaceNames& names) {
  std::string out(kLoopback);
  for (const HostsLine& line : names.hosts) out += line.ip.str() + "\t" + line.names + "\n";
  return out;
}

std::string render_host_network_hosts(std::string host, const std::string& hostname) {
  if (hostname.empty()) return host;
  if (!host.empty() && !host.ends_with('\n')) host += '\n';
  return host + "127.0.1.1\t" + hostname + "\n";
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
