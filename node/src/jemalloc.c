// The server's allocator, jemalloc, gets one arena. Hardly more than two threads of a server allocate memory, and each arena
// keeps some that is free. Large allocations get no extra page: the tree consists of them.
const char *_rjem_malloc_conf = "narenas:1,cache_oblivious:false";
