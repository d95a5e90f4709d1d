//! The depth of all campaigns, from the one variable `ZK_TEST_DEPTH`: `quick`, which is the
//! default, or `long`.

use std::env::{self, VarError};
use std::ops::Range;

/// The number of seeds or cases of a quick campaign.
pub const QUICK_CASES: u64 = 20;
const VARIABLE: &str = "ZK_TEST_DEPTH";

/// True if campaigns run at full depth. A mistyped value panics, so that a quick run cannot pass
/// for a long one.
#[must_use]
pub fn is_long() -> bool {
    match env::var(VARIABLE).as_deref() {
        Err(VarError::NotPresent) | Ok("" | "quick") => false,
        Ok("long") => true,
        Ok(_) | Err(VarError::NotUnicode(_)) => panic!("set {VARIABLE} to quick or long"),
    }
}

/// Chooses a number of cases, seeds or seconds by the depth.
pub fn pick<T>(quick: T, long: T) -> T {
    if is_long() { long } else { quick }
}

/// The seeds or cases to run: all of them at full depth, otherwise at most 20, spread over the
/// range.
pub fn share(all: Range<u64>) -> impl Iterator<Item = u64> {
    let apart = all.clone().count().div_ceil(QUICK_CASES as usize);
    // An odd step keeps cases of both kinds where a test alternates between two.
    all.step_by(pick(apart | 1, 1))
}
