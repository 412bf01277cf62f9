#include "tests/sim/cluster/fakes/state_files.h"

#include <utility>

namespace shoal::cluster_sim {
namespace {

std::map<std::string, StateFiles*>& directories() {
  static std::map<std::string, StateFiles*> all;
  return all;
}

}  // namespace

StateFiles::StateFiles(std::string directory, Contents& contents, const Device& disk)
    : directory_(std::move(directory)), contents_(contents), disk_(disk) {
  directories()[directory_] = this;
}

StateFiles::~StateFiles() { directories().erase(directory_); }

StateFiles* StateFiles::holding(const std::string& path) {
  const auto found = directories().find(path.substr(0, path.rfind('/')));
  return found == directories().end() ? nullptr : found->second;
}

Result<std::string> StateFiles::read(const std::string& path) const {
  if (!contents_.contains(path)) return not_found("no such file: " + path);
  return contents_.at(path);
}

Status StateFiles::write(const std::string& path, std::string_view content) {
  SHOAL_TRY(disk_.check_room());
  contents_[path] = content;
  return ok_status();
}

Status StateFiles::remove(const std::string& path) {
  contents_.erase(path);
  return ok_status();
}

}  // namespace shoal::cluster_sim
