//! The program `zke`, which is also `kubectl-zke`.

/// A tree consists of many small objects, and musl's allocator is slow with them. The settings
/// are in `jemalloc.c`.
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> std::process::ExitCode {
    zke::main()
}
