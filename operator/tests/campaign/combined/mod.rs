//! Combines features, obstacles and edits, and checks that a user who follows the advice gets out.
//!
//! `pairs` chooses runs from the `ingredients`, and `fixed` adds some that are always played.
//! `judge` plays a run: it checks the `rules`, and lets the `user` act whenever nothing moves.
//!
//! `COMBINED_SEED` plays all runs with that seed, and `COMBINED_RUN` one as a failure names it.

mod fixed;
mod ingredients;
mod judge;
mod mishaps;
mod pairs;
mod rules;
mod user;

use std::collections::BTreeSet;
use std::sync::Mutex;

use operator::advice::Remedy;

use super::tally::in_parallel;
use judge::{Coverage, Run};

#[test]
fn a_user_who_follows_the_advice_gets_out() {
    if let Ok(line) = std::env::var("COMBINED_RUN") {
        play(&Vec::from_iter(line.split(';').map(Run::parse)));
        return;
    }
    let seed = std::env::var("COMBINED_SEED")
        .ok()
        .map(|it| it.parse().unwrap());
    if seed.is_none() && !depth::is_long() {
        play(&fixed::quick());
        return;
    }
    let mut runs = fixed::all();
    runs.extend(pairs::covering(seed.unwrap_or(0)));
    let Coverage { pairs, remedies } = play(&runs);
    let missing = Vec::from_iter(pairs::all().difference(&pairs).copied());
    assert!(missing.is_empty(), "never combined: {missing:?}");
    let unplayed = Vec::from_iter(Remedy::ALL.iter().filter(|it| !remedies.contains(it)));
    assert!(unplayed.is_empty(), "never played: {unplayed:?}");
}

#[test]
fn a_user_of_a_site_who_follows_the_advice_gets_out() {
    let seed = std::env::var("COMBINED_SEED").map_or(0, |it| it.parse().unwrap());
    let runs = pairs::at_sites(seed).take(depth::pick(1, usize::MAX));
    play(&Vec::from_iter(runs));
}

/// Without playing them, so that a quick run notices a new remedy, too.
#[test]
fn the_runs_aim_at_every_pair_and_every_remedy() {
    let planned = pairs::covering(0)
        .into_iter()
        .flat_map(|it| pairs::within(&it.names));
    assert_eq!(BTreeSet::from_iter(planned), pairs::all());
    let aimed = BTreeSet::from_iter(fixed::all().into_iter().filter_map(|it| it.remedy));
    assert_eq!(Vec::from_iter(aimed), Remedy::ALL);
}

fn play(runs: &[Run]) -> Coverage {
    let covered = Mutex::new(Coverage::default());
    let tally = in_parallel("combined", runs, |run| {
        let (tally, own) = super::model::run(judge::play(run));
        let mut covered = covered.lock().unwrap();
        covered.pairs.extend(own.pairs);
        covered.remedies.extend(own.remedies);
        tally
    });
    let (covered, all) = (covered.into_inner().unwrap(), pairs::all());
    println!(
        "{} of {} pairs covered, {} of {} remedies played",
        all.intersection(&covered.pairs).count(),
        all.len(),
        covered.remedies.len(),
        Remedy::ALL.len()
    );
    tally.finish();
    covered
}
