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
  manager::Role role = manager::Role::kWorker;
  uint16_t data_path_port = 4789;
  uint16_t gossip_port = 7946;
  std::string certificate;       // PEM
  std::string private_key;       // PEM
  std::string root_certificate;  // PEM
  std::vector<HostPort> managers;
  std::vector<std::string> manager_names{};  // "NAME:PORT", as they were given to join
  // With autolock, the disk gets these three instead of a manager's certificate and key.
  std::string worker_certificate{};  // PEM
  std::string worker_key{};          // PEM
  std::string sealed_key{};  // the manager's certificate and key, under the manager's data key

  bool is_manager() const { return role == manager::Role::kManager; }
  bool is_protected() const { return !worker_certificate.empty(); }
  // A locked manager uses its worker's certificate.
  bool has_manager_certificate() const {
    return is_manager() && (!is_protected() || certificate != worker_certificate);
  }
  // Returns the identity that a restart finds.
  Identity as_stored() const {
    Identity out = *this;
    if (!is_protected()) return out;
    out.certificate = worker_certificate;
    out.private_key = worker_key;
    return out;
  }
  friend bool operator==(const Identity&, const Identity&) = default;
};

// A verified certificate that is not installed yet.
struct Renewed {
  std::string certificate;
  std::string private_key;
  std::string root_certificate;
  manager::Role role = manager::Role::kWorker;  // of the node
  // As in Identity. For a locked manager, they equal the two above.
  std::string worker_certificate{};
  std::string worker_key{};

  bool has_manager_certificate() const {
    return role == manager::Role::kManager &&
           (worker_certificate.empty() || certificate != worker_certificate);
  }
};

}  // namespace shoal::node
