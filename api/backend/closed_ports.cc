#include "api/backend/closed_ports.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>

#include "base/types/format.h"
#include "base/types/strings.h"
#include "model/policy/rules.h"
#include "model/port.h"
#include "proto/containers.pb.h"
#include "proto/control.pb.h"
#include "vxlan/filter/foreign_advice.h"
#include "worker/kernel/port_filter.h"

namespace shoal::api {
namespace {

using worker::PortFilter;

// `shoal doctor` names further ones.
constexpr size_t kMaxClosedPortWarnings = 4;

std::vector<std::string> closed_port_warnings(PortFilter& filter, const vxlan::PortSpans& ports) {
  std::vector<std::string> out;
  std::array<char, HOST_NAME_MAX + 1> host{};
  gethostname(host.data(), host.size() - 1);
  for (const vxlan::ClosedPort& each : filter.closed_among(ports)) {
    if (out.size() == kMaxClosedPortWarnings) break;
    out.push_back(format("{}: {}", each.cause(host.data()), each.remedy()));
  }
  return out;
}

// Adds the mappings that name their ports of the host.
void add_mapped_ports(const google::protobuf::RepeatedPtrField<std::string>& mappings,
                      vxlan::PortSpans& out) {
  for (const std::string& text : mappings) {
    const Result<PortSpec> spec = parse_port_spec(text);
    if (!spec) continue;
    const PortRange host = spec->host.value_or(PortRange());
    if (host.first == 0 || host.size() != spec->port.size()) continue;
    out.push_back({static_cast<uint8_t>(spec->protocol), spec->host_ip.value_or(Ip()), host.first,
                   host.last});
  }
}

bool label_decides(const common::PolicyText& text) { return text.has_published() && !text.audit(); }

bool label_decides(const services::ServiceSpec& spec) {
  const auto mode = spec.labels().find(policy::kModeLabel);
  return spec.labels().count(policy::kPublishedLabel) != 0 &&
         (mode == spec.labels().end() || mode->second != "audit");
}

vxlan::PortSpans ports_requested_by(const containers::Container& container) {
  vxlan::PortSpans out;
  if (label_decides(container.policy())) return out;
  for (const auto& each : container.spec().networks()) add_mapped_ports(each.spec().ports(), out);
  return out;
}

// The creation of the container has reported its other ports.
vxlan::PortSpans ports_allocated_to(const containers::Container& container) {
  vxlan::PortSpans out;
  if (label_decides(container.policy())) return out;
  for (const auto& each : container.status().endpoints()) add_mapped_ports(each.ports(), out);
  return vxlan::without_numbers(std::move(out), ports_requested_by(container));
}

// An update reports only the ports that were not subject to the firewall before.
vxlan::PortSpans new_ports_of(const services::Service& service) {
  vxlan::PortSpans out;
  if (label_decides(service.spec())) return out;
  const auto add = [](const services::Port& port, vxlan::PortSpans& to) {
    if (port.published() == 0) return;
    const uint8_t protocol = vxlan::kPublishedProtocols[static_cast<size_t>(port.protocol()) % 3];
    const auto number = static_cast<uint16_t>(port.published());
    const Result<Ip> address = Ip::parse(port.address());
    to.push_back({protocol, address ? *address : Ip(), number, number});
    if (!address) to.push_back({protocol, Ip::from_number(Family::kV6, 0), number, number});
  };
  vxlan::PortSpans earlier;
  for (const services::Port& port : service.ports()) add(port, out);
  for (const services::Port& port : service.previous().ports()) add(port, earlier);
  if (label_decides(service.previous())) return out;
  return vxlan::without_numbers(vxlan::merged_spans(std::move(out)),
                                vxlan::merged_spans(std::move(earlier)));
}

template <typename Response, typename PortsOf>
void add_closed_port_warnings(rpc::Call& call, const std::shared_ptr<PortFilter>& filter,
                              PortsOf ports_of) {
  call.done = [filter, ports_of, response = &rpc::response_of<Response>(call),
               done = std::move(call.done)](const Status& status) {
    if (!status) return done(status);
    for (const std::string& text : closed_port_warnings(*filter, ports_of(*response))) {
      response->add_warnings(text);
    }
    done(status);
  };
}

void add_closed_port_notice(rpc::Call& call, PortFilter& filter, const vxlan::PortSpans& ports) {
  std::vector<std::string> texts = closed_port_warnings(filter, ports);
  if (!call.notice.empty()) texts.insert(texts.begin(), call.notice);
  call.notice = join(texts, "; ");
}

// The responses of an attach and of a start have no warnings, so the notice carries them.
void report_after_plumbing(const std::shared_ptr<rpc::Call>& call, rpc::Handler& backend,
                           const std::shared_ptr<PortFilter>& filter) {
  call->done = [weak = std::weak_ptr(call), filter, &backend,
                done = std::move(call->done)](const Status& status) {
    const std::shared_ptr<rpc::Call> ended = weak.lock();
    if (!status || !ended || filter->closed_ports().empty()) return done(status);
    if (ended->method == rpc::kAttach.id) {
      const auto& endpoint = rpc::response_of<control::AttachResponse>(*ended).endpoint();
      vxlan::PortSpans ports;
      if (!label_decides(endpoint.spec().policy())) add_mapped_ports(endpoint.ports(), ports);
      add_closed_port_notice(*ended, *filter, ports);
      return done(status);
    }
    containers::InspectRequest inspect;
    inspect.set_container(rpc::request_of<containers::StartRequest>(*ended).container());
    backend.call(rpc::kInspectContainer, std::move(inspect), ended->deadline,
                 [ended, filter, done](const Result<containers::InspectResponse>& found,
                                       const std::string& /*notice*/) {
                   if (found) {
                     add_closed_port_notice(*ended, *filter,
                                            ports_allocated_to(found->container()));
                   }
                   done(ok_status());
                 });
  };
}

}  // namespace

void report_closed_ports(const std::shared_ptr<rpc::Call>& call, rpc::Handler& backend) {
  const rpc::MethodId method = call->method;
  const bool plumbs = method == rpc::kAttach.id || method == rpc::kStartContainer.id;
  if (!plumbs && method != rpc::kCreateContainer.id && method != rpc::kCreateService.id &&
      method != rpc::kUpdateService.id) {
    return;
  }
  const std::shared_ptr<PortFilter> filter = PortFilter::current();
  if (filter == nullptr) return;
  if (method != rpc::kStartContainer.id) filter->end_upgrade();
  if (plumbs) return report_after_plumbing(call, backend, filter);
  const auto of_service = [](const auto& response) { return new_ports_of(response.service()); };
  if (method == rpc::kCreateService.id) {
    add_closed_port_warnings<control::CreateServiceResponse>(*call, filter, of_service);
  } else if (method == rpc::kUpdateService.id) {
    add_closed_port_warnings<control::UpdateServiceResponse>(*call, filter, of_service);
  } else {
    add_closed_port_warnings<containers::CreateResponse>(*call, filter, [](const auto& response) {
      return ports_requested_by(response.container());
    });
  }
}

}  // namespace shoal::api
