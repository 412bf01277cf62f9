// The environment variables that `--link NAME:ALIAS` gives a container on the default bridge. They
// are Docker's. For the alias "db" and the exposed port 5432/tcp:
//
//     DB_NAME=/web/db
//     DB_PORT=tcp://172.17.0.2:5432                   the lowest port, preferring TCP
//     DB_PORT_5432_TCP=tcp://172.17.0.2:5432          also with _ADDR, _PORT and _PROTO
//     DB_ENV_PGDATA=/data                             every variable except HOME and PATH
//
// A run of consecutive ports also gets _START, _END, _PORT_START and _PORT_END. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/types/result.h"

namespace shoal::worker {

struct LinkedContainer {
  std::string alias;
  std::string address;
  std::vector<std::string> ports;  // exposed or published, in any form of `-p`
  std::vector<std::string> env;    // KEY=VALUE
};

// `parent` is the name of the container that has the link. Fails when the linked container has so
// many ports that no program could be started with their variables.
Result<std::vector<std::string>> link_variables(const std::string& parent,
                                                const LinkedContainer& linked);

}  // namespace shoal::worker
