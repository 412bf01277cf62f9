#include "cli/commands/help.h"

#include <algorithm>

#include "base/types/strings.h"

namespace shoal::cli {
namespace {

using HelpRow = std::pair<std::string_view, std::string_view>;

constexpr HelpRow kHelpGroups[] = {
    {"Common", "init join deploy status doctor why port-forward vpn ui run ps logs exec"},
    {"Management",
     "config container endpoint image network node project secret service stack swarm system "
     "volume"},
    {"Cluster", "backup ca join-token leave migrate raft restore unlock unlock-key update"},
    {"Container",
     "attach commit compose cp create detach inspect kill pause port rename restart rm start stats "
     "stop top unpause wait"},
    {"Image", "build images import load login logout pull push rmi save tag"}};

constexpr HelpRow kHelpExamples[] = {
    {"init", "--advertise-addr 192.0.2.10"},
    {"join", "--token SWMTKN-1-... 192.0.2.10:2377"},
    {"join-token", "worker"},
    {"deploy", "-f compose.yaml"},
    {"status", "--json"},
    {"doctor", ""},
    {"doctor", "192.0.2.10"},
    {"why", "shop_api shop_db:5432"},
    {"why", "outside shop_web:8080"},
    {"port-forward", "shop_db 5432"},
    {"port-forward", "shop_web.2 9000:80"},
    {"vpn", "shop"},
    {"ui", "--listen 127.0.0.1:8000"},
    {"flows", "--denied shop"},
    {"backup", "cluster.backup"},
    {"run", "-d --name web -p 8080:80 nginx"},
    {"ps", "-a"},
    {"logs", "-f --tail 20 web"},
    {"exec", "-it web sh"},
    {"network create", "-d overlay --opt encrypted backend"},
    {"node update", "--label-add disk=ssd h2"},
    {"network expose", "shop"},
    {"network update", "--opt encrypted ingress"},
    {"network update", "--subnet-add 10.20.1.0/24 backend"},
    {"secret create", "db_password password.txt"},
    {"project history", "-p shop"},
    {"project rollback", "-p shop 4"},
    {"service move", "shop_db h2"},
    {"service use-copy", "shop_db h1"},
    {"service use-copy", "shop_db h1 shop_data.set-aside"},
    {"service create", "--name web --replicas 3 -p 8080:80 nginx"},
    {"service create", "--mode replicated-job -l shoal.schedule=@daily busybox date"},
    {"service update", "--image nginx:1.27 web"},
    {"service scale", "web=5"},
    {"service ps", "--no-trunc web"},
    {"service logs", "-f --tail 20 web"},
    {"service exec", "-it shop_db psql -U postgres"}};

// The last word of a flag's name chooses its placeholder.
constexpr HelpRow kPlaceholders[] = {
    {"ADDRESS", "addr address dns gateway ip ip6 listen"},
    {"DURATION", "delay interval monitor period window"},
    {"FILE", "cidfile file input output"},
    {"FILTER", "filter"},
    {"FORMAT", "format"},
    {"IMAGE", "image"},
    {"LABEL", "label"},
    {"NAME", "alias driver hostname name profile runtime user username"},
    {"NETWORK", "network"},
    {"PATH", "directory netns socket workdir"},
    {"PORT", "expose port publish"},
    {"SIGNAL", "signal"},
    {"SIZE", "memory size"},
    {"SUBNET", "pool range subnet"},
    {"TIME", "since until"},
    {"TOKEN", "token"}};

std::string command_path(const CLI::App& app) {
  const CLI::App* const parent = app.get_parent();
  if (parent == nullptr) return "";
  return (parent->get_parent() == nullptr ? "" : command_path(*parent) + " ") + app.get_name();
}

std::string text_between(const std::string& text, std::string_view open, char close) {
  const size_t at = text.find(open);
  if (at == text.npos) return "";
  const size_t start = at + open.size();
  return text.substr(start, text.find(close, start) - start);
}

// CLI11's type names look like "UINT:INT in [1 - 3600]" or "TEXT:{worker,manager}".
std::string placeholder_of(const CLI::Option& option) {
  std::string type = option.get_type_name().substr(0, option.get_type_name().find(':'));
  const bool number = type == "INT" || type == "UINT" || type == "FLOAT";
  if (!number && !type.empty() && type != "TEXT") return type;
  const std::string name = option.get_name();
  std::vector<std::string_view> words = split(name, '-');
  if (words.back() == "add" || words.back() == "rm") words.pop_back();
  if (number) return words.back() == "port" ? "PORT" : "NUMBER";
  for (const auto& [placeholder, endings] : kPlaceholders) {
    if (std::ranges::contains(split(endings, ' '), words.back())) return std::string(placeholder);
  }
  return "VALUE";
}

// A command that parses its own arguments appends their syntax to its description.
std::pair<std::string, std::string> summary_and_syntax(const CLI::App& app) {
  const std::string text = app.get_description();
  const size_t at = text.find(": [OPTIONS]");
  return {text.substr(0, at), at == text.npos ? "" : text.substr(at + 2)};
}

class HelpFormatter final : public CLI::Formatter {
 public:
  HelpFormatter() { label("SUBCOMMAND", "COMMAND"); }

