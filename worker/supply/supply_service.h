// The gRPC service with which a manager supplies images (proto/image_supply.proto).
//
// gRPC's threads only queue a call. A few threads of the service answer the calls in order, and
// each waits until its answer has been sent. At most 8 MiB of layers are therefore in flight,
// however many nodes ask and however slowly they read.
//
// Thread rule: destroy the service after its gRPC server has shut down, and not on the strand.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "model/security/policy.h"
#include "worker/supply/image_supply.h"

namespace grpc {
class Service;
}

namespace shoal::worker {

// Fails unless the caller is a node of this cluster that may have all these images. It may block.
using AdmitToImages =
    std::function<Status(const manager::Caller& caller, const std::vector<std::string>& keys)>;

std::shared_ptr<grpc::Service> make_supply_service(ImageSupply& supply, AdmitToImages admit);

}  // namespace shoal::worker
