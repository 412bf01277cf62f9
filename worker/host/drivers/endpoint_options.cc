#include "worker/host/drivers/endpoint_options.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/codec/nearest.h"

namespace shoal::worker {
namespace {

constexpr std::string_view kIfname = "com.docker.network.endpoint.ifname";
constexpr std::string_view kSysctls = "com.docker.network.endpoint.sysctls";
constexpr std::array<std::string_view, 2> kKnown = {kIfname, kSysctls};
// What Docker's users write where the interface's name belongs: they do not know it yet.
constexpr std::string_view kPlaceholder = "IFNAME";
constexpr size_t kMaxSysctls = 64;  // an interface has some ninety in all
constexpr size_t kLongestWord = 64;
constexpr size_t kToldText = 64;  // of what came from outside, in a message

std::string told(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, kToldText)) out += c >= ' ' && c != '"' && c < 0x7f ? c : '?';
  return "\"" + out + "\"";
}

// Up to `end`, which is taken off too.
std::string_view cut(std::string_view& text, char end) {
  const std::string_view part = text.substr(0, text.find(end));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

// Each becomes part of a path below /proc/sys, or what is written there.
bool is_word(std::string_view text, std::string_view others) {
  return !text.empty() && text.size() <= kLongestWord &&
         std::all_of(text.begin(), text.end(), [&](char c) {
           return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
                  others.find(c) != std::string_view::npos;
         });
}

Result<vxlan::LinkSysctl> parse_sysctl(std::string_view text) {
  std::string_view rest = text;
  std::string_view key = cut(rest, '=');
  const bool net = cut(key, '.') == "net";
  const std::string_view family = cut(key, '.');
  const std::string_view table = cut(key, '.');
  const std::string_view link = cut(key, '.');
  const bool known = net && (family == "ipv4" || family == "ipv6" || family == "mpls") &&
                     (table == "conf" || table == "neigh") && link == kPlaceholder;
  if (!known || !is_word(key, "_")) {
    return invalid_argument(
        "sysctl " + told(text) +
        " is not one of the endpoint's interface: net.ipv4.conf.IFNAME.NAME=VALUE is expected, or "
        "ipv6, mpls and neigh in their places, several with commas between");
  }
  // "stable_secret" is an address.
  if (!is_word(rest, ":-")) {
    return invalid_argument("sysctl " + told(text) + " has a value that none can have");
  }
  return vxlan::LinkSysctl{std::string(family), std::string(table), std::string(key),
                           std::string(rest)};
}

}  // namespace

Result<EndpointOptions> parse_endpoint_options(const std::map<std::string, std::string>& options,
                                               Others others) {
  EndpointOptions out;
  for (const auto& [key, value] : options) {
    if (key == kIfname) {
      if (value.empty()) return invalid_argument("option " + key + " has no name in it");
      out.ifname = value;  // what an interface can be called is checked with its namespace
    } else if (key == kSysctls) {
      for (std::string_view rest = value; !rest.empty();) {
        if (out.sysctls.size() == kMaxSysctls) {
          return invalid_argument("an endpoint can have " + std::to_string(kMaxSysctls) +
                                  " sysctls at most");
        }
        out.sysctls.push_back(SHOAL_TRY(parse_sysctl(cut(rest, ','))));
      }
    } else if (others == Others::kRefused) {
      return invalid_argument("unknown endpoint option " + told(key) + ": did you mean " +
                              std::string(nearest(key, kKnown)) + "?");
    }
  }
  return out;
}

Status take_ifname(const std::map<std::string, std::string>& options, std::string& ifname,
                   Others others) {
  const EndpointOptions parsed = SHOAL_TRY(parse_endpoint_options(options, others));
  if (parsed.ifname.empty() || parsed.ifname == ifname) return ok_status();
  if (!ifname.empty()) {
    return invalid_argument("the interface is to be called " + told(ifname) + ", and by option " +
                            std::string(kIfname) + " " + told(parsed.ifname) + ": say it once");
  }
  ifname = parsed.ifname;
  return ok_status();
}

Status check_link_local(const std::vector<Ip>& addresses) {
  if (addresses.size() > kMostLinkLocal) {
    return invalid_argument(std::to_string(addresses.size()) +
                            " link-local addresses are too many: at most " +
                            std::to_string(kMostLinkLocal) + " are possible");
  }
  for (const Ip& ip : addresses) {
    if (ip.is_link_local()) continue;
    return invalid_argument(ip.str() +
                            " is no link-local address: one of 169.254.0.0/16 or fe80::/10 is "
                            "expected; --ip and --ip6 ask for one of the network");
  }
  return ok_status();
}

std::vector<Prefix> link_local_of(const manager::EndpointSpec& spec) {
  std::vector<Prefix> out;
  for (const Ip& ip : spec.link_local) {
    const Prefix address{ip, static_cast<uint8_t>(ip.is_v4() ? 16 : 64)};
    const bool twice = std::find(out.begin(), out.end(), address) != out.end();
    if (ip.is_link_local() && !twice && out.size() < kMostLinkLocal) out.push_back(address);
  }
  return out;
}

}  // namespace shoal::worker
