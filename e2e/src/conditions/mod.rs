//! The conditions of production for an ensemble of the harness: distance between the servers, slow
//! disks, a memory limit.
//!
//! All are imposed from outside the servers' processes, so Apache's and ours meet the same. They
//! need root and [a lab](crate::faults::lab), so that the machine's own network stays as it is.
//! Clients reach each server without delay.

mod link;
mod memory;

use std::ffi::OsString;
use std::fmt;
use std::path::PathBuf;
use std::process::Command;
use std::str::FromStr;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};

use crate::tools;
pub use link::SlowLink;
pub use memory::MemoryLimit;

/// What the servers have to live with. `None` leaves something as the machine has it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Conditions {
    /// The round trip between any two servers.
    pub round_trip: Option<Duration>,
    /// The bandwidth between any two servers, in each direction.
    pub mbit: Option<u32>,
    /// The time of a flush, unless the disk takes longer by itself.
    pub flush: Option<Duration>,
    /// The memory of each server. The kernel kills one that needs more.
    pub memory_mib: Option<u32>,
}

impl Conditions {
    /// The machine as it is.
    pub const LOOPBACK: Self = Self {
        round_trip: None,
        mbit: None,
        flush: None,
        memory_mib: None,
    };

    /// The text for `--help`.
    pub const HELP: &str = "The servers' conditions, with commas: loopback, zones (round trip 2 ms, flush 2 ms), regions (60 ms, 50 Mbit/s), \
        small (256 MiB), or round-trip-ms=N, mbit=N, flush-ms=N, memory-mib=N. All but loopback need root";

    /// Fetches and compiles what these conditions need. Call it before entering a lab, which has no
    /// network.
    pub fn provide(self) -> Result<()> {
        if self.slows_links() {
            link::program()?;
        }
        self.flush_wrapper().map(drop)
    }

    pub(crate) fn slows_links(self) -> bool {
        self.round_trip.is_some() || self.mbit.is_some()
    }

    /// The words to put before one server's command, for its flushes and its memory. Each program
    /// there replaces itself with the next.
    pub fn wrappers(self) -> Result<Vec<OsString>> {
        let mut words = self.flush_wrapper()?;
        // The memory limit comes last, so that it covers the server alone.
        if let Some(mib) = self.memory_mib {
            words.extend(MemoryLimit::new(&lab_namespace()?, mib)?.wrapper());
        }
        Ok(words)
    }

    /// The words to put before a server's command to slow its flushes.
    pub(crate) fn flush_wrapper(self) -> Result<Vec<OsString>> {
        let Some(flush) = self.flush else {
            return Ok(Vec::new());
        };
        let program = compiled("slow-flush", "-pthread")?;
        Ok(vec![program.into(), flush.as_micros().to_string().into()])
    }

    /// The options with which a JVM fits into the memory. The last quarter is for threads, buffers
    /// and the code itself.
    pub(crate) fn java_heap(self) -> Vec<String> {
        let options = |mib| [format!("-Xms{}m", mib / 8), format!("-Xmx{}m", mib / 4 * 3)];
        self.memory_mib.into_iter().flat_map(options).collect()
    }

    fn with(mut self, word: &str) -> Result<Self> {
        if let Some((_, words)) = NAMED.iter().find(|(name, _)| *name == word) {
            return words.iter().copied().try_fold(self, Self::with);
        }
        let (key, value) = word.split_once('=').unwrap_or((word, ""));
        let number = value.parse::<u32>().ok().filter(|number| *number > 0);
        let number =
            number.with_context(|| format!("{key} needs a whole number above 0, as in {key}=50"));
        match key {
            "round-trip-ms" => self.round_trip = Some(Duration::from_millis(number?.into())),
            "mbit" => self.mbit = Some(number?),
            "flush-ms" => self.flush = Some(Duration::from_millis(number?.into())),
            "memory-mib" => self.memory_mib = Some(number?),
            _ => bail!("{word:?} is unknown. {}", Self::HELP),
        }
        Ok(self)
    }
}

impl FromStr for Conditions {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        text.split(',')
            .map(str::trim)
            .try_fold(Self::LOOPBACK, Self::with)
    }
}

impl fmt::Display for Conditions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::LOOPBACK {
            return f.write_str("loopback");
        }
        let parts = [
            self.round_trip
                .map(|it| format!("round trip {} ms", it.as_millis())),
            self.mbit.map(|it| format!("{it} Mbit/s")),
            self.flush.map(|it| format!("flush {} ms", it.as_millis())),
            self.memory_mib.map(|it| format!("{it} MiB")),
        ];
        f.write_str(&Vec::from_iter(parts.into_iter().flatten()).join(", "))
    }
}

/// The name of the calling thread's network namespace. Fails outside a lab.
pub fn lab_namespace() -> Result<String> {
    let output = Command::new("ip").args(["netns", "identify"]).output()?;
    let name = String::from_utf8(output.stdout)?.trim().to_owned();
    ensure!(
        name.ends_with("-hub"),
        "an ensemble with conditions must be made inside `in_lab`"
    );
    Ok(name)
}

/// A program of `e2e/conditions`. They are in C, because their system calls have no safe form in
/// Rust.
fn compiled(name: &str, library: &str) -> Result<PathBuf> {
    let source = format!("{}/conditions/{name}.c", env!("CARGO_MANIFEST_DIR"));
    tools::c_program(name, source.as_ref(), library)
}

const NAMED: [(&str, &[&str]); 4] = [
    ("loopback", &[]),
    ("zones", &["round-trip-ms=2", "flush-ms=2"]),
    ("regions", &["round-trip-ms=60", "mbit=50"]),
    ("small", &["memory-mib=256"]),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_values_add_up_and_the_last_one_wins() {
        let read = |text: &str| text.parse::<Conditions>().unwrap().to_string();
        assert_eq!(read("loopback"), "loopback");
        assert_eq!(read("regions"), "round trip 60 ms, 50 Mbit/s");
        assert_eq!(
            read("zones, small,flush-ms=1500"),
            "round trip 2 ms, flush 1500 ms, 256 MiB"
        );
        for wrong in ["", "zone", "mbit", "mbit=0", "flush-ms=0.5"] {
            assert!(wrong.parse::<Conditions>().is_err(), "{wrong}");
        }
    }
}
