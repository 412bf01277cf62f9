// Archives and a container's standard streams bypass the daemon's socket: they use files on the
// daemon's host. With -H, `shoal ssh-relay` runs on that host and connects those files to ssh.
//
//     shoal ssh-relay                     offers its standard input to the daemon
//     shoal ssh-relay IN OUT ERR          copies its streams to and from these named pipes
//
// The relay first prints the path of its standard input. It ends when its output has no reader.
#pragma once

#include <string>
#include <vector>

#include "base/runtime/unique_fd.h"
#include "base/types/result.h"

namespace shoal::cli {

inline constexpr char kSshRelayCommand[] = "ssh-relay";

struct SshRelay {
  std::string input_path;  // on the daemon's host
  UniqueFd output;
  UniqueFd errors;
};

// Returns when the relay has opened `pipes`. The descriptor `input` becomes its standard input.
Result<SshRelay> start_ssh_relay(int input, const std::vector<std::string>& pipes);
// This is the relay's main function.
int serve_ssh_relay(const std::vector<std::string>& pipes);

// Lets the daemon read a descriptor of this process by a path, on whichever host it runs.
class OfferedFile {
 public:
  Result<std::string> open(UniqueFd file);

 private:
  UniqueFd file_;
  SshRelay relay_;
};

}  // namespace shoal::cli
