// Whose requests a server takes up while several clients ask.
#include "storage/serve/admission.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "platform/io/sim/world.h"

namespace sp::serve {
namespace {

struct Scene {
  io::SimWorld world{11};
  io::SimHost& host = world.add_host("server", "10.0.0.1");
  std::deque<ClientRequest> served;
  Admission admission;

  explicit Scene(uint32_t in_service_first = 16)
      : admission(
            host.host(), in_service_first,
            [this](ClientRequest request) { served.push_back(std::move(request)); },
            [](VolumeId volume) { return volume == promised ? 1000 : 0; }) {}
  static constexpr VolumeId promised = 7;
  void arrive(uint64_t link, uint64_t count, VolumeId volume = 1, uint64_t process = 0) {
    for (uint64_t i = 0; i < count; ++i) {
      ClientRequest request;
      request.link = link;
      request.request = i;
      request.client_start = process;
      request.read.object.volume = volume;
      admission.arrive(std::move(request));
    }
  }
  size_t served_of(VolumeId volume) const {
    return static_cast<size_t>(std::count_if(
        served.begin(), served.end(), [volume](const auto& r) { return r.volume() == volume; }));
  }
  // Client 1, while client 2 has one request in service.
  void ask_beside_another(uint64_t count) {
    arrive(2, 1);
    arrive(1, count);
  }
  size_t in_service(uint64_t link) const {
    return static_cast<size_t>(std::count_if(served.begin(), served.end(),
                                             [link](const auto& r) { return r.link == link; }));
  }
  // The oldest one is answered.
  void answer() { served.pop_front(), world.run_for(std::chrono::milliseconds(1)); }
};

}  // namespace

TEST_CASE("a client that is alone waits for nothing") {
  Scene scene;
  scene.arrive(1, 200);
  CHECK_EQ(scene.in_service(1), 200);
  CHECK_EQ(scene.admission.waiting(), 0);
}

TEST_CASE("a client that asks much has its share in service, and another one is served at once") {
  Scene scene;
  scene.ask_beside_another(200);
  CHECK_EQ(scene.in_service(1), 8);
  scene.arrive(2, 7);
  CHECK_EQ(scene.in_service(2), 8);
  CHECK_EQ(scene.admission.waiting(), 192);
}

TEST_CASE("the lanes of a client count as one client") {
  Scene scene;
  constexpr uint64_t process = 77;
  for (const uint64_t link : {1, 3}) scene.arrive(link, 100, 1, process);
  CHECK_EQ(scene.admission.waiting(), 0);
  scene.served.clear();
  scene.admission.tick(1);
  scene.arrive(1, 1, 1, process);
  scene.arrive(2, 100);
  for (const uint64_t link : {1, 3}) scene.arrive(link, 100, 1, process);
  CHECK_EQ(scene.in_service(1), 4);
  CHECK_EQ(scene.in_service(3), 4);
  CHECK_EQ(scene.in_service(2), 8);
}

TEST_CASE("what waits is served in its order, as what was served ends, by turns") {
  Scene scene;
  scene.ask_beside_another(20);
  scene.arrive(2, 19);
  std::vector<uint64_t> links;
  std::vector<uint64_t> next(3);
  while (!scene.served.empty()) {
    const ClientRequest& request = scene.served.front();
    CHECK_EQ(request.request, request.link == 2 && next[2] > 0 ? next[2] - 1 : next[request.link]);
    ++next[request.link];
    links.push_back(request.link);
    scene.answer();
  }
  CHECK_EQ(links.size(), 40);
  CHECK_EQ(scene.admission.waiting(), 0);
  // Once both wait, neither is ahead of the other by more than its share.
  int ahead = 0;
  for (size_t i = 16; i < links.size(); ++i) {
    ahead += links[i] == 1 ? 1 : -1;
    CHECK_LE(std::abs(ahead), 8);
  }
}

TEST_CASE("a share is not below the least of one client, however many ask") {
  Scene scene;
  for (uint64_t link = 1; link <= 100; ++link) scene.arrive(link, 10);
  CHECK_GE(scene.in_service(100), limits::client_in_service_min);
}

TEST_CASE("a server of several disks has more in service, and large requests count for several") {
  Scene scene;
  scene.admission.tick(3);
  scene.ask_beside_another(200);
  CHECK_EQ(scene.in_service(1), 24);
  ClientRequest large;
  large.link = 2;
  large.kind = ClientRequest::Kind::write;
  large.write.block_count = 256;
  scene.admission.arrive(std::move(large));
  scene.arrive(2, 1);
  CHECK_EQ(scene.in_service(2), 2);
  CHECK_EQ(scene.admission.waiting(), 177);
}

TEST_CASE("a client that has gone quiet takes no part of the others' share for long") {
  Scene scene;
  scene.ask_beside_another(100);
  CHECK_EQ(scene.in_service(1), 8);
  scene.answer();  // that of client 2
  scene.admission.tick(1);
  scene.admission.tick(1);
  scene.world.run_for(std::chrono::milliseconds(1));
  CHECK_EQ(scene.in_service(1), 100);
}

namespace {

// Two clients that ask again as soon as they are answered, and a disk that works on some requests
// at a time.
struct Contest {
  Scene scene{24};
  uint64_t modest = 0, greedy = 0;  // answered

