//! A covering array: few runs in which every two ingredients meet. It is built greedily.

use std::collections::BTreeSet;

use super::ingredients::{EDITS, EXCLUSIVE, FEATURES, NEEDS, OBSTACLES, Table};
use super::judge::{MOMENT, REST, Run};
use crate::api_model::Random;

/// Two names, in alphabetical order.
pub type Pair = (&'static str, &'static str);

/// The pairs that must be played.
pub fn all() -> BTreeSet<Pair> {
    let mut all = within(&Vec::from_iter(names()));
    all.retain(|(a, b)| fits(&[a], b));
    all
}

/// The pairs that meet in a run.
pub fn within(run: &[&'static str]) -> BTreeSet<Pair> {
    let own = Vec::from_iter(names().filter(|it| run.contains(it)));
    own.iter()
        .flat_map(|a| own.iter().map(move |b| (*a, *b)))
        .filter(|(a, b)| a < b)
        .collect()
}

/// Runs that cover all pairs. Each seed gives other triples, orders and choices of the user.
pub fn covering(seed: u64) -> Vec<Run> {
    let (mut random, mut open, mut runs) = (Random::new(seed), all(), Vec::new());
    while let Some(&(a, b)) = open.iter().nth(random.below(open.len())) {
        let mut chosen = vec![a, b];
        while let Some(next) = best(&chosen, &open, &mut random) {
            chosen.push(next);
        }
        // Most obstacles only show when a member comes or goes.
        if !chosen.iter().any(|it| has(EDITS, it)) {
            chosen.push("replace");
        }
        // The first few runs cover all pairs with a feature, and the others would have none.
        let feature = random
            .pick(FEATURES)
            .map(|it| it.0)
            .filter(|it| fits(&chosen, it));
        chosen.extend(feature);
        for (name, needed) in NEEDS {
            if chosen.contains(name) && !chosen.contains(needed) {
                chosen.push(needed);
            }
        }
        open = &open - &within(&chosen);
        runs.push(arranged(&chosen, &mut random));
    }
    runs
}

/// The same runs at a site, with and without voters in turn. What only a home has is left out.
pub fn at_sites(seed: u64) -> impl Iterator<Item = Run> {
    let kinds = ["at-site", "at-second-site"].into_iter().cycle();
    covering(seed)
        .into_iter()
        .zip(kinds)
        .map(|(mut run, kind)| {
            run.names
                .retain(|it| !["backup", "bucket-away", "site", "add-site"].contains(it));
            run.names.insert(0, kind);
            run
        })
}

/// The ingredient that adds the most open pairs to a run, if any adds one.
fn best(
    chosen: &[&'static str],
    open: &BTreeSet<Pair>,
    random: &mut Random,
) -> Option<&'static str> {
    let gain = |name: &'static str| {
        chosen
            .iter()
            .filter(|it| open.contains(&(name.min(it), name.max(it))))
            .count()
    };
    let ranked = names()
        .filter(|it| fits(chosen, it))
        .map(|it| (gain(it), random.next(), it));
    ranked.max().filter(|it| it.0 > 0).map(|it| it.2)
}

fn fits(chosen: &[&str], name: &str) -> bool {
    let excludes = |row: &&[&str]| row.contains(&name) && chosen.iter().any(|it| row.contains(it));
    let is_full =
        |table, most| has(table, name) && chosen.iter().filter(|it| has(table, it)).count() >= most;
    !(chosen.contains(&name)
        || EXCLUSIVE.iter().any(excludes)
        || is_full(OBSTACLES, OBSTACLES_MAX)
        || is_full(EDITS, EDITS_MAX))
}

/// The obstacles come first, so that each edit meets them. An edit comes together with the one
/// before it, in the middle of its work, or when that has got as far as it can.
fn arranged(chosen: &[&'static str], random: &mut Random) -> Run {
    let of = |table| chosen.iter().copied().filter(move |it| has(table, it));
    let mut names = Vec::from_iter(of(FEATURES).chain(of(OBSTACLES)));
    for edit in of(EDITS) {
        names.extend([None, None, Some(MOMENT), Some(REST)][random.below(4)]);
        names.push(edit);
    }
    Run {
        names,
        remedy: None,
        seed: random.next() % 1000,
    }
}

fn names() -> impl Iterator<Item = &'static str> {
    [FEATURES, OBSTACLES, EDITS]
        .into_iter()
        .flatten()
        .map(|it| it.0)
}

pub fn has(table: Table, name: &str) -> bool {
    table.iter().any(|it| it.0 == name)
}

/// With more, one would mostly hide the others.
const OBSTACLES_MAX: usize = 2;
const EDITS_MAX: usize = 3;
