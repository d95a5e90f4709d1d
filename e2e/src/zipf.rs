//! A skewed choice of keys, as in YCSB: the key of rank `r` is chosen in proportion to `r^-0.99`,
//! and the ranks are scattered over all keys. A draw reads a small table and calls no math
//! function, because the load shares its cores with the servers.

/// Zipf's distribution over the keys `0..keys`.
#[derive(Clone, Debug)]
pub(crate) struct Zipf {
    keys: u64,
    /// The ranks, with fractions, that divide all draws into [`SLOTS`] equal shares. Within a
    /// share, draws are spread evenly.
    bounds: Vec<f64>,
}

impl Zipf {
    pub(crate) fn new(keys: usize) -> Self {
        let weights: Vec<f64> = (1..=keys)
            .map(|rank| (rank as f64).powf(-EXPONENT))
            .collect();
        let share = weights.iter().sum::<f64>() / SLOTS as f64;
        let (mut bounds, mut below) = (Vec::new(), 0.0);
        for (rank, weight) in weights.into_iter().enumerate() {
            while bounds.len() < SLOTS && bounds.len() as f64 * share < below + weight {
                bounds.push(rank as f64 + (bounds.len() as f64 * share - below) / weight);
            }
            below += weight;
        }
        bounds.push(keys as f64);
        let keys = keys as u64;
        Self { keys, bounds }
    }

    /// Turns 64 random bits into a key.
    #[inline]
    pub(crate) fn key(&self, bits: u64) -> u64 {
        self.scatter(self.rank(bits))
    }

    /// The most popular key has rank 0.
    #[inline]
    fn rank(&self, bits: u64) -> u64 {
        let slot = (bits >> 32) as usize % SLOTS;
        let (from, to) = (self.bounds[slot], self.bounds[slot + 1]);
        let fraction = f64::from(bits as u32) / (1u64 << 32) as f64;
        u64::from((from + fraction * (to - from)) as u32)
    }

    /// A permutation, because the factor is a prime and larger than any number of keys.
    #[inline]
    fn scatter(&self, rank: u64) -> u64 {
        rank * 2_654_435_761 % self.keys
    }
}

const EXPONENT: f64 = 0.99;
const SLOTS: usize = 1024;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn ranks_are_drawn_as_often_as_the_formula_says() {
        const KEYS: usize = 1_000_000;
        const DRAWS: usize = 500_000;
        let (zipf, mut random) = (Zipf::new(KEYS), fastrand::Rng::with_seed(1));
        let ranks: Vec<u64> = (0..DRAWS).map(|_| zipf.rank(random.u64(..))).collect();
        let weight = |ranks: usize| (1..=ranks).map(|it| (it as f64).powf(-0.99)).sum::<f64>();
        let total = weight(KEYS);
        for best in [1, 2, 10, 1000, 100_000, 900_000, KEYS] {
            let drawn = ranks.iter().filter(|rank| **rank < best as u64).count();
            let (found, expected) = (drawn as f64 / DRAWS as f64, weight(best) / total);
            assert!((found - expected).abs() < 0.002, "{best}: {found}");
        }
    }

    #[test]
    fn every_key_has_a_rank() {
        for keys in [1, 7, 1000, 4096] {
            let zipf = Zipf::new(keys);
            let found: BTreeSet<u64> = (0..zipf.keys).map(|rank| zipf.scatter(rank)).collect();
            assert!(found.into_iter().eq(0..zipf.keys), "{keys}");
            assert_eq!([zipf.rank(0), zipf.rank(u64::MAX)], [0, zipf.keys - 1]);
        }
    }

    #[test]
    fn the_most_popular_keys_lie_far_apart() {
        let zipf = Zipf::new(1_000_000);
        let thousands: BTreeSet<u64> = (0..100).map(|rank| zipf.scatter(rank) / 1000).collect();
        assert_eq!(thousands.len(), 100);
    }
}