  void run(size_t at_a_time, int each_takes_us, int seconds) {
    for (int us = 0; us < seconds * 1'000'000; us += each_takes_us) {
      for (size_t i = std::min(at_a_time, scene.served.size()); i > 0; --i) {
        const uint64_t link = scene.served.front().link;
        scene.served.pop_front();
        ++(link == 1 ? modest : greedy);
        scene.arrive(link, 1);
      }
      scene.world.run_for(std::chrono::microseconds(each_takes_us));
      if (us % 50'000 < each_takes_us) scene.admission.turn_over();
      if (us % 200'000 < each_takes_us) scene.admission.tick(1);
    }
  }
  Contest() {
    scene.arrive(1, 4);
    scene.arrive(2, 200);
  }
};

}  // namespace

// With 24 in service it had half of that.
TEST_CASE("a client that asks little has its part of a disk that can do no more") {
  Contest contest;
  contest.run(1, 200, 5);
  contest.modest = contest.greedy = 0;
  contest.run(1, 200, 5);
  CHECK_GT(contest.modest, contest.greedy / 2);
  CHECK_GT(contest.modest + contest.greedy, 24'000);
}

TEST_CASE("a disk that works on many requests at a time has them, with several clients as well") {
  Contest contest;
  contest.run(64, 1000, 5);
  contest.modest = contest.greedy = 0;
  contest.run(64, 1000, 5);
  CHECK_GT(contest.modest, 19'000);
  CHECK_GT(contest.greedy, 220'000);  // 60 at a time; with 24 in service it had 60'000
}

TEST_CASE("what a volume was promised is served in time, whatever else waits") {
  Scene scene;
  scene.ask_beside_another(100);
  scene.arrive(1, 100, Scene::promised);
  CHECK_EQ(scene.served_of(Scene::promised), 11);  // of a hundredth of a second, and the next one
  scene.world.run_for(std::chrono::milliseconds(50));
  CHECK_EQ(scene.served_of(Scene::promised), 61);
  CHECK_EQ(scene.served_of(1), 9);
  scene.world.run_for(std::chrono::seconds(1));
  CHECK_EQ(scene.served_of(Scene::promised), 100);
  CHECK_EQ(scene.admission.waiting(), 92);
}

TEST_CASE("what was promised and got its turn as others do is not served twice") {
  Scene scene;
  scene.ask_beside_another(8);
  scene.arrive(1, 20, Scene::promised);
  while (!scene.served.empty()) scene.answer();
  scene.world.run_for(std::chrono::seconds(1));
  CHECK(scene.served.empty());
  CHECK_EQ(scene.admission.waiting(), 0);
  scene.ask_beside_another(8);
  scene.arrive(1, 30, Scene::promised);
  scene.admission.link_closed(1);
  scene.world.run_for(std::chrono::seconds(1));
  CHECK_EQ(scene.admission.waiting(), 0);
}

// What it had above its promise was a debt, and the promise void for as long as that took to pay.
TEST_CASE("a volume that had more than it was promised has its promise all the same") {
  Scene scene;
  scene.ask_beside_another(8);
  for (int i = 0; i < 2000; ++i) {
    scene.arrive(1, 1, Scene::promised);
    scene.served.erase(std::find_if(scene.served.begin(), scene.served.end(),
                                    [](const auto& r) { return r.link == 1; }));
    scene.world.run_for(std::chrono::microseconds(10));
  }
  scene.arrive(1, 100, Scene::promised);
  const size_t before = scene.served_of(Scene::promised);
  scene.world.run_for(std::chrono::milliseconds(50));
  CHECK_GE(scene.served_of(Scene::promised), before + 45);
}

TEST_CASE("what was promised to one volume takes nothing from others of its client") {
  Scene scene;
  scene.ask_beside_another(100);
  scene.arrive(1, 100, Scene::promised);
  scene.world.run_for(std::chrono::milliseconds(20));
  REQUIRE_GT(scene.served_of(Scene::promised), 20);
  // Those stay in service; each of the other volume that ends makes room for the next one.
  const auto of_other = [&] {
    return std::find_if(scene.served.begin(), scene.served.end(),
                        [](const auto& r) { return r.link == 1 && r.volume() == 1; });
  };
  for (int i = 0; i < 20; ++i) {
    REQUIRE(of_other() != scene.served.end());
    scene.served.erase(of_other());
    scene.world.run_for(std::chrono::microseconds(10));
  }
  CHECK_EQ(scene.served_of(1), 9);
}

TEST_CASE("a link that closes takes along what waits, and its tickets do no harm afterwards") {
  Scene scene;
  scene.ask_beside_another(100);
  scene.admission.link_closed(1);
  CHECK_EQ(scene.admission.waiting(), 0);
  scene.served.clear();
  scene.arrive(1, 3);
  CHECK_EQ(scene.in_service(1), 3);
}

TEST_CASE("a client that keeps to no window gets its refusals, and no memory") {
  Scene scene;
  scene.ask_beside_another(8 + limits::client_window_per_server + 5);
  CHECK_EQ(scene.admission.waiting(), limits::client_window_per_server);
  CHECK_EQ(scene.in_service(1), 13);
}

}  // namespace sp::serve
