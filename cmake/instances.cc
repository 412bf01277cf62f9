#define SHOAL_INSTANCE template
#include "cmake/instances.h"
