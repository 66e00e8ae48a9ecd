#include "base/free_memory.hpp"

#include "test/support/catch.hpp"

#include <vector>

TEST_CASE("free_elements frees the memory of a vector, which an assignment of {} keeps") {
  std::vector<int> x(1000);
  x = {};
  CHECK(x.capacity() == 1000);
  rollcall::free_elements(x);
  CHECK(x.capacity() == 0);
}
