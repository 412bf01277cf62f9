// Names for containers that were given none. Pure.
#pragma once

#include <cstdint>
#include <string>

namespace shoal::worker {

// "swift_herring42". Neighbouring numbers give different ones.
std::string made_up_name(uint64_t number);

}  // namespace shoal::worker
