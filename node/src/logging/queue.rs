//! The lines that wait for the log's reader. Whoever adds one never waits for that reader.
//!
//! A full queue drops its oldest lines. The newest tell what the server does now, or why it has
//! ended.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// A queue with any number of authors, and one thread that [writes](Self::write_next).
pub(super) struct Queue {
    state: Mutex<State>,
    has_lines: Condvar,
    is_written: Condvar,
    /// The most bytes that wait. A single line may be longer.
    bytes_max: usize,
}

struct State {
    lines: VecDeque<Box<[u8]>>,
    bytes: usize,
    is_writing: bool,
    /// All lines that were dropped, or that the output has refused.
    lost: u64,
    /// Those among them that the output has been told of.
    reported: u64,
}

impl Queue {
    pub(super) const fn new(bytes_max: usize) -> Self {
        let state = State {
            lines: VecDeque::new(),
            bytes: 0,
            is_writing: false,
            lost: 0,
            reported: 0,
        };
        Self {
            state: Mutex::new(state),
            has_lines: Condvar::new(),
            is_written: Condvar::new(),
            bytes_max,
        }
    }

    pub(super) fn push(&self, line: &[u8]) {
        let line: Box<[u8]> = line.into();
        let mut state = self.state.lock();
        state.bytes += cost(&line);
        state.lines.push_back(line);
        state.keep_newest(self.bytes_max);
        self.has_lines.notify_one();
    }

    /// Drops all but the newest lines that fit into `bytes`.
    pub(super) fn keep_newest(&self, bytes: usize) {
        self.state.lock().keep_newest(bytes);
    }

    pub(super) fn lost(&self) -> u64 {
        self.state.lock().lost
    }

    /// Waits until no line is left, but no longer than `time_limit`. Returns true if none is.
    pub(super) fn wait_until_written(&self, time_limit: Duration) -> bool {
        let is_busy = |state: &mut State| state.is_writing || !state.lines.is_empty();
        let mut state = self.state.lock();
        self.is_written
            .wait_while_for(&mut state, is_busy, time_limit);
        !is_busy(&mut state)
    }

    /// Waits for lines, and writes some. Where lines are missing, it writes the `notice` for their
    /// number.
    pub(super) fn write_next(&self, out: &mut impl Write, notice: impl Fn(u64) -> String) {
        let mut state = self.state.lock();
        self.has_lines
            .wait_while(&mut state, |state| state.lines.is_empty());
        let missing = state.lost - state.reported;
        let mut text = match missing {
            0 => Vec::new(),
            _ => notice(missing).into_bytes(),
        };
        let mut lines = 0;
        while let Some(line) = state.lines.front()
            && (lines == 0 || text.len() + line.len() <= ATOMIC_BYTES)
        {
            text.extend_from_slice(line);
            state.pop();
            lines += 1;
        }
        state.is_writing = true;
        drop(state);
        let written = write_patiently(out, &text);
        let mut state = self.state.lock();
        match written {
            Ok(()) => state.reported += missing,
            // There is no other place for the error. The count shows it.
            Err(_) => state.lost += lines,
        }
        state.is_writing = false;
        self.is_written.notify_all();
    }
}

impl State {
    fn pop(&mut self) {
        self.bytes -= self.lines.pop_front().map_or(0, |line| cost(&line));
    }

    fn keep_newest(&mut self, bytes: usize) {
        while self.bytes > bytes && self.lines.len() > 1 {
            self.pop();
            self.lost += 1;
        }
    }
}

/// The memory of a line, with its place in the queue.
fn cost(line: &[u8]) -> usize {
    line.len() + size_of::<Box<[u8]>>()
}

/// Like `write_all`, but also waits for an output that another process has made non-blocking.
pub(crate) fn write_patiently(out: &mut impl Write, mut text: &[u8]) -> io::Result<()> {
    while !text.is_empty() {
        match out.write(text) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => text = &text[written..],
            Err(error) => match error.kind() {
                io::ErrorKind::WouldBlock => std::thread::sleep(Duration::from_millis(10)),
                io::ErrorKind::Interrupted => {}
                _ => return Err(error),
            },
        }
    }
    Ok(())
}

/// A pipe of Linux does not mix a write of this size with those of others, such as the audit log's.
const ATOMIC_BYTES: usize = 4096;

#[cfg(test)]
mod tests {
    use super::*;

    /// An output that takes a part of what it gets, or has no room just now, or is broken.
    struct Moody {
        taken: Vec<u8>,
        is_broken: bool,
        random: fastrand::Rng,
    }

    impl Write for Moody {
        fn write(&mut self, text: &[u8]) -> io::Result<usize> {
            match self.random.u32(..2000) {
                _ if self.is_broken => Err(io::ErrorKind::StorageFull.into()),
                0 => Err(io::ErrorKind::WouldBlock.into()),
                1..200 => Err(io::ErrorKind::Interrupted.into()),
                _ => self.taken.write(&text[..self.random.usize(1..=text.len())]),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn each_line_is_written_in_order_or_counted_where_it_is_missing() {
        let mut all_lost = 0;
        for seed in 0..50 {
            let (queue, mut random) = (Queue::new(10_000), fastrand::Rng::with_seed(seed));
            let mut out = Moody {
                taken: Vec::new(),
                is_broken: false,
                random: random.fork(),
            };
            let write = |out: &mut Moody| queue.write_next(out, |lost| format!("lost {lost}\n"));
            for number in 0..300 {
                let padding = " ".repeat(random.choice([0, 100, 1_000, 3_000, 12_000]).unwrap());
                queue.push(format!("{number}{padding}\n").as_bytes());
                let state = queue.state.lock();
                assert!(state.bytes <= 10_000 || state.lines.len() == 1);
                drop(state);
                if number < 299 && random.u64(..50) < seed {
                    out.is_broken = random.u8(..10) == 0;
                    write(&mut out);
                }
            }
            out.is_broken = false;
            while !queue.wait_until_written(Duration::ZERO) {
                write(&mut out);
            }
            let (text, mut next, mut said) = (String::from_utf8(out.taken).unwrap(), 0, 0);
            for line in text.lines() {
                if let Some(lost) = line.strip_prefix("lost ") {
                    let lost: u64 = lost.parse().unwrap();
                    (next, said) = (next + lost, said + lost);
                } else {
                    assert_eq!(line.trim(), next.to_string(), "seed {seed}");
                    next += 1;
                }
            }
            assert!(text.lines().last().unwrap().starts_with("299"));
            assert_eq!((next, said), (300, queue.lost()), "seed {seed}");
            all_lost += said;
        }
        assert!(all_lost > 1_000);
    }
}
