#include "tools/cli/node_keys.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sstream>

#include "platform/io/packet_linux.h"
#include "platform/os/os_linux.h"
#include "platform/os/replace_file_linux.h"
#include "tools/cli/text_file.h"

namespace sp::cli {

namespace {

constexpr mode_t key_directory_mode = S_IRWXU | S_IRGRP | S_IXGRP | S_IXOTH;
constexpr mode_t key_file_mode = S_IRUSR | S_IWUSR | S_IRGRP;
constexpr mode_t trust_file_mode = key_file_mode | S_IROTH;  // every caller of the API needs it
constexpr std::string_view key_file_format = "sp-node-key-1";

// Root may write these files for a beacon that runs as another user.
Result<std::optional<os::FileOwner>> owner_below(const os::Fd& directory, const std::string& path) {
  struct stat status {};
  if (fstat(directory.number(), &status) != 0) return os::system_error("stat " + path, errno);
  return geteuid() == 0 ? std::optional(os::FileOwner{status.st_uid, status.st_gid}) : std::nullopt;
}

class KeyFiles final : public wire::KeyStore {
 public:
  KeyFiles(const Config& config, const NodeConfig& node)
      : cluster_(config.cluster_id),
        node_(node.id),
        state_dir_(node.state_dir),
        directory_(key_directory(node)) {}

  Result<std::vector<crypto::Key>> load_seeds() const override {
    const std::string path = directory_ + "/node.key";
    std::vector<crypto::Key> seeds;
    const auto text = read_bytes(path, Secrecy::secret);
    if (!text.ok()) return text.error().code() == Code::not_found ? Result(seeds) : text.error();
    std::istringstream in(*text);
    std::string format, owner, word;
    in >> format >> owner;
    bool is_intact = format == key_file_format;
    while (is_intact && in >> word) is_intact = from_hex(word, seeds.emplace_back());
    if (!is_intact || seeds.empty() || seeds.size() > wire::own_keys_max)
      return Error(Code::invalid, path + " is damaged. Remove it, and see sp-node-keys(7)");
    // A host that was copied from another node must not share that node's key.
    if (owner != owner_text()) seeds.clear();
    return seeds;
  }

  Result<wire::TrustList> load_trust() const override {
    const std::string path = directory_ + "/trust";
    const auto text = read_bytes(path, Secrecy::open);
    if (!text.ok())
      return text.error().code() == Code::not_found ? Result(wire::TrustList()) : text.error();
    auto list = wire::TrustList::parse(*text);
    if (!list.ok())
      return Error(Code::invalid, fmt::format("{}: {}. Copy this file from another node", path,
                                              list.error().message()));
    return list->cluster == cluster_ ? list : wire::TrustList();
  }

  Status save_seeds(const std::vector<crypto::Key>& seeds) override {
    std::string text = fmt::format("{} {}\n", key_file_format, owner_text());
    for (const crypto::Key& seed : seeds) text += to_hex(seed) + "\n";
    return replace("node.key", text, key_file_mode);
  }

  Status save_trust(const wire::TrustList& list) override {
    return replace("trust", list.text(), trust_file_mode);
  }

  bool has_own_number() const {
    const auto text = read_text(directory_ + "/node", Secrecy::open);
    return text.ok() && first_line(*text).text == owner_text();
  }

  Status save_own_number() const { return replace("node", owner_text() + "\n", trust_file_mode); }

 private:
  std::string owner_text() const { return fmt::format("{:016x}/{}", cluster_, node_); }

  Result<os::Fd> open_directory() const {
    SP_TRY(const os::Fd parent, os::open_fd(state_dir_, O_RDONLY | O_DIRECTORY));
    const bool is_new = mkdir(directory_.c_str(), S_IRWXU) == 0;
    if (!is_new && errno != EEXIST) return os::system_error("create " + directory_, errno);
    SP_TRY(os::Fd directory, os::open_fd(directory_, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
    if (!is_new) return directory;
    SP_TRY(const auto owner, owner_below(parent, state_dir_));
    if ((owner && fchown(directory.number(), owner->user, owner->group) != 0) ||
        fchmod(directory.number(), key_directory_mode) != 0)
      return os::system_error("set the owner and mode of " + directory_, errno);
    if (fsync(parent.number()) != 0) return os::system_error("flush " + state_dir_, errno);
    return directory;
  }

  Status replace(const std::string& name, const std::string& text, mode_t mode) const {
    SP_TRY(const os::Fd directory, open_directory());
    SP_TRY(const auto owner, owner_below(directory, directory_));
    return os::replace_file(directory, directory_ + "/" + name, text,
                            {.mode = mode, .durability = os::Durability::flushed, .owner = owner});
  }

  const ClusterId cluster_;
  const NodeId node_;
  const std::string state_dir_, directory_;
};

// The package creates the first folder.
std::string local_folder_of(const NodeConfig& node) {
  const std::string of_package = io::run_path("servers");
  return access(of_package.c_str(), X_OK) == 0 ? of_package : node.state_dir;
}

}  // namespace

std::string key_directory(const NodeConfig& node) { return node.state_dir + "/keys"; }

std::shared_ptr<wire::KeyStore> key_store(const Config& config, const NodeConfig& node) {
  return std::make_shared<KeyFiles>(config, node);
}

Result<std::vector<crypto::KeyPair>> load_node_keys(const Config& config, const NodeConfig& node) {
  SP_TRY(const auto seeds, KeyFiles(config, node).load_seeds());
  return std::vector<crypto::KeyPair>(seeds.begin(), seeds.end());
}

Result<wire::TrustList> load_trust(const Config& config, const NodeConfig& node) {
  return KeyFiles(config, node).load_trust();
}

Status remember_node(const Config& config, const NodeConfig& node) {
  const KeyFiles files(config, node);
  return files.has_own_number() ? Status() : files.save_own_number();
}

std::optional<NodeConfig> remembered_node(const Config& config) {
  std::optional<NodeConfig> found;
  for (const auto& [id, node] : config.nodes) {
    if (!KeyFiles(config, node).has_own_number()) continue;
    if (found) return std::nullopt;
    found = node;
  }
  return found;
}

Result<wire::ClusterKey> load_credentials(const Config& config, const NodeConfig& node) {
  wire::ClusterKey key{.node_keys = key_store(config, node), .local_folder = local_folder_of(node)};
  if (map::is_host(node.id)) {
    SP_TRY(const auto seeds, key.node_keys->load_seeds());
    SP_TRY(const wire::TrustList trust, key.node_keys->load_trust());
    if (seeds.empty() || trust.cluster == 0)
      return Error(Code::not_found,
                   fmt::format("the keys of host {0} are missing in {1}. Join again "
                               "with a ticket from 'sp-host invite {0}'",
                               node.id, key_directory(node)));
    key.is_missing = true;
    return key;
  }
  auto bytes = load_key(config);
  if (bytes.ok()) {
    key.bytes = *bytes;
    return key;
  }
  const auto trust = key.node_keys->load_trust();
  if (!trust.ok() && trust.error().code() == Code::invalid) return trust.error();
  if (!trust.ok() || !trust->nodes.contains(node.id) ||
      (bytes.error().code() != Code::not_found && !trust->node_keys_required))
    return std::move(bytes).error();
  key.is_missing = true;
  return key;
}

}  // namespace sp::cli