  // CLI11's releases differ in the blank lines around a footer.
  std::string make_help(const CLI::App* app, std::string name,
                        CLI::AppFormatMode mode) const override {
    std::string text = Formatter::make_help(app, std::move(name), mode);
    text.erase(text.find_last_not_of('\n') + 1);
    return text + "\n\n" + footer_of(app);
  }

  std::string make_description(const CLI::App* app) const override {
    return summary_and_syntax(*app).first + "\n\n";
  }

  std::string make_usage(const CLI::App* app, std::string name) const override {
    const std::string syntax = summary_and_syntax(*app).second;
    return syntax.empty() ? Formatter::make_usage(app, name)
                          : "Usage: " + name + " " + syntax + "\n";
  }

  std::string make_option_name(const CLI::Option* option, bool positional) const override {
    const std::string& shown = option->get_option_text();
    return positional && !shown.empty() ? shown : Formatter::make_option_name(option, positional);
  }

  std::string make_option_opts(const CLI::Option* option) const override {
    if (option->get_items_expected_max() == 0) return "";
    const std::string choices = text_between(option->get_type_name(), ":{", '}');
    std::string out = option->get_required() ? " REQUIRED" : " OPTIONAL";
    if (option->get_type_name().empty()) out.clear();  // These words go to another program.
    if (option->nonpositional()) out = " " + placeholder_of(*option);
    if (!choices.empty()) out += " {" + choices + "}";
    if (option->get_expected_max() > 1) out += " ...";
    return option->nonpositional() && option->get_required() ? out + " REQUIRED" : out;
  }

  std::string make_option_desc(const CLI::Option* option) const override {
    const std::string& text = option->get_description();
    if (option->get_items_expected_max() == 0) return text;
    std::string notes = text_between(option->get_type_name(), " in [", ']');
    if (const size_t dash = notes.find(" - "); dash != notes.npos) notes.replace(dash, 3, " to ");
    if (!option->get_default_str().empty() && text.find("default") == text.npos) {
      notes += (notes.empty() ? "default " : "; default ") + option->get_default_str();
    }
    return notes.empty() ? text : text + " (" + notes + ")";
  }

  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode /*mode*/) const override {
    std::vector<const CLI::App*> rest =
        app->get_subcommands([](const CLI::App* each) { return !each->get_group().empty(); });
    std::string out;
    for (const auto& [title, names] : kHelpGroups) {
      if (app->get_parent() != nullptr) break;
      out.append("\n").append(title).append(" Commands:\n");
      for (const std::string_view name : split(names, ' ')) {
        const auto command = std::ranges::find(rest, name, &CLI::App::get_name);
        if (command == rest.end()) continue;
        out += make_subcommand(*command);
        rest.erase(command);
      }
    }
    if (!rest.empty()) out += out.empty() ? "\nCommands:\n" : "\nOther Commands:\n";
    for (const CLI::App* command : rest) out += make_subcommand(command);
    return out;
  }

  std::string make_subcommand(const CLI::App* command) const override {
    std::string names = "  " + command->get_display_name(true);
    names.resize(std::max(names.size() + 2, get_column_width()), ' ');
    return names + summary_and_syntax(*command).first + "\n";
  }

  std::string make_footer(const CLI::App* /*app*/) const override { return ""; }

 private:
  static std::string footer_of(const CLI::App* app) {
    const std::string path = command_path(*app);
    std::string out;
    for (const auto& [command, arguments] : kHelpExamples) {
      if (command != path) continue;
      out.append(out.empty() ? "Examples:\n" : "").append("  shoal ");
      out.append(path == "vpn" ? "-H ssh://admin@h1 " : "").append(path);
      out.append(arguments.empty() ? "" : " ").append(arguments).append("\n");
    }
    if (app->get_require_subcommand_min() > 0) {
      out += "Run 'shoal " + (path.empty() ? "" : path + " ") +
             "COMMAND --help' for more information on a command.\n";
    }
    const std::string own = app->get_footer().empty() ? "" : app->get_footer() + "\n";
    return own.empty() || out.empty() ? own + out : own + "\n" + out;
  }
};

}  // namespace

std::shared_ptr<CLI::FormatterBase> help_formatter() { return std::make_shared<HelpFormatter>(); }

}  // namespace shoal::cli
