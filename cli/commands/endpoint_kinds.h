// What is said of an endpoint and its names, by every command that makes one.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace shoal::cli {

struct EndpointFlags {
  std::vector<std::string> aliases;
  std::vector<std::string> links;
  std::string ip;
  std::string ip6;
  std::string mac;
  std::vector<std::string> link_local;
  std::string ifname;
  int32_t gateway_priority = 0;
  std::map<std::string, std::string> driver_options;
};
struct NameFlags {
  std::string hostname;
  std::vector<std::string> servers;
  std::vector<std::string> search;
  std::vector<std::string> options;
  std::vector<std::string> hosts;
};
}  // namespace shoal::cli
