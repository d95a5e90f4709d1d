//! Judges whether what a process uses levels off in a long run.

use std::collections::BTreeMap;
use std::fmt::Display;

use anyhow::{Context, Result, ensure};

use crate::report::{median, say};

/// Something that a process uses, with the growth that is noise.
#[derive(Debug)]
pub struct Resource {
    /// Its unit and name, as they follow a number.
    pub name: &'static str,
    /// It may grow by this share.
    pub percent: u64,
    /// It may grow by this much on top.
    pub amount: u64,
}

/// Compares the median of the last third of each process's samples with that of the third before.
/// The first third is its warm-up. A sample has an amount of each resource.
pub fn ensure_level<const N: usize>(
    resources: &[Resource; N],
    samples: &BTreeMap<impl Display, Vec<[u64; N]>>,
) -> Result<()> {
    let mut growing = Vec::new();
    for (process, samples) in samples {
        for (index, resource) in resources.iter().enumerate() {
            let amounts = Vec::from_iter(samples.iter().map(|usage| usage[index]));
            let third = |n: usize| {
                median(&amounts[n * amounts.len() / 3..(n + 1) * amounts.len() / 3])
                    .context("the run is too short to judge; raise ZK_E2E_SECONDS")
            };
            let (first, second, last) = (third(0)?, third(1)?, third(2)?);
            let line = format!("{process}: {first}, {second}, {last} {}", resource.name);
            say(&line);
            if last > second + second * resource.percent / 100 + resource.amount {
                growing.push(line);
            }
        }
    }
    ensure!(growing.is_empty(), "these do not level off: {growing:#?}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steady_growth_of_any_resource_fails_but_a_warm_up_and_a_peak_do_not() {
        let resources = [(5, 1024), (0, 5), (20, 0)].map(|(percent, amount)| Resource {
            name: "things",
            percent,
            amount,
        });
        let judge = |usage: fn(u64) -> [u64; 3]| {
            ensure_level(
                &resources,
                &[("example", (0..90).map(usage).collect())].into(),
            )
        };
        assert!(judge(|n| [500 * n.min(30), if n == 80 { 99 } else { 30 }, 9000]).is_ok());
        assert!(judge(|n| [10_000 + 100 * n, 30, 9000]).is_err());
        assert!(judge(|n| [10_000, 30 + n / 3, 9000]).is_err());
        assert!(judge(|n| [10_000, 30, 9000 + 300 * n]).is_err());
    }
}
