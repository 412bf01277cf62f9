// Identity is what makes a host a node of a cluster. node/identity/identity.h stores it.
#pragma once

#include <string>
#include <vector>

#include "model/objects.h"
#include "node/address/addressing.h"

namespace shoal::node {

struct Identity : Addressing {
  NodeId node;
  ClusterId cluster;
  manager::Role role = manager::Role::kWorker;  // The role in the certificate.
  uint16_t data_path_port = 4789;
  uint16_t gossip_port = 7946;
  std::string certificate;       // PEM
  std::string private_key;       // PEM
  std::string root_certificate;  // PEM
  std::vector<HostPort> managers;
  std::vector<std::string> manager_names{};  // "NAME:PORT", as they were given to join

  bool is_manager() const { return role == manager::Role::kManager; }
  friend bool operator==(const Identity&, const Identity&) = default;
};

// A verified certificate that is not installed yet.
struct Renewed {
  std::string certificate;
  std::string private_key;
  std::string root_certificate;
  manager::Role role = manager::Role::kWorker;
};

}  // namespace shoal::node
