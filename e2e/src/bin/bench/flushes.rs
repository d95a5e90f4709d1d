//! The limit of the disk: writers that flush small records at once, each to a file of its own, as
//! the servers' logs do.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

use anyhow::Result;

use e2e::histogram::Histogram;
use e2e::report::say;
use e2e::tools;

use crate::args::{Args, System};
use crate::results::Sample;
use crate::rounds::Rounds;
use crate::speed;

pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    for writers in [1, 3, 5] {
        cx.run(
            &format!("flushes, {writers} at once"),
            &[System::Disk],
            |_| measure(args, writers),
        );
    }
}

/// The rate is that of one writer, because every server flushes every write.
pub(crate) fn measure(args: &Args, writers: usize) -> Result<Sample> {
    let files: Vec<File> = (0..writers).map(|_| zeroed_file()).collect::<Result<_>>()?;
    let from = Instant::now() + Duration::from_secs(args.warm_up);
    let until = from + Duration::from_secs(args.seconds);
    let threads: Vec<_> = files
        .into_iter()
        .map(|file| std::thread::spawn(move || flush(&file, from, until)))
        .collect();
    let mut latency = Histogram::default();
    for thread in threads {
        for took in thread.join().expect("flushing does not panic")? {
            latency.add(took.as_nanos() as u64);
        }
    }
    let rate = latency.total() as f64 / writers as f64 / from.elapsed().as_secs_f64();
    Ok([("ops/s", rate)]
        .into_iter()
        .chain(speed::quantiles(&latency))
        .collect())
}

/// Waits until the idle disk has not stalled for a while. A virtual machine may stop its disk while
/// it hands freed memory back to its host, which would charge the end of one case to the next.
pub(crate) fn wait_for_calm() -> Result<()> {
    let (file, begun) = (zeroed_file()?, Instant::now());
    let mut calm_since = begun;
    while calm_since.elapsed() < CALM {
        let flush = Instant::now();
        file.write_all_at(&RECORD, 0)?;
        file.sync_data()?;
        if flush.elapsed() >= STALL {
            let ms = flush.elapsed().as_millis();
            if begun.elapsed() >= LONGEST_WAIT {
                say(format!(
                    "  the idle disk still stalls for {ms} ms: the figures include that"
                ));
                break;
            }
            say(format!("  the idle disk has stalled for {ms} ms: waiting"));
            calm_since = Instant::now();
        }
        std::thread::sleep(STALL / 5);
    }
    Ok(())
}

/// A file beside the servers' data. Its blocks exist, so that a flush need not change metadata.
fn zeroed_file() -> Result<File> {
    let file = tempfile::tempfile_in(tools::work_dir()?)?;
    // After one large write the system would cache, and flush, the file in large pieces.
    for offset in (0..FILE_BYTES).step_by(PAGE.len()) {
        file.write_all_at(&PAGE, offset)?;
    }
    file.sync_all()?;
    Ok(file)
}

fn flush(file: &File, from: Instant, until: Instant) -> Result<Vec<Duration>> {
    let (mut times, mut offset) = (Vec::new(), 0);
    while Instant::now() < until {
        let begun = Instant::now();
        file.write_all_at(&RECORD, offset)?;
        file.sync_data()?;
        times.extend((begun >= from).then(|| begun.elapsed()));
        offset = (offset + RECORD.len() as u64) % FILE_BYTES;
    }
    Ok(times)
}

const STALL: Duration = Duration::from_millis(25);
/// Linux reports free pages every two seconds.
const CALM: Duration = Duration::from_millis(2500);
const LONGEST_WAIT: Duration = Duration::from_secs(60);
const FILE_BYTES: u64 = 4 << 20;
const PAGE: [u8; 4096] = [0; 4096];
const RECORD: [u8; 256] = [b'x'; 256];
