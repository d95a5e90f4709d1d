// The server's allocator, jemalloc, gets one arena. Hardly more than two threads of a server allocate memory, and each arena
// keeps some that is free. Large allocations get no extra page: the tree consists of them.
// Free memory counts against a container's limit, so it goes back within 50 ms. With the default of ten seconds, a tree that
// replaces another would be resident beside it. A load is faster still, and so pauses near the limit: see node/storage/src/free_memory.rs.
#define SETTINGS "narenas:1,cache_oblivious:false,dirty_decay_ms:50"

#ifdef __linux__
#include <sys/prctl.h>

// jemalloc asks for huge pages, but the process refuses them except while a large tree loads: see node/storage/src/huge_pages.rs.
const char *_rjem_malloc_conf = SETTINGS ",thp:always";

// It runs before jemalloc touches any memory. If it fails, the server only takes a few megabytes more.
__attribute__((constructor(101))) static void refuse_huge_pages(void) {
    prctl(PR_SET_THP_DISABLE, 1L, 0L, 0L, 0L);
}
#else
const char *_rjem_malloc_conf = SETTINGS;
#endif
