#include "api/backend/audit_names.h"

#include <mutex>

#include "api/backend/audit_rules.h"
#include "api/backend/parts.h"
#include "base/runtime/strand.h"
#include "containers/engine/containers.h"
#include "containers/table/container.h"
#include "manager/store/store.h"
#include "proto/agent_exec.pb.h"
#include "worker/host/local/local_networks.h"

namespace shoal::api {
namespace {

class FoundNames {
 public:
  void add(const AuditedReference& reference, const std::string& name) {
    if (name.empty() || name == reference.text) return;
    const std::lock_guard lock(mutex_);
    text_.append(text_.empty() ? "" : ",").append(audit_word(name));
  }
  std::string text() {
    const std::lock_guard lock(mutex_);
    return text_;
  }

 private:
  std::mutex mutex_;  // guards text_
  std::string text_;
};

// ContainerTable::find() may wait for containerd.
std::string audited_container_name(const worker::ContainerTable& table, const std::string& text) {
  const std::lock_guard lock(table.mutex());
  const auto& all = table.all();
  const auto matches = [&](auto each) {
    return each != all.end() && each->first.starts_with(text);
  };
  const auto name_of = [](const auto& each) { return each.second->spec().name(); };
  const auto found = all.lower_bound(text);
  if (!matches(found) || matches(std::next(found))) return "";
  return found->first != text && std::ranges::count(all, text, name_of) != 0 ? "" : name_of(*found);
}

std::string audited_stored_name(const Parts& parts, const AuditedReference& reference) {
  const auto& [field, text] = reference;
  if (field == "network" && parts.local != nullptr && parts.local->is_local_network(text)) {
    if (const auto found = parts.local->book().find_network(text)) return (*found)->spec.name;
  }
  if (parts.manager == nullptr || !parts.store) return "";
  const manager::Store& store = parts.store();
  if (field == "network") {
    if (const auto found = store.find_network(text)) return (*found)->spec.name;
  } else if (field == "service" || field == "target") {
    if (const auto found = store.find_service(text)) return (*found)->spec.name;
    const auto task = store.find_task(text);
    const manager::Service* const owner = task ? store.service((*task)->service_id) : nullptr;
    if (field == "target" && owner != nullptr) return owner->spec.name;
  } else if (field == "node" || field == "node_id") {
    if (const auto found = store.find_node(text)) return (*found)->description.hostname;
  } else if (field == "file") {
    const auto secret = store.find_file(manager::FileKind::kSecret, text);
    const auto config = store.find_file(manager::FileKind::kConfig, text);
    if (secret.ok() != config.ok()) return (secret ? *secret : *config)->name;
  }
  return "";
}

}  // namespace

std::function<std::string()> AuditNames::look_up(const google::protobuf::Message& request) const {
  const auto found = std::make_shared<FoundNames>();
  for (const AuditedReference& reference : audited_references(request)) {
    if (reference.field == "container" || reference.field == "endpoint") {
      // The container is on another node, so one of this host must not lend it its name.
      if (dynamic_cast<const agent::TaskExecRequest*>(&request) != nullptr) continue;
      found->add(reference, audited_container_name(runtime_.table(), reference.text));
    } else if (!reference.field.empty() && reference.field != "name") {
      // The request reaches the strand after this lookup.
      strand_.post([found, reference, &parts = parts_] {
        found->add(reference, audited_stored_name(parts, reference));
      });
    }
  }
  return [found] { return found->text(); };
}

}  // namespace shoal::api
