// Lookout: asks management services side by side whether they are there, in threads of their own.
//
// A host that stands still takes connections and never answers. Who asks one after the other waits
// for it each time; here the others are asked as well when one lets a moment pass. The destructor
// ends questions that are still open. For one thread.
#pragma once
#include <chrono>
#include <condition_variable>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "platform/io/net.h"

namespace sp::api {

class Transport;  // client_transport.h. Null means plain HTTP.

enum class Presence { there, refuses, silent };

// One question. Any answer will do: it is no call, and who is not active answers it, too.
class PresenceQuestion {
 public:
  PresenceQuestion(const io::Address& address, const std::string& token,
                   std::chrono::milliseconds patience, std::shared_ptr<Transport> transport = {});
  ~PresenceQuestion();
  Presence ask();  // blocks, `patience` at the most
  void stop();     // from another thread: ask() returns soon

 private:
  struct Http;
  std::unique_ptr<Http> http_;
  std::string token_;
};

class Lookout {
 public:
  Lookout(std::vector<io::Address> addresses, std::string token, std::chrono::milliseconds patience,
          std::shared_ptr<Transport> transport = {});
  ~Lookout();
  Lookout(const Lookout&) = delete;
  Lookout& operator=(const Lookout&) = delete;

  // The first of `order` (indexes of addresses) that is there. Those that refuse or are silent are
  // in absent() then.
  std::optional<size_t> find(const std::vector<size_t>& order);
  const std::map<size_t, Presence>& absent() const { return absent_; }

 private:
  struct Asked {
    std::unique_ptr<PresenceQuestion> question;
    std::optional<Presence> answer;
    std::thread thread;
  };
  void ask(size_t index);
  // Until one is there, all that were asked have answered, or the time is over.
  std::optional<size_t> wait(std::chrono::milliseconds time);
  bool all_answered();

  std::vector<io::Address> addresses_;
  std::string token_;
  std::chrono::milliseconds patience_;
  std::shared_ptr<Transport> transport_;
  std::mutex mutex_;  // of the answers
  std::condition_variable answered_;
  std::map<size_t, Asked> asked_;
  std::map<size_t, Presence> absent_;
};

}  // namespace sp::api
