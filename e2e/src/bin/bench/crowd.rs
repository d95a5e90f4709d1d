//! Very many sessions on five members, each with an ephemeral node and a watch; then the leader is
//! killed. A process may open only so many files, so the sessions live in child processes, which
//! run [`sessions`](crate::sessions).

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::ops::Range;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use e2e::faults::storm::room_for;
use e2e::report::say;
use e2e::servers::{Ensemble, MAX_WAIT, Server, wait_for};

use crate::args::{Args, System};
use crate::recovery::{self, Writer};
use crate::results::{NEVER, Sample};
use crate::rounds::Rounds;
use crate::sessions::{self, Counts};
use crate::{flushes, setup};

/// Adds a row with the worst of all rounds, because a median would hide an expired session.
pub(crate) fn table(cx: &mut Rounds<'_>) {
    let args = cx.args;
    let case = format!("{} sessions, 5 voters, leader killed", args.sessions);
    let mut samples: Vec<(System, Sample)> = Vec::new();
    cx.run(&case, &args.systems, |system| {
        // A session that the new leader overlooks expires only after its timeout. One round waits
        // for that.
        let is_first = samples.iter().all(|(owner, _)| *owner != system);
        let watch_for = u32::from(is_first) * (sessions::TIMEOUT + 2 * TICK);
        let sample = measure(args, system, watch_for)?;
        samples.push((system, sample.clone()));
        Ok(sample)
    });
    for &system in &args.systems {
        let own = samples.iter().filter(|(owner, _)| *owner == system);
        let worst = own.map(|(_, sample)| sample.clone()).reduce(|worst, next| {
            let pairs = worst.into_iter().zip(next);
            pairs.map(|(a, b)| (a.0, a.1.max(b.1))).collect()
        });
        let case = format!("{case}, worst of all rounds");
        cx.results
            .add(cx.part, &case, system, worst.unwrap_or_default());
    }
}

fn measure(args: &Args, system: System, watch_for: Duration) -> Result<Sample> {
    let all = args.sessions;
    let mut ensemble = setup::start(&setup::spec_of(args, system, 5, 0), 0)?;
    flushes::wait_for_calm()?;
    let start = Instant::now();
    let mut crowd = Crowd::start(&ensemble, all)?;
    wait_for("all sessions to begin", 2 * MAX_WAIT, || {
        Ok((crowd.ask(sessions::COUNT)?.served == all).then_some(()))
    })?;
    let ramp = start.elapsed().as_secs_f64();
    let mut writer = Writer::new(setup::followers_first(&ensemble)?[..4].to_vec());
    writer.set()?;
    let leader = ensemble.wait_leader()?;
    let old_leader = peak_mb(ensemble.server(leader))?;
    let start = Instant::now();
    ensemble.server(leader).kill()?;
    let [most, served] = crowd.served_again(args, start, || writer.set().is_ok())?;
    std::thread::sleep(watch_for);
    let counts = crowd.ask(sessions::COUNT)?;
    let (mut peaks, mut watches, mut nodes) = (vec![old_leader], 0.0, all as f64);
    for server in ensemble.servers.iter().filter(|it| it.id != leader) {
        peaks.push(peak_mb(server)?);
        // A server that does not serve has neither.
        let count = |name| recovery::monitored(server, name).unwrap_or(0.0);
        watches += count("zk_watch_count");
        nodes = nodes.min(count("zk_ephemerals_count"));
    }
    say(format!("  peak MB, the killed leader first: {peaks:.0?}"));
    ensemble.passed()?;
    Ok(vec![
        ("all served again s", served),
        ("99 % served again s", most),
        ("sessions expired", counts.expired as f64),
        ("ephemerals missing", all as f64 - nodes),
        ("watches missing", all as f64 - watches),
        ("connections lost", counts.lost as f64),
        ("largest peak MB", peaks.into_iter().fold(0.0, f64::max)),
        ("killed leader's peak MB", old_leader),
        ("all begun s", ramp),
    ])
}

/// The most resident memory that a server has had. The kernel's memory for its sockets comes on
/// top.
fn peak_mb(server: &Server) -> Result<f64> {
    let pid = server.pid().context("the server is not running")?;
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let kib = line.context("the server has ended")?.trim_end_matches("kB");
    Ok(kib.trim().parse::<f64>()? * 1024.0 / 1e6)
}

/// The processes of the clients. Dropping it kills them.
struct Crowd(Vec<Process>);

struct Process {
    child: Child,
    questions: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Crowd {
    fn start(ensemble: &Ensemble, sessions: usize) -> Result<Self> {
        let start = |numbers: Range<usize>| {
            let mut command = Command::new(std::env::current_exe()?);
            command
                .arg(format!("--first-session={}", numbers.start))
                .arg(format!("--sessions={}", numbers.len()));
            for address in ensemble.addresses() {
                command.arg(format!("--servers={address}"));
            }
            let mut child = command
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()?;
            Ok(Process {
                questions: child.stdin.take().expect("the input is piped"),
                answers: BufReader::new(child.stdout.take().expect("the output is piped")),
                child,
            })
        };
        let shares = shares(sessions, room_for(sessions));
        Ok(Self(shares.map(start).collect::<Result<_>>()?))
    }

    /// Sends a question to all processes, and adds up their answers.
    fn ask(&mut self, question: &str) -> Result<Counts> {
        for process in &mut self.0 {
            writeln!(process.questions, "{question}")?;
        }
        let mut sum = Counts::default();
        for process in &mut self.0 {
            let mut line = String::new();
            let has_answered = process.answers.read_line(&mut line)? > 0;
            ensure!(has_answered, "a process of the clients has ended");
            let counts: Counts = serde_json::from_str(&line)?;
            sum.served += counts.served;
            sum.expired += counts.expired;
            sum.lost += counts.lost;
        }
        Ok(sum)
    }

    /// Makes every session read its node. Returns the seconds from `start` until 99 % and all have
    /// done so, and a write has succeeded.
    fn served_again(
        &mut self,
        args: &Args,
        start: Instant,
        write: impl FnMut() -> bool,
    ) -> Result<[f64; 2]> {
        // A read that came before the new leader would prove nothing.
        recovery::seconds_until(args, start, write);
        let (mut counts, mut most) = (self.ask(sessions::CHECK)?, NEVER);
        while start.elapsed().as_secs() < args.deadline {
            let now = start.elapsed().as_secs_f64();
            if counts.served * 100 >= args.sessions * 99 {
                most = most.min(now);
            }
            if counts.served + counts.expired == args.sessions {
                return Ok([most, if counts.expired == 0 { now } else { NEVER }]);
            }
            std::thread::sleep(Duration::from_millis(50));
            counts = self.ask(sessions::COUNT)?;
        }
        Ok([most, NEVER])
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // A process that cannot be killed is already gone.
        let _ = self.child.kill().and_then(|()| self.child.wait());
    }
}

/// Divides the sessions' numbers evenly among as few processes as can hold them.
fn shares(sessions: usize, most: usize) -> impl Iterator<Item = Range<usize>> {
    let count = sessions.div_ceil(most.max(1));
    (0..count).map(move |n| n * sessions / count..(n + 1) * sessions / count)
}

const TICK: Duration = Duration::from_secs(2);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_session_has_one_process_and_none_has_too_many() {
        assert!(shares(10, 4).eq([0..3, 3..6, 6..10]));
        assert!(shares(8, 4).eq([0..4, 4..8]));
        assert!(shares(75_000, 19_800).map(|it| it.len()).eq([18_750; 4]));
    }
}
