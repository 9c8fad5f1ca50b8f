// The ObjectStore that runs rclone(1), once for each operation. It repeats an operation that
// fails while others work.
// Thread rule: the reactor's. Other threads wait for the programs.
#pragma once
#include "backup/stores/object_store.h"

namespace sp::io {
class RealHost;
}

namespace sp::backup {

// Whether each old version in a bucket of S3 appears as an object, with its time after its name.
enum class OldVersions : bool { hidden, shown };

// `path`: an absolute directory, or REMOTE:PATH. Only a remote needs `config_file`, which must not
// be open to other users.
Result<std::unique_ptr<stores::ObjectStore>> open_rclone(io::RealHost& real, std::string path,
                                                         const std::string& config_file,
                                                         OldVersions versions);

}  // namespace sp::backup
