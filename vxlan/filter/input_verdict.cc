#include "vxlan/filter/input_verdict.h"

#include <algorithm>
#include <tuple>

#include "base/types/format.h"
#include "base/types/number.h"
#include "base/types/strings.h"
#include "vxlan/filter/foreign_advice.h"

namespace shoal::vxlan {
namespace {

std::span<const ClosedRange> closed_at(const InputVerdict& verdict, const std::string& link) {
  auto found = verdict.closed.find(link);
  if (found == verdict.closed.end()) found = verdict.closed.find("");
  if (found == verdict.closed.end()) return {};
  return found->second;
}

bool concerns_ports(const ClosedRange& range, const PortSpan& ports) {
  const Ip& address = ports.address;
  return range.protocol == ports.protocol && range.first_source.family() == address.family() &&
         range.first_port <= ports.last && ports.first <= range.last_port &&
         (address.is_unspecified() ||
          (range.first_destination <= address && address <= range.last_destination));
}

std::string port_range_text(const PortSpan& ports, char separator) {
  if (ports.first == ports.last) return std::to_string(ports.first);
  return format("{}{}{}", ports.first, separator, ports.last);
}

void add_closed_port(const PortSpan& part, const ClosingCause& cause,
                     std::vector<ClosedPort>& out) {
  std::string command = cause.command;
  for (size_t at = 0; (at = command.find('%')) != std::string::npos;) {
    command.replace(at, 2, port_range_text(part, command[at + 1]));
  }
  const auto same = std::ranges::find_if(out, [&](const ClosedPort& each) {
    return std::tie(each.ports.protocol, each.ports.first, each.ports.last) ==
           std::tie(part.protocol, part.first, part.last);
  });
  if (same == out.end()) {
    out.push_back({part,
                   format("{}/{}{}", port_range_text(part, '-'), protocol_name(part.protocol),
                          part.address.is_v4() ? "" : " over IPv6"),
                   cause.rule, command});
  } else if (!same->command.contains(command)) {
    same->command += " && " + command;
  }
}

// `ports` are at a single address.
void add_closed_ports(const InputVerdict& verdict, const Ip& client, const std::string& link,
                      const PortSpan& ports, std::vector<ClosedPort>& out) {
  // A few consecutive ports probably belong to different servers, so each gets its own command.
  constexpr unsigned kMaxSinglePorts = 8;
  for (const ClosedRange& range : closed_at(verdict, link)) {
    if (!concerns_ports(range, ports)) continue;
    if (client < range.first_source || range.last_source < client) continue;
    const unsigned first = std::max(ports.first, range.first_port);
    const unsigned last = std::min(ports.last, range.last_port);
    const unsigned step = last - first < kMaxSinglePorts ? 1 : last - first + 1;
    for (unsigned port = first; port <= last; port += step) {
      add_closed_port({ports.protocol, ports.address, static_cast<uint16_t>(port),
                       static_cast<uint16_t>(port + step - 1)},
                      verdict.causes[range.cause], out);
    }
  }
}

std::optional<ClosedRange> parse_closed_range(const std::vector<std::string_view>& fields) {
  if (fields.size() != 9) return std::nullopt;
  bool valid = true;
  const auto number = [&](size_t i) {
    const std::optional<uint16_t> value = parse_number<uint16_t>(fields[i]);
    valid = valid && value.has_value();
    return value.value_or(0);
  };
  const auto ip = [&](size_t i) {
    const Result<Ip> value = Ip::parse(fields[i]);
    valid = valid && value.ok();
    return value ? *value : Ip();
  };
  const ClosedRange out{
      static_cast<uint8_t>(number(1)), ip(2), ip(3), number(4), number(5), ip(6), ip(7), number(8)};
  return valid ? std::optional(out) : std::nullopt;
}

}  // namespace

PortSpans merged_spans(PortSpans ports) {
  std::ranges::sort(ports);
  PortSpans out;
  for (const PortSpan& next : ports) {
    if (!out.empty() && out.back().protocol == next.protocol &&
        out.back().address == next.address && next.first <= out.back().last + 1) {
      out.back().last = std::max(out.back().last, next.last);
    } else {
      out.push_back(next);
    }
  }
  return out;
}

PortSpans without_numbers(PortSpans ports, std::span<const PortSpan> numbers) {
  for (const PortSpan& hole : numbers) {
    PortSpans rest;
    for (const PortSpan& each : ports) {
      if (each.protocol != hole.protocol || each.last < hole.first || hole.last < each.first) {
        rest.push_back(each);
        continue;
      }
      if (each.first < hole.first) {
        rest.emplace_back(each).last = static_cast<uint16_t>(hole.first - 1);
      }
      if (hole.last < each.last) {
        rest.emplace_back(each).first = static_cast<uint16_t>(hole.last + 1);
      }
    }
    ports = std::move(rest);
  }
  return ports;
}

std::string ClosedPort::cause(std::string_view host) const {
  return format("the firewall of {} closes the published port {} to outside clients ({})", host,
                name, rule);
}

std::string ClosedPort::remedy() const {
  if (command.empty()) return "follow the warning firewall-check-failed of `shoal status`";
  const bool persists = command.starts_with("ufw ") || command.starts_with("firewall-cmd ");
  return format("to open {}, run `{}`{}", name, command,
                persists ? "" : " and save the firewall's rules");
}

InputVerdict InputVerdict::closing_all(std::vector<HostInlet> inlets) {
  InputVerdict out{{}, {{"Shoal cannot read its rules", ""}}, std::move(inlets)};
  for (const Family family : {Family::kV4, Family::kV6}) {
    const Prefix all{Ip::from_number(family, 0), 0};
    for (const uint8_t protocol : kPublishedProtocols) {
      out.closed[""].push_back({protocol, all.ip, all.last(), 0, UINT16_MAX, all.ip, all.last()});
    }
  }
  return out;
}

std::string InputVerdict::str() const {
  std::string out;
  for (const HostInlet& each : inlets) {
    out += format("inlet\t{}\t{}\n", each.link, each.address.str());
  }
  for (const ClosingCause& each : causes) out += format("cause\t{}\t{}\n", each.rule, each.command);
  for (const auto& [link, ranges] : closed) {
    out += format("link\t{}\n", link);
    for (const ClosedRange& each : ranges) {
      out += format("closed\t{}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\n", unsigned{each.protocol},
                    each.first_destination.str(), each.last_destination.str(), each.first_port,
                    each.last_port, each.first_source.str(), each.last_source.str(), each.cause);
    }
  }
  return out + "end\n";
}

std::optional<InputVerdict> InputVerdict::parse(std::string_view text) {
  InputVerdict out;
  std::vector<ClosedRange>* ranges = nullptr;
  for (const std::string_view line : split(text, '\n')) {
    if (line == "end") return out;
    const std::vector<std::string_view> fields = split(line, '\t');
    if (fields[0] == "inlet" && fields.size() == 3) {
      const Result<Ip> address = Ip::parse(fields[2]);
      if (!address) break;
      out.inlets.push_back({std::string(fields[1]), *address});
    } else if (fields[0] == "cause" && fields.size() == 3) {
      out.causes.push_back({std::string(fields[1]), std::string(fields[2])});
    } else if (fields[0] == "link" && fields.size() == 2) {
      ranges = &out.closed[std::string(fields[1])];
    } else {
      const std::optional<ClosedRange> range = parse_closed_range(fields);
      if (!range || ranges == nullptr || range->cause >= out.causes.size()) break;
      ranges->push_back(*range);
    }
  }
  return std::nullopt;
}

bool InputVerdict::is_open() const {
  return std::ranges::all_of(closed, [](const auto& each) { return each.second.empty(); });
}

bool InputVerdict::restricts(const PortSpan& ports) const {
  for (const auto& [link, ranges] : closed) {
    for (const ClosedRange& range : ranges) {
      if (concerns_ports(range, ports)) return true;
    }
  }
  return false;
}

bool InputVerdict::refuses_everyone(const std::string& link, const PortSpan& port) const {
  // The sizes of all ranges add up to that of the address space, which wraps to zero.
  std::optional<Ip> sum;
  for (const ClosedRange& range : closed_at(*this, link)) {
    if (!concerns_ports(range, port)) continue;
    sum = sum.value_or(Ip::from_number(port.address.family(), 0))
              .plus(range.last_source.number() - range.first_source.number() + 1);
  }
  return sum && sum->is_unspecified();
}

std::vector<ClosedPort> InputVerdict::closed_ports(const PortSpans& ports, Inlets where) const {
  std::vector<ClosedPort> out;
  for (const PortSpan& each : merged_spans(ports)) {
    const Ip client = outside_sample(each.address.family());
    if (!each.address.is_unspecified()) {
      if (each.address.is_loopback() || inlets.empty()) continue;
      // A floating IP may be on another node now.
      const auto own = std::ranges::find(inlets, each.address, &HostInlet::address);
      add_closed_ports(*this, client, (own == inlets.end() ? inlets.front() : *own).link, each,
                       out);
      continue;
    }
    for (const HostInlet& inlet : inlets) {
      if (inlet.address.family() != each.address.family()) continue;
      add_closed_ports(*this, client, inlet.link,
                       {each.protocol, inlet.address, each.first, each.last}, out);
      if (where == Inlets::kMain) break;
    }
  }
  return out;
}

std::optional<ClosedPort> InputVerdict::closed_to(const Ip& client, const std::string& link,
                                                  const PortSpan& port) const {
  std::vector<ClosedPort> out;
  add_closed_ports(*this, client, link, port, out);
  if (out.empty()) return std::nullopt;
  return std::move(out.front());
}

}  // namespace shoal::vxlan
