// The codecs of the secrets and configs of a service.
//
// A flag's value is NAME, or source=NAME,target=PATH,uid=0,gid=0,mode=0444. The managers resolve
// the name, and choose the target if there is none.
#pragma once

#include "model/settings/setting.h"

namespace shoal::settings {

extern const Codec kSecretUses;
extern const Codec kConfigUses;

}  // namespace shoal::settings
