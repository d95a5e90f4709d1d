//! What a home says about itself to its sites, behind each [reply](crate::site::Reply). A promoted
//! site needs it when nobody can ask any more.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;

use crate::site::{Admission, ids, labelled, word};

/// As words: `0x1f2e eu/108-127,us/88-107`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Household {
    /// The id of home's ensemble, once it has one.
    pub ensemble: Option<u64>,
    /// The server ids of each of its sites.
    pub sites: BTreeMap<String, RangeInclusive<u8>>,
}

impl Household {
    /// Of a site with several ranges, the first is the present one.
    #[must_use]
    pub fn new(ensemble: Option<u64>, admitted: &[Admission]) -> Self {
        let sites = admitted.iter().take(SITES_MAX).rev();
        let sites = sites.map(|it| (it.name.clone(), it.ids.clone())).collect();
        Self { ensemble, sites }
    }

    /// Reads the words behind the two of a reply.
    #[must_use]
    pub fn behind_reply(line: &str) -> Option<Self> {
        Self::read(line.split_whitespace().skip(2))
    }

    /// Finds it in a site's answer to `srvr`.
    #[must_use]
    pub fn find(srvr: &str) -> Option<Self> {
        Self::read(labelled(srvr, LABEL).next()?)
    }

    /// Its line there.
    #[must_use]
    pub fn line(&self) -> String {
        format!("{LABEL} {self}\n")
    }

    fn read<'a>(mut words: impl Iterator<Item = &'a str>) -> Option<Self> {
        let ensemble = u64::from_str_radix(words.next()?.strip_prefix("0x")?, 16).ok()?;
        let site = |entry: &str| {
            let (name, range) = entry.split_once('/')?;
            Some((word(name)?, ids(range)?))
        };
        Some(Self {
            ensemble: (ensemble != 0).then_some(ensemble),
            sites: words.next()?.split(',').filter_map(site).collect(),
        })
    }
}

impl fmt::Display for Household {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x} ", self.ensemble.unwrap_or_default())?;
        let mut sites = self.sites.iter();
        sites.try_for_each(|(name, ids)| write!(f, "{name}/{}-{},", ids.start(), ids.end()))
    }
}

const LABEL: &str = "Household:";
/// So many fit into a line.
const SITES_MAX: usize = 30;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_comes_back_from_a_reply_and_from_srvr() {
        let key = "ab".repeat(32);
        let admitted = format!("eu/108-127/{key},eu/1-9/{key},us/88-107/{key}");
        let told = Household::new(Some(7), &Admission::parse_all(&admitted).unwrap());
        assert_eq!(told.sites["eu"], 108..=127);
        let heard = Household::behind_reply(&format!("welcome 0x1 {told}"));
        assert_eq!(heard.as_ref(), Some(&told));
        assert_eq!(Household::find(&told.line()), Some(told));
        assert_eq!(Household::behind_reply("welcome 0x1"), None);
    }
}
