#include "api/backend/audit_rules.h"

#include <algorithm>

#include "base/types/format.h"
#include "proto/agent_migration.pb.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"

namespace shoal::api {
namespace {

using google::protobuf::FieldDescriptor;

constexpr size_t kMaxAuditedNames = 6;
constexpr size_t kMaxAuditedWord = 256;
constexpr std::string_view kNamingFields[] = {"container", "endpoint", "file",    "image",   "key",
                                              "method",    "name",     "names",   "network", "node",
                                              "node_id",   "remotes",  "service", "target"};
constexpr std::string_view kEnclosingFields[] = {"create",   "exec", "file",  "owner", "process",
                                                 "settings", "spec", "start", "stop",  "wanted"};

// A mistyped command or image name can contain a password.
std::string program_of(const containers::ExecRequest& process) {
  const std::string first = process.command().empty() ? "" : process.command(0);
  return first.substr(0, first.find_first_of(" \t\n="));
}
std::string without_login(const std::string& name) {
  const std::string bare = name.substr(0, name.find("@sha256:"));
  return bare.substr(bare.rfind('@') + 1);
}

void collect_names(const google::protobuf::Message& message, std::vector<AuditedReference>& out) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  std::vector<const FieldDescriptor*> fields;
  reflection.ListFields(message, &fields);
  for (const FieldDescriptor* field : fields) {
    const std::string& name = field->name();
    if (field->type() == FieldDescriptor::TYPE_STRING &&
        std::ranges::count(kNamingFields, name) != 0) {
      out.push_back({name, without_login(field->is_repeated()
                                             ? reflection.GetRepeatedString(message, field, 0)
                                             : reflection.GetString(message, field))});
    } else if (field->is_repeated()) {
      continue;
    } else if (field->type() == FieldDescriptor::TYPE_MESSAGE &&
               std::ranges::count(kEnclosingFields, name) != 0) {
      collect_names(reflection.GetMessage(message, field), out);
    } else if (field->type() == FieldDescriptor::TYPE_ENUM && name == "role") {
      out.push_back({"", reflection.GetEnumValue(message, field) == common::ROLE_MANAGER
                             ? "manager"
                             : "worker"});
    } else if (field->type() == FieldDescriptor::TYPE_BOOL &&
               (name == "rotate" || name == "rollback")) {
      out.push_back({"", name});
    }
  }
  if (const auto* process = dynamic_cast<const containers::ExecRequest*>(&message)) {
    out.push_back({"", program_of(*process)});
  } else if (const auto* start = dynamic_cast<const agent::TaskExecRequest::Start*>(&message)) {
    containers::ExecRequest command;
    if (command.ParseFromString(start->process())) out.push_back({"", program_of(command)});
    if (start->port() != 0) out.push_back({"", std::to_string(start->port()) + "/tcp"});
    if (start->query() == agent::CONTAINER_QUERY_PS) out.push_back({"", "ps"});
    if (start->query() == agent::CONTAINER_QUERY_INSPECT) out.push_back({"", "inspect"});
    if (start->query() == agent::CONTAINER_QUERY_LOGS) out.push_back({"", "logs"});
    if (start->query() == agent::CONTAINER_QUERY_ATTACH) out.push_back({"", "attach"});
  }
}

bool is_audited_on_node(const control::CallNodeRequest& call) {
  for (const rpc::MethodInfo& method : rpc::kMethods) {
    if (call.method() != method.name || method.access != rpc::Access::kWrite) continue;
    agent::RunMigrationStepRequest step;
    return method.id != rpc::MethodId::kRunMigrationStep || !step.ParseFromString(call.request()) ||
           !step.step().empty();
  }
  return false;
}

}  // namespace

bool is_audited(rpc::MethodId method, const google::protobuf::Message& request) {
  using Id = rpc::MethodId;
  switch (method) {
    case Id::kBackup:
    case Id::kInspectCluster:  // The answer has the join tokens.
    case Id::kGetArchive:
    case Id::kExportContainer:
      return true;
    case Id::kPrepareExec:
    case Id::kStartExec:
    case Id::kResize:
    case Id::kResizeExec:
    case Id::kCloseInput:
    case Id::kCloseAttach:
    case Id::kFollowTaskExec:
      return false;
    case Id::kExecInTask:
    case Id::kExecOnNode: {
      const auto& step = static_cast<const agent::TaskExecRequest&>(request);
      // `stats` calls once a second, and reads only counters.
      if (step.start().query() == agent::CONTAINER_QUERY_CALL) {
        return step.start().method() != rpc::kContainerStats.name;
      }
      return step.has_start() && (step.start().port() == 0 || !step.start().only_check());
    }
    case Id::kRunMigrationStep:
      return !static_cast<const agent::RunMigrationStepRequest&>(request).step().empty();
    case Id::kCallNode:
      return is_audited_on_node(static_cast<const control::CallNodeRequest&>(request));
    default:
      return rpc::info(method).access == rpc::Access::kWrite;
  }
}

std::vector<AuditedReference> audited_references(const google::protobuf::Message& request) {
  std::vector<AuditedReference> names;
  collect_names(request, names);
  // A user may give a join token in place of the address.
  std::erase_if(names, [](const AuditedReference& name) {
    return name.text.empty() || name.text.find("TKN-") != std::string::npos;
  });
  const auto is_same = [](const auto& one, const auto& other) { return one.text == other.text; };
  names.erase(std::unique(names.begin(), names.end(), is_same), names.end());
  names.resize(std::min(names.size(), kMaxAuditedNames));
  return names;
}

std::string audited_object(const google::protobuf::Message& request) {
  std::string out;
  for (const AuditedReference& name : audited_references(request)) {
    out.append(out.empty() ? "" : ",").append(audit_word(name.text));
  }
  return out;
}

std::string audited_id(const google::protobuf::Message& response) {
  const google::protobuf::Reflection& reflection = *response.GetReflection();
  const google::protobuf::Descriptor& type = *response.GetDescriptor();
  const FieldDescriptor* const first = type.field_count() == 0 ? nullptr : type.field(0);
  if (first == nullptr || first->is_repeated() || !reflection.HasField(response, first)) return "";
  if (first->type() == FieldDescriptor::TYPE_MESSAGE) {
    return audited_id(reflection.GetMessage(response, first));
  }
  const bool is_id = first->type() == FieldDescriptor::TYPE_STRING && first->name() == "id";
  return is_id ? audit_word(reflection.GetString(response, first)) : "";
}

std::string audit_word(std::string_view text) {
  std::string out;
  for (const char c : text.substr(0, kMaxAuditedWord)) {
    const bool plain = c > ' ' && c <= '~' && std::string_view("\"%,=\\").find(c) == text.npos;
    out += plain ? std::string(1, c) : format("%{:02X}", static_cast<unsigned char>(c));
  }
  return out;
}

}  // namespace shoal::api
