#include <charconv>

#include "base/types/ip.h"
#include "cli/client/service_spec.h"
#include "cli/commands/option_values.h"

namespace shoal::cli {
namespace {

struct Range {
  uint32_t first = 0;
  uint32_t last = 0;
  uint32_t size() const { return last - first + 1; }
};

// "80", "8000-8010"
Result<Range> range_of(std::string_view text) {
  const auto number = [](std::string_view digits) {
    uint32_t value = 0;
    const char* const end = digits.data() + digits.size();
    const auto [at, error] = std::from_chars(digits.data(), end, value);
    return error == std::errc() && at == end && value <= 65535 ? value : 0;
  };
  const size_t dash = std::min(text.find('-'), text.size());
  Range out{number(text.substr(0, dash)), 0};
  out.last = dash == text.size() ? out.first : number(text.substr(dash + 1));
  if (out.first != 0 && out.first <= out.last) return out;
  return invalid_argument("\"" + std::string(text) + "\" is no port: 1 to 65535, or 8000-8010");
}

Result<services::Protocol> protocol_of(const std::string& text) {
  if (text == "tcp") return services::TCP;
  if (text == "udp") return services::UDP;
  if (text == "sctp") return services::SCTP;
  return invalid_argument("\"" + text + "\" is no protocol of a port: tcp, udp and sctp are");
}

Status add_range(const Range& published, const Range& target, const services::Port& like,
                 google::protobuf::RepeatedPtrField<services::Port>& to) {
  if (published.first != 0 && published.size() != target.size()) {
    return invalid_argument("as many ports must be published as are led to: 8000-8010:80-90");
  }
  for (uint32_t i = 0; i < target.size(); ++i) {
    services::Port& port = *to.Add();
    port = like;
    port.set_target(target.first + i);
    if (published.first != 0) port.set_published(published.first + i);
  }
  return ok_status();
}

Status add_long(const std::string& text, google::protobuf::RepeatedPtrField<services::Port>& to) {
  services::Port like;
  Range published;
  Range target;
  const auto take = [&](std::string_view key, const std::string& typed) -> Result<bool> {
    const std::string value = to_lowercase(typed);
    if (key == "published") {
      published = SHOAL_TRY(range_of(value));
    } else if (key == "target") {
      target = SHOAL_TRY(range_of(value));
    } else if (key == "protocol") {
      like.set_protocol(SHOAL_TRY(protocol_of(value)));
    } else if (key == "mode" && (value == "ingress" || value == "host")) {
      like.set_mode(value == "host" ? services::HOST : services::INGRESS);
    } else if (key == "traffic" && (value == "local" || value == "cluster")) {
      like.set_prefer_local(value == "local");
    } else if (key == "ip") {
      like.set_address(SHOAL_TRY(Ip::parse(value)).str());
    } else {
      return false;
    }
    return true;
  };
  SHOAL_TRY(for_each_field(text,
                           "published=8080,target=80,protocol=tcp,mode=ingress,traffic=local is "
                           "possible, and mode=host, and ip=ADDRESS",
                           take));
  if (target.first == 0) {
    return invalid_argument("\"" + text + "\" does not say what it leads to: give target=80");
  }
  return add_range(published, target, like, to);
}

}  // namespace

Status add_ports(const std::string& text, google::protobuf::RepeatedPtrField<services::Port>& to) {
  if (text.find('=') != text.npos) return add_long(text, to);
  services::Port like;
  const size_t slash = std::min(text.find('/'), text.size());
  if (slash != text.size()) like.set_protocol(SHOAL_TRY(protocol_of(text.substr(slash + 1))));
  const std::string ports = text.substr(0, slash);
  const size_t colon = ports.rfind(':');
  if (colon == ports.npos) return add_range({}, SHOAL_TRY(range_of(ports)), like, to);
  std::string published = ports.substr(0, colon);
  if (const size_t end = published.rfind(':'); end != published.npos) {
    const bool bracketed = published.starts_with('[') && published[end - 1] == ']';
    const std::string address = bracketed ? published.substr(1, end - 2) : published.substr(0, end);
    like.set_address(SHOAL_TRY(Ip::parse(address)).str());
    published.erase(0, end + 1);
  }
  const Range target = SHOAL_TRY(range_of(ports.substr(colon + 1)));
  return add_range(SHOAL_TRY(range_of(published)), target, like, to);
}

}  // namespace shoal::cli
