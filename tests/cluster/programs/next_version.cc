// Takes the place of model/version.cc in a shoald of the next version, which brought a new
// command: the rotation of a join token. That daemon also speaks one more version of the gossip
// protocol.
#include "gossip/wire/guard.h"
#include "model/command.h"
#include "model/forced_release.h"

namespace shoal::manager {

uint32_t version_of(const Operation& operation) {
  if (std::holds_alternative<RotateJoinToken>(operation)) return kForcedReleaseVersion + 1;
  if (operation.index() > Operation(SetCertificateGrace()).index()) return kDockerApiVersion;
  if (operation.index() >= Operation(StartCaRotation()).index()) return kCaRotationVersion;
  if (operation.index() >= Operation(CreateFile()).index()) return kFilesVersion;
  if (operation.index() >= Operation(CreateService()).index()) return 4;
  const auto* network = std::get_if<CreateNetwork>(&operation);
  if (network != nullptr && network->spec.ingress) return 4;
  if (network == nullptr || !is_encrypted(network->spec)) return 1;
  return is_by_esp(network->spec) ? 3 : 2;
}

uint32_t state_version() { return kForcedReleaseVersion + 1; }

}  // namespace shoal::manager

uint8_t shoal::gossip::newest_version() { return kBaseVersion + 1; }
