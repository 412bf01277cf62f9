// Encrypted overlays: by which back end, which nodes can take part, and what `network inspect` says
// of it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/types/result.h"
#include "model/objects.h"

namespace shoal::manager::control {

// Values of kEncryptionOption, beside kEspBackEnd. As without it: the managers choose.
inline constexpr char kAutoBackEnd[] = "auto";
inline constexpr char kTunnelBackEnd[] = "tunnel";

// For a network that is encrypted and names no back end: ESP where it works on all nodes and the
// tunnel does not, else the tunnel, which passes NAT. The spec names ESP then.
void choose_back_end(NetworkSpec& spec, const std::vector<const Node*>& nodes);

// kUnimplemented, with what to do there: node `name`, which says this of itself, can have no
// endpoint on this network, which is encrypted.
Status check_can_encrypt(std::string_view name, const NodeDescription& description,
                         const NetworkSpec& spec);

// Returns what `init` and `join` print on a host that cannot run the tunnel, and otherwise nothing.
std::string encryption_notice(const NodeDescription& description);

// A sentence for each reason why some of `nodes` cannot take part, naming them. A node without
// features is one of which they are not known.
std::vector<std::string> encryption_warnings(const NetworkSpec& spec,
                                             const std::vector<const Node*>& nodes);

// By which back end the network is encrypted and why, then encryption_warnings(). Empty: it is not
// encrypted.
std::vector<std::string> explain_encryption(const NetworkSpec& spec,
                                            const std::vector<const Node*>& nodes);

}  // namespace shoal::manager::control
