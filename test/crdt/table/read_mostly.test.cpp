// A value that is replaced while other threads read it.
#include "crdt/table/reader_gate.hpp"
#include "test/support/catch.hpp"

#include <atomic>
#include <string>

using rollcall::crdt::read_mostly;
using rollcall::crdt::reader_gate;

TEST_CASE("readers see whole values while the value is replaced, and old ones are freed") {
  static std::atomic<int> alive;
  struct value {
    explicit value(int n) : number(n), text(100, static_cast<char>('a' + n % 26)) { ++alive; }
    ~value() { --alive; }
    int number;
    std::string text;
  };
  reader_gate gate;
  std::atomic<int> faults{0}, reads{0};
  {
    read_mostly<value> x, other; // two values share the gate
    std::atomic<bool> stop{false};
    std::vector<std::thread> readers;
    for (int i = 0; i < 2; ++i)
      readers.emplace_back([&] {
        while (!stop) {
          x.read(gate, [&](const value* v) {
            if (v && v->text != std::string(100, static_cast<char>('a' + v->number % 26))) ++faults;
          });
          ++reads;
        }
      });
    for (int n = 0; n < 2000 || reads < 1000; ++n) {
      x.replace(gate, std::make_unique<const value>(n));
      other.replace(gate, n % 2 ? std::make_unique<const value>(n) : nullptr);
    }
    stop = true;
    for (auto& r : readers) r.join();
    x.replace(gate, nullptr);
    other.replace(gate, nullptr);
    CHECK(alive == 0);
  }
  CHECK(faults == 0);
}
