// The allocator, jemalloc, gets one arena. An arena never gives back its records of the memory that it has handed out, which take
// megabytes for a large tree. A shipper loads one for each proof, on whichever thread is free, so it would grow with each further arena.
const char *_rjem_malloc_conf = "narenas:1";
