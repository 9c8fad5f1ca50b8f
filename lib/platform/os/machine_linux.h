// Facts about the computer that this process runs on. Thread rule: any thread.
#pragma once

namespace sp::os {

// False only if the processor says that it runs without a hypervisor.
bool may_be_virtual_machine();
// Whether the processor has the AES instructions for vectors of 512 bits, which OpenSSL 3.5 uses.
bool has_vaes();

}  // namespace sp::os
