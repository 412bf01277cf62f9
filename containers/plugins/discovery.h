// Where a plugin takes calls, as Docker finds its plugins:
//
//     /run/docker/plugins/NAME.sock (or NAME/NAME.sock)        its socket
//     /etc/docker/plugins, /usr/lib/docker/plugins:
//         NAME.spec (or NAME/NAME.spec)                         "unix:///path" or "tcp://host:port"
//         NAME.json (or NAME/NAME.json)                         {"Addr": such an address}
//
// Reads files: not on the strand.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"

namespace shoal::worker::plugin {

struct Address {
  std::string path;  // of a unix socket; empty: TCP
  HostPort tcp;      // "localhost" is 127.0.0.1; other names are not looked up

  friend bool operator==(const Address&, const Address&) = default;
};

struct Places {
  std::string sockets = "/run/docker/plugins";
  std::vector<std::string> specs = {"/etc/docker/plugins", "/usr/lib/docker/plugins"};
};

// kNotFound, saying where it was looked for; kInvalidArgument for a file that names no address;
// kUnimplemented for TLS.
Result<Address> find_plugin(const Places& places, const std::string& name);

// Returns the names of the plugins of every kind that find_plugin() finds.
std::set<std::string> list_plugins(const Places& places);

}  // namespace shoal::worker::plugin
