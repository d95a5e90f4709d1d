//! Sessions that read without pause, at first one for each member. They measure the longest time
//! without any answer, and the longest time that a single session got none.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crate::ack;
use crate::client::Request;
use crate::outage::Acknowledged;
use crate::roaming::{RETRY, Roaming};

const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
const PACE: Duration = Duration::from_millis(5);

/// A running load of reads.
#[derive(Debug)]
pub struct Readers {
    stop: Arc<AtomicBool>,
    all: Arc<Acknowledged>,
    each: Vec<Arc<Acknowledged>>,
    threads: Vec<JoinHandle<()>>,
}

impl Readers {
    /// Starts one reader for each member.
    #[must_use]
    pub fn start(addresses: &[SocketAddr]) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let all = Arc::<Acknowledged>::default();
        let each: Vec<_> = addresses.iter().map(|_| Arc::default()).collect();
        let thread = |(first, own): (usize, &Arc<Acknowledged>)| {
            let mut reader = Reader {
                addresses: addresses.to_vec(),
                roaming: Roaming::new(first, SESSION_TIMEOUT),
                stop: Arc::clone(&stop),
                answers: [Arc::clone(&all), Arc::clone(own)],
            };
            std::thread::spawn(move || reader.run())
        };
        let threads = each.iter().enumerate().map(thread).collect();
        Self {
            stop,
            all,
            each,
            threads,
        }
    }

    /// The longest time without any answered read.
    #[must_use]
    pub fn gap(&self, from: Instant, to: Instant) -> Duration {
        self.all.longest_gap(from, to)
    }

    /// The time within which 99 % of the reads were answered.
    #[must_use]
    pub fn p99(&self, from: Instant, to: Instant) -> Duration {
        self.all.quantile(from, to, 0.99)
    }

    /// The longest time that a single reader got no answer.
    #[must_use]
    pub fn worst_client(&self, from: Instant, to: Instant) -> Duration {
        let gaps = self.each.iter().map(|own| own.longest_gap(from, to));
        gaps.max().unwrap_or_default()
    }

    /// Stops the readers.
    pub fn stop(self) {
        self.stop.store(true, Ordering::Relaxed);
        for thread in self.threads {
            thread.join().expect("a reader does not panic");
        }
    }
}

struct Reader {
    addresses: Vec<SocketAddr>,
    roaming: Roaming,
    stop: Arc<AtomicBool>,
    answers: [Arc<Acknowledged>; 2],
}

impl Reader {
    fn run(&mut self) {
        let request = Request::get(&ack::counter(0, 0));
        while !self.stopped() {
            let Ok(mut client) = self.roaming.connect(&self.addresses) else {
                std::thread::sleep(RETRY);
                continue;
            };
            while !self.stopped() {
                let begun = Instant::now();
                if !client.call(&request).is_ok_and(|reply| reply.err == 0) {
                    break;
                }
                self.answers.iter().for_each(|answers| answers.after(begun));
                std::thread::sleep(PACE);
            }
            self.roaming.keep(&client);
            if self.stopped() {
                // If this fails, the session expires by itself. It has no ephemeral nodes.
                let _ = client.close();
            }
        }
    }

    fn stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }
}
