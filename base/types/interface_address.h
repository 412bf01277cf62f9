// An address of a network interface.
#pragma once

#include <string>

#include "base/types/ip.h"

namespace shoal {

struct InterfaceAddress {
  std::string interface;
  Ip address;
};

}  // namespace shoal
