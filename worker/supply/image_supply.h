// ImageSupply is this node's side of the image supply (docs/protocol/images.md). It finds images on
// the managers, receives them, and learns which images services still need.
//
// It lives as long as the daemon, and reads the node's role and managers again for each operation.
//
// Thread rule: any thread that may block, except the strand.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/needed_images.h"
#include "worker/supply/image_transfer.h"

namespace shoal::worker {

// Each function may block for a few seconds.
struct SupplyPorts {
  struct Role {
    bool in_cluster = false;
    bool is_manager = false;
    std::string raft_dir;      // empty on a worker
    bool may_pin_ids = false;  // This is a manager, and all nodes know TaskSpec::image_id.
  };
  using Needed = Result<std::shared_ptr<const manager::NeededImages>>;

  std::function<Role()> role;
  // Returns the managers other than this node. None is contacted before its first call.
  std::function<ImageSources()> managers;
  // Reads this manager's replica. With `confirmed`, it first has a quorum confirm that the replica
  // is current. Fails while the manager is locked or has no state.
  std::function<Needed(bool confirmed)> needed;
};

struct ImageLookup {
  std::map<std::string, OfferedImage> offers;  // by key
  std::string failures;                        // names the managers that did not answer, and why
};

// Asks all `managers` at once. For a tag, the result has the image that got the tag last. `held`
// has this node's received records, and a key whose record is current is left out.
ImageLookup look_up_images(const ImageSources& managers, const std::vector<std::string>& keys,
                           const ImageRecords& held, const std::stop_token& stop);

class ImageSupply {
 public:
  using ServicesById = std::map<std::string, std::string>;

  ImageSupply(Images& images, SupplyPorts ports) : images_(images), ports_(std::move(ports)) {}

  Images& images() { return images_; }
  const SupplyPorts& ports() const { return ports_; }

  Result<ImageLookup> look_up(const std::vector<std::string>& keys);
  // Returns the image that the tag `image` names on this manager, or else on another one. Returns
  // nothing if no reachable manager has the tag, or if services cannot be pinned to IDs here.
  std::optional<supply::Offer> find_tag_to_pin(const std::string& image);
  // Never moves a name that a user gave on this node.
  Status receive(const OfferedImage& image);
  // It grows with each image that was received.
  uint64_t received_count() const { return received_count_; }

  // Returns those images of `records` that services need, with one service's name for each. It
  // fails unless a quorum of the managers has confirmed the answer.
  Result<ServicesById> needed_by_cluster(const ImageRecords& records) const;
  // The same by this node's replica, without a quorum. On a worker, the result is empty.
  Result<ServicesById> needed_by_replica(const ImageRecords& records) const;

  // Keeps remove_unneeded() from taking an image that a new task is about to use.
  void note_use(const std::string& key);
  // Removes those of the received `records` that no service needs.
  Status remove_unneeded(const ImageRecords& records);

  // Remembers, until the daemon stops, whether a registry's last answer to a pull was a refusal.
  // `pull` identifies the image and the logins.
  void set_refused(const std::string& pull, bool refused);
  bool was_refused(const std::string& pull);

 private:
  Images& images_;
  const SupplyPorts ports_;
  ImageTransfers transfers_{images_};
  std::atomic<uint64_t> received_count_{0};
  std::mutex use_mutex_;                       // guards used_, and is held during a removal
  std::optional<std::set<std::string>> used_;  // since remove_unneeded() began to ask
  std::mutex refused_mutex_;                   // guards refused_
  std::vector<std::string> refused_;           // the newest last
};

}  // namespace shoal::worker
