// Connects the image supply (worker/supply) to the parts of the daemon that currently run.
//
// Thread rule: the results may be called on any thread except the strand, while `context` lives.
#pragma once

#include "worker/supply/image_source.h"
#include "worker/supply/supply_service.h"

namespace shoal::node {

struct Context;

// Call this on the strand. The managers that are up come first, in random order to share the load.
std::vector<worker::ManagerAddress> other_managers(Context& context);
worker::SupplyPorts make_supply_ports(Context& context);
worker::AdmitToImages make_image_admission(Context& context);

}  // namespace shoal::node
