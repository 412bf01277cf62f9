// ImageSource is a manager from which this node can get images (proto/image_supply.proto).
//
// Thread rule: any thread that may block.
#pragma once

#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/types/ip.h"
#include "base/types/result.h"
#include "base/types/time.h"
#include "proto/image_supply.pb.h"

namespace shoal::manager {
struct IdentityFiles;
}

namespace shoal::worker {

class ImageSource {
 public:
  ImageSource(std::string id, std::string name) : id_(std::move(id)), name_(std::move(name)) {}
  virtual ~ImageSource() = default;

  const std::string& id() const { return id_; }
  const std::string& name() const { return name_; }  // for messages

  virtual Result<supply::FindImagesResponse> find(const supply::FindImagesRequest& request,
                                                  Duration timeout) = 0;
  virtual Result<supply::ReadLayerResponse> read(const supply::ReadLayerRequest& request,
                                                 Duration timeout) = 0;
  virtual Result<supply::FilterNeededResponse> filter_needed(
      const supply::FilterNeededRequest& request, Duration timeout) = 0;

 private:
  const std::string id_;
  const std::string name_;
};

using ImageSources = std::vector<std::shared_ptr<ImageSource>>;

struct ManagerAddress {
  std::string id;
  std::string name;
  HostPort address;
};

// The result has a connection of its own, so a transfer never delays the node's session. `stop`
// cancels its calls.
std::shared_ptr<ImageSource> connect_image_source(const ManagerAddress& manager,
                                                  const manager::IdentityFiles& identity,
                                                  std::stop_token stop);

// Returns false, and possibly early, if `stop` was requested.
bool sleep_unless_stopped(Duration duration, const std::stop_token& stop);

}  // namespace shoal::worker
