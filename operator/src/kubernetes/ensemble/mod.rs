//! [`pass`] looks at one ensemble and takes at most one step. `gather` asks all questions, and
//! `backend` hands the step to `pods`, `claims`, `certificates` or the members. `upkeep` has the
//! updates outside the plan. Each part keeps its own piece of [`context::ReconcileCache`].

mod admission;
mod aliases;
mod backend;
pub(super) mod certificates;
pub mod context;
mod default_class;
mod failed_steps;
mod failures;
mod gather;
mod in_place;
mod labels;
mod logins;
mod manifest;
mod orphans;
pub mod owned;
mod ownership;
pub mod pass;
pub(super) mod password;
mod pods;
mod resource_quota;
pub mod shared;
pub(super) mod status;
mod stopping;
mod upkeep;
mod volumes;

/// Makes a future in a stack frame of its own, and boxes it. An unoptimized build reserves room in
/// the caller's frame for each future that the caller makes, and a pass makes enough large ones to
/// overflow a thread's stack.
fn boxed<F>(make: impl FnOnce() -> F) -> std::pin::Pin<Box<F>> {
    Box::pin(make())
}
