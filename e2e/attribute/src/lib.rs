//! `#[test]` for the programs that `e2e::harness` runs.
//!
//! They import it with `#[macro_use]`, so that it takes the place of Rust's attribute in all their
//! modules. Under another name, a test that was marked with Rust's by habit would be dropped
//! without a word.

use proc_macro::TokenStream;

/// Registers a function as a test. It returns nothing, or an `anyhow::Result<()>`.
#[proc_macro_attribute]
pub fn test(_arguments: TokenStream, function: TokenStream) -> TokenStream {
    let words = function.clone().into_iter().map(|token| token.to_string());
    let name = words.skip_while(|word| word != "fn").nth(1);
    let name = name.expect("#[test] stands before a function");
    // `cfg(test)` tells clippy that the function may panic.
    let registration = format!("::e2e::register_test!({name}); #[cfg(test)]");
    let mut tokens: TokenStream = registration
        .parse()
        .expect("the registration is valid Rust");
    tokens.extend(function);
    tokens
}
