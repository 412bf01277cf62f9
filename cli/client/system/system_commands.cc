#include "cli/client/system/system_commands.h"

#include <sys/utsname.h>

#include <algorithm>
#include <tuple>

#include "api/view/image_view.h"
#include "api/view/released_shapes.h"
#include "api/view/swarm_view.h"
#include "api/view/system_view.h"
#include "api/view/values.h"
#include "cli/client/containers/copy_command.h"
#include "cli/client/remote/ssh_tunnel.h"
#include "cli/client/system/events_command.h"
#include "cli/render/render.h"
#include "model/port.h"
#include "model/settings/option_values.h"

namespace shoal::cli {
namespace {

class Executor {
 public:
  Executor(Client& client, const Output& output, std::string& out)
      : client_(client), output_(output), out_(out) {}

  Status operator()(const EventsCommand& command) {
    return execute_events_command(client_, command, output_.format);
  }
  Status operator()(const CopyCommand& command) { return execute_copy_command(client_, command); }

  Status operator()(const InfoCommand&) {
    const auto system = SHOAL_TRY(client_.call(kDescribeSystem, {}));
    Value info = info_document(system);
    if (system.status().has_raft() && !system.status().cluster_id().empty()) {
      // The command must work without a quorum, and while the node leaves or is demoted.
      control::InspectClusterRequest request;
      request.set_local(true);
      if (const auto cluster = client_.call(kInspectCluster, request)) {
        const Value all = cluster_settings_document(*cluster, system.status());
        info = reshaped(std::move(info), {{"Swarm.Cluster.Settings", all}});
      }
    }
    return print(info, info_text(info));
  }

  // As in Docker, the client's version is printed even if the daemon does not answer.
  Status operator()(const VersionCommand& command) {
    utsname kernel{};
    uname(&kernel);
    std::string release = kernel.release;
    std::string architecture = go_architecture_name(kernel.machine);
    Value document;
    std::string text;
    const auto add = [&](const std::string& part, const std::string& version) {
      Value fields = Value::object({{"Version", version}, {"Os", "linux"}, {"Arch", architecture}});
      if (part == "Server") fields.set("KernelVersion", release);
      text += (text.empty() ? "" : "\n") + part + ":\n Version:    " + version + "\n";
      if (part == "Client") {
        fields.set("GitCommit", command.client_commit);
        text += " Git commit: " + command.client_commit + "\n";
      }
      text += " OS/Arch:    linux/" + architecture + "\n";
      document.set(part, std::move(fields));
    };
    add("Client", command.client_version);
    const auto status = client_.call(kStatus, {});
    if (status && is_remote()) {
      const Value info = info_document(SHOAL_TRY(client_.call(kDescribeSystem, {})));
      release = info.find("KernelVersion")->text();
      architecture = go_architecture_name(info.find("Architecture")->text());
    }
    if (status) add("Server", status->version());
    const Status printed = print(document, text);
    return status ? printed : Status(status.error());
  }

  Status operator()(const PortCommand& command) {
    containers::InspectRequest request;
    request.set_container(command.container);
    const auto response = SHOAL_TRY(client_.call(kInspectContainer, request));
    out_ += SHOAL_TRY(published_ports_text(response.container(), command.port));
    return ok_status();
  }

  Status operator()(const ImageInspectCommand& command) {
    Value::Array items;
    for (const std::string& name : command.images) {
      resources::DescribeImageRequest request;
      request.set_image(name);
      items.push_back(image_document(SHOAL_TRY(client_.call(kDescribeImage, request))));
    }
    out_ += SHOAL_TRY(render_inspect(output_.format, items));
    return ok_status();
  }

 private:
  Status print(const Value& document, const std::string& text) {
    if (output_.format.empty()) {
      out_ += text;
    } else {
      out_ += SHOAL_TRY(render_list(output_.format, {}, {document}));
    }
    return ok_status();
  }

  Client& client_;
  const Output& output_;
  std::string& out_;
};

}  // namespace

Result<std::string> published_ports_text(const containers::Container& container,
                                         const std::string& only) {
  std::optional<PortSpec> wanted;
  if (!only.empty()) {
    const Result<PortSpec> parsed = parse_port_spec(to_lowercase(only));
    if (!parsed || parsed->host || parsed->host_ip || parsed->port.size() != 1) {
      return invalid_argument("invalid port \"" + only + "\": expected PORT[/tcp|udp|sctp]");
    }
    wanted = *parsed;
  }
  // The container's port, its protocol, and the address and port on the host.
  std::vector<std::tuple<size_t, PortProtocol, std::string>> mappings;
  for (const common::Endpoint& endpoint : container.status().endpoints()) {
    for (const std::string& text : endpoint.ports()) {
      const PortSpec spec = SHOAL_TRY(parse_port_spec(text));
      if (!spec.host || !spec.host_ip) continue;
      const std::string ip = spec.host_ip->str();
      const std::string address = spec.host_ip->is_v6() ? "[" + ip + "]:" : ip + ":";
      for (size_t i = 0; i < spec.port.size(); ++i) {
        const size_t port = spec.port.first + i;
        if (wanted && (port != wanted->port.first || spec.protocol != wanted->protocol)) continue;
        mappings.emplace_back(port, spec.protocol, address + std::to_string(spec.host->first + i));
      }
    }
  }
  if (wanted && mappings.empty()) {
    return not_found("no public port '" + only + "' published for " + container.spec().name());
  }
  std::ranges::sort(mappings);
  std::string out;
  for (const auto& [port, protocol, host] : mappings) {
    if (!wanted)
      out.append(std::to_string(port) + "/").append(manager::to_string(protocol)) += " -> ";
    out += host + "\n";
  }
  return out;
}

Status execute_system_command(Client& client, const Output& output, const SystemCommand& command,
                              std::string& out) {
  return std::visit(Executor(client, output, out), command);
}

}  // namespace shoal::cli
