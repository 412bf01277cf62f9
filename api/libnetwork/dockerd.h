// Finds a Docker daemon's API socket, and reads from that API.
//
// The socket is taken from the daemon's own descriptors, because /var/run/docker.sock may be
// Shoal's Docker API or another daemon's. Nothing here connects to find out whether dockerd runs:
// with socket activation, that would start a daemon that the operator has stopped.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "api/docker/json_input.h"
#include "base/http/client.h"
#include "base/runtime/unique_fd.h"
#include "base/types/time.h"

namespace shoal::api::libnetwork {

struct Dockerd {
  int pid = 0;
  std::string instance;  // differs for every run of the daemon
  std::string socket;    // the API socket's path, as the daemon or the configuration gives it
  std::string address;   // the same socket as this process reaches it
};

// Returns an empty string if the process has exited.
std::string instance_of(int pid);
// `configured` is the value of dockerd-socket, or empty.
Result<Dockerd> locate_dockerd(int pid, const std::string& configured);
// Returns the processes named dockerd in this process's network namespace.
std::vector<int> running_dockerds();
// Returns whether a namespace is mounted at `path`, as the daemon sees the file system.
bool has_namespace(const Dockerd& dockerd, const std::string& path);

// Picks the API socket from the text of /proc/PID/net/unix. `inodes` are the process's sockets.
std::optional<std::string> choose_api_socket(const std::string& table,
                                             const std::set<std::string>& inodes);

// One GET request, whose response is read without blocking.
class DockerRequest {
 public:
  static Result<DockerRequest> send(const Dockerd& dockerd, const std::string& target);

  int socket() const { return socket_.get(); }
  // Reads what has arrived, and returns true at the end of the response.
  Result<bool> receive();
  // Returns the status once the headers have arrived, and 0 before.
  int status() const { return response_.status(); }
  // Removes the next complete line from the body of a stream.
  std::optional<std::string> take_line();
  // Parses the complete body. The status 404 gives kNotFound.
  Result<docker::JsonInput> json() const;
  // Waits for the whole response. It ends early when the descriptor `stop` becomes readable.
  Result<docker::JsonInput> wait(Duration timeout, int stop);

 private:
  explicit DockerRequest(UniqueFd socket);

  UniqueFd socket_;
  HttpResponse response_;
};

// Returns the timeout argument of poll().
int milliseconds_until(Instant deadline);

}  // namespace shoal::api::libnetwork
