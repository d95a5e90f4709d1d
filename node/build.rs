//! Links the allocator's settings into the server and into `zke`. Each has its own.
//!
//! They cannot stand in `.cargo/config.toml`, which `cargo install --git` does not read. They are
//! in C because Rust exports a symbol only with `unsafe`.

const SETTINGS: &str = "src/jemalloc.c";

fn main() {
    println!("cargo::rerun-if-changed={SETTINGS}");
    // An object and not a library: jemalloc has a weak default, so the linker would take nothing
    // from a library.
    for object in cc::Build::new().file(SETTINGS).compile_intermediates() {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
}
