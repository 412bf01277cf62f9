#include "containers/images/insecure_subnets.h"

#include <netdb.h>

#include <algorithm>
#include <array>
#include <map>

#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "containers/images/registry_errors.h"
#include "containers/images/registry_rules.h"

namespace shoal::worker {
namespace {

// A registry, its token service and its storage are three hosts.
constexpr int kMaxConfinedRuns = 4;
// No server can listen on port 0, so each request that goes to this proxy fails.
constexpr char kNoSuchProxy[] = "http://127.0.0.1:0";
// Makes the first argument the only source of names. /tmp is covered only for a moment.
constexpr char kReplaceHosts[] =
    R"(mount -n -t tmpfs hosts /tmp && printf %s "$1" >/tmp/hosts && echo hosts: files >/tmp/nss &&
       mount -n --bind /tmp/hosts /etc/hosts &&
       { test ! -e /etc/nsswitch.conf || mount -n --bind /tmp/nss /etc/nsswitch.conf; } &&
       umount -n /tmp && shift && exec "$@")";

// Returns false for a text, such as USER:PASSWORD@HOST, in which a client may find another host.
bool take_name_and_port(const std::string& host, SubnetCover& cover) {
  const size_t colon = host.ends_with(']') ? host.npos : host.rfind(':');
  cover.name = to_lowercase(host.substr(0, colon));
  if (colon != host.npos) cover.port = host.substr(colon + 1);
  if (colon != host.npos && !parse_number<uint16_t>(cover.port)) return false;
  if (cover.name.starts_with('[') && cover.name.ends_with(']')) {
    cover.name = cover.name.substr(1, cover.name.size() - 2);
    return Ip::parse(cover.name).ok();
  }
  return !cover.name.empty() &&
         cover.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") == host.npos;
}

// Go's errors quote the URL of the request that failed.
std::vector<std::string> hosts_in_complaint(std::string_view complaint) {
  std::vector<std::string> hosts;
  for (const std::string_view part : split(complaint, '"')) {
    if (!part.starts_with("http://") && !part.starts_with("https://")) continue;
    const std::string_view rest = part.substr(part.find("//") + 2);
    hosts.emplace_back(rest.substr(0, rest.find_first_of("/?#")));
  }
  return hosts;
}

bool shows_confinement(std::string_view complaint) {
  return complaint.contains("proxyconnect ") || complaint.contains("dial tcp: lookup ") ||
         complaint.contains("no suitable address found");
}

bool shows_no_verified_tls(std::string_view complaint) {
  return shows_confinement(complaint) || complaint.contains("pinging ") ||
         complaint.contains("x509: ") || complaint.contains("HTTP response to HTTPS client");
}

class SkopeoConfinement {
 public:
  SkopeoConfinement(const RegistrySettings& settings, const NameResolver& resolve)
      : settings_(settings), resolve_(resolve) {}

  // Returns whether the host is new, and has an address inside the subnets.
  bool admit(const std::string& host) {
    if (hosts_.contains(host)) return false;
    SubnetCover cover = subnet_cover(settings_, host, resolve_);
    return !cover.inside.empty() && hosts_.emplace(host, std::move(cover)).second;
  }

  // The other hosts that a registry uses become known only when skopeo fails to reach them.
  Result<std::string> run(const std::string& registry, const SkopeoRun& skopeo) {
    for (int runs = 1;; ++runs) {
      Result<std::string> output = skopeo(wrapper(), false);
      if (output || !shows_confinement(output.error().message)) return output;
      bool admitted = false;
      std::string other;
      for (const std::string& host : hosts_in_complaint(output.error().message)) {
        admitted = admit(host) || admitted;
        other = host;
      }
      if (!admitted || runs == kMaxConfinedRuns) return outside_subnets_error(registry, other);
    }
  }

 private:
  // The proxy stops every other name and address, except for subdomains, which do not resolve.
  std::vector<std::string> wrapper() const {
    std::string lines = "127.0.0.1 localhost\n";
    std::string direct = "NO_PROXY=localhost";
    for (const auto& [host, cover] : hosts_) {
      direct.append(",").append(cover.port.empty() ? cover.name : host);
      for (const Ip& address : cover.inside) lines += format("{} {}\n", address.str(), cover.name);
    }
    std::vector<std::string> words = {"env", "GODEBUG=netdns=go", direct,
                                      format("HTTP_PROXY={}", kNoSuchProxy),
                                      format("HTTPS_PROXY={}", kNoSuchProxy)};
    words.insert(words.end(), {"unshare", "--mount", "--propagation=slave", "sh", "-c",
                               kReplaceHosts, "sh", lines});
    return words;
  }

  const RegistrySettings& settings_;
  const NameResolver& resolve_;
  std::map<std::string, SubnetCover> hosts_;  // by HOST[:PORT]
};

}  // namespace

std::vector<Ip> resolve_registry_name(const std::string& name) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(name.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<Ip> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    getnameinfo(each->ai_addr, each->ai_addrlen, text.data(), text.size(), nullptr, 0,
                NI_NUMERICHOST);
    if (const auto address = Ip::parse(text.data())) addresses.push_back(*address);
  }
  freeaddrinfo(found);
  return addresses;
}

std::string SubnetCover::curl_entry(bool https) const {
  if (Ip::parse(name)) return "";
  const std::string addresses = join(
      inside, ",", [](const Ip& ip) { return ip.is_v4() ? ip.str() : format("[{}]", ip.str()); });
  return format("{}:{}:{}", name, !port.empty() ? port : https ? "443" : "80", addresses);
}

SubnetCover subnet_cover(const RegistrySettings& settings, const std::string& host,
                         const NameResolver& resolve) {
  std::vector<Prefix> subnets;
  for (const std::string& entry : settings.insecure_registries) {
    if (const auto subnet = Prefix::parse(entry)) subnets.push_back(*subnet);
  }
  SubnetCover cover;
  if (subnets.empty() || !take_name_and_port(host, cover)) return cover;
  if (!host_proxy(host, true).empty() && !host_proxy(host, false).empty()) return cover;
  const bool is_listed = is_insecure_registry(settings, host);
  for (const Ip& address : resolve(cover.name)) {
    const auto has_address = [&](const Prefix& subnet) { return subnet.contains(address); };
    if (is_listed || std::ranges::any_of(subnets, has_address)) {
      cover.inside.push_back(address);
    } else {
      cover.has_outside = true;
    }
  }
  return cover;
}

Result<std::string> run_within_subnets(const RegistrySettings& settings, const std::string& host,
                                       const SkopeoRun& run, const NameResolver& resolve) {
  SkopeoConfinement confinement(settings, resolve);
  if (host == kDockerHub) {
    bool has_mirror_inside = false;
    for (const std::string& url : settings.registry_mirrors) {
      const std::string mirror = registry_host(url);
      if (!confinement.admit(mirror) || url.starts_with("http://")) continue;
      has_mirror_inside = has_mirror_inside || !is_insecure_registry(settings, mirror);
    }
    if (!has_mirror_inside) return run({}, true);
    Result<std::string> output = confinement.run(host, run);
    return output ? output : run({}, true);
  }
  if (!confinement.admit(host) || host_declares_insecure(host)) return run({}, true);
  // A registry with a trusted certificate may use any host that has one too. skopeo would follow
  // it to plain HTTP as well.
  Result<std::string> output = run({"env", format("HTTP_PROXY={}", kNoSuchProxy)}, true);
  if (output || !shows_no_verified_tls(output.error().message)) return output;
  return confinement.run(host, run);
}

}  // namespace shoal::worker
