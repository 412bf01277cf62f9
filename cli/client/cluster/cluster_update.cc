#include "cli/client/cluster/cluster_update.h"

namespace shoal::cli {

Result<std::string> update_cluster(Client& client, const UpdateCommand& command) {
  if (command.encrypt_by_default) {
    control::UpdateClusterRequest encryption;
    encryption.add_fields("encrypt_by_default");
    encryption.set_encrypt_by_default(*command.encrypt_by_default);
    SHOAL_TRY(client.call(kUpdateCluster, encryption));
  }
  if (command.heartbeat_ms != 0) {
    control::UpdateClusterRequest heartbeat;
    heartbeat.add_fields("dispatcher_heartbeat");
    heartbeat.set_dispatcher_heartbeat_ms(command.heartbeat_ms);
    SHOAL_TRY(client.call(kUpdateCluster, heartbeat));
  }
  if (command.cert_grace_seconds) {
    control::UpdateClusterRequest grace;
    grace.add_fields("cert_grace");
    grace.set_cert_grace_seconds(*command.cert_grace_seconds);
    SHOAL_TRY(client.call(kUpdateCluster, grace));
  }
  if (command.eviction_hold_seconds) {
    control::UpdateClusterRequest hold;
    hold.add_fields("eviction_hold");
    hold.set_eviction_hold_seconds(*command.eviction_hold_seconds);
    SHOAL_TRY(client.call(kUpdateCluster, hold));
  }
  if (!command.autolock) return std::string();
  control::UpdateClusterRequest request;
  request.add_fields("autolock");
  request.set_autolock(*command.autolock);
  const auto response = SHOAL_TRY(client.call(kUpdateCluster, request));
  return response.unlock_key();
}

}  // namespace shoal::cli
