// Any text as what an endpoint says of names: one line each of hostname, link, DNS server, search
// domain, option and host.
#include <array>

#include "base/types/check.h"
#include "worker/sandbox/naming/name_files.h"

namespace shoal::worker {
namespace {

// A file of lines: nothing that came from outside may begin another.
size_t lines(const std::string& text) {
  return static_cast<size_t>(std::count(text.begin(), text.end(), '\n'));
}

void check(const std::array<std::string, 6>& part) {
  manager::Endpoint endpoint;
  endpoint.addresses = {{Ip::v4(0x0a000007), 24}};
  manager::NameSettings& names = endpoint.spec.names;
  names.hostname = part[0];
  names.links = {part[1]};
  if (const Result<Ip> server = Ip::parse(part[2])) names.servers = {*server};
  names.search = {part[3]};
  names.options = {part[4]};
  names.hosts = {part[5]};
  manager::Network network;
  network.spec.driver = "bridge";
  network.subnets = {{.prefix = {Ip::v4(0x0a000000), 24}, .gateway = Ip::v4(0x0a000001)}};

  SpaceNames joined;
  add_names(joined, endpoint, network);
  add_defaults(joined, {});
  if (check_names(names, true)) {
    SHOAL_CHECK(joined.resolver.links.size() >= 1 && joined.resolver.hosts.size() == 1 &&
                    joined.search.size() == 1 && joined.options.size() == 1 &&
                    joined.hostname == part[0],
                "what is accepted is done");
  }
  const size_t loopback = lines(render_hosts({}));
  SHOAL_CHECK(lines(render_hosts(joined)) == loopback + joined.hosts.size() + joined.own.size(),
              "a line for each host");
  SHOAL_CHECK(lines(render_resolv_conf(joined, "")) <= 4, "the lines of resolv.conf");
  SHOAL_CHECK(lines(render_resolv_conf({}, part[3] + "\n" + part[4])) <= 5, "as of the host's");
  SpaceNames twice = joined;
  merge_names(twice, joined);
  SHOAL_CHECK(twice == joined, "the same again adds nothing");
}

}  // namespace
}  // namespace shoal::worker

extern "C" int space_names_fuzz(const uint8_t* data, size_t size) {
  std::array<std::string, 6> part;
  size_t at = 0;
  for (size_t i = 0; i < size; ++i) {
    if (data[i] == '\n' && at + 1 < part.size()) {
      ++at;
    } else {
      part[at] += static_cast<char>(data[i]);
    }
  }
  shoal::worker::check(part);
  return 0;
}
