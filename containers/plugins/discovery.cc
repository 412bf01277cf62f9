#include "containers/plugins/discovery.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <string_view>

#include "base/codec/json.h"
#include "base/runtime/files.h"

namespace shoal::worker::plugin {
namespace {

constexpr size_t kMaxFile = 64U << 10;
constexpr size_t kLongestName = 255;  // of a file
constexpr uint16_t kHttp = 80;
constexpr std::string_view kLocalhost = "localhost";

// A plugin's name is part of a path.
bool is_name(std::string_view name) {
  return !name.empty() && name.size() <= kLongestName && name.front() != '.' &&
         std::all_of(name.begin(), name.end(),
                     [](char c) { return c > ' ' && c <= '~' && c != '/'; });
}

std::vector<std::string> paths_of(const std::string& directory, const std::string& name,
                                  const std::string& ending) {
  return {directory + "/" + name + ending, directory + "/" + name + "/" + name + ending};
}

bool is_socket(const std::string& path) {
  struct stat info {};
  return stat(path.c_str(), &info) == 0 && S_ISSOCK(info.st_mode);
}

Result<Address> parse_address(std::string_view text) {
  const auto take = [&text](std::string_view scheme) {
    const bool there = text.starts_with(scheme);
    if (there) text.remove_prefix(scheme.size());
    return there;
  };
  Address out;
  if (take("unix://")) {
    out.path = text;
    if (!text.starts_with('/'))
      return invalid_argument("expected an absolute socket path after unix://");
    return out;
  }
  if (take("https://")) return unimplemented("plugins that use TLS are not supported yet");
  if (!take("tcp://") && !take("http://")) {
    return invalid_argument("expected unix:///PATH or tcp://HOST:PORT");
  }
  std::string host(text.substr(0, text.find('/')));
  if (host.starts_with(kLocalhost)) host.replace(0, kLocalhost.size(), "127.0.0.1");
  out.tcp = SHOAL_TRY(HostPort::parse(host, kHttp));
  return out;
}

Result<Address> read_spec(const std::string& text) {
  const auto is_blank = [](char c) { return static_cast<unsigned char>(c) <= ' '; };
  const auto first = std::find_if_not(text.begin(), text.end(), is_blank);
  const auto last = std::find_if_not(text.rbegin(), text.rend(), is_blank).base();
  return parse_address(first < last ? std::string(first, last) : std::string());
}

Result<Address> read_json(const std::string& text) {
  const boost::json::value value = SHOAL_TRY(parse_json(text));
  const auto* const object = value.if_object();
  const auto* const address = object == nullptr ? nullptr : find_json(*object, "Addr");
  if (address == nullptr || !address->is_string()) {
    return invalid_argument("expected a string field \"Addr\"");
  }
  const boost::json::string& addr = address->get_string();
  return parse_address({addr.data(), addr.size()});
}

}  // namespace

Result<Address> find_plugin(const Places& places, const std::string& name) {
  const auto nowhere = [&] {
    std::string where = places.sockets;
    for (const std::string& directory : places.specs) where += ", " + directory;
    return not_found("not found in " + where);
  };
  if (!is_name(name)) return nowhere();
  for (const std::string& path : paths_of(places.sockets, name, ".sock")) {
    if (is_socket(path)) return Address{path, {}};
  }
  for (const std::string& directory : places.specs) {
    for (const auto& [ending, read] : {std::pair(".spec", &read_spec), {".json", &read_json}}) {
      for (const std::string& path : paths_of(directory, name, ending)) {
        const Result<std::string> text = read_file(path, kMaxFile);
        if (!text && text.error().code == ErrorClass::kNotFound) continue;
        if (!text) return text.error();
        const Result<Address> address = read(*text);
        return address ? address : address.error().wrap(path);
      }
    }
  }
  return nowhere();
}

std::set<std::string> list_plugins(const Places& places) {
  std::vector<std::string> directories = places.specs;
  directories.push_back(places.sockets);
  std::set<std::string> names;
  for (const std::string& directory : directories) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(directory, error), end; at != end;
         at.increment(error)) {
      std::error_code ignored;
      const std::string name =
          at->is_directory(ignored) ? at->path().filename() : at->path().stem();
      if (find_plugin(places, name)) names.insert(name);
    }
  }
  return names;
}

}  // namespace shoal::worker::plugin
