//! The cost of metrics for Prometheus.
//!
//! Two runs of a load differ by far more than scrapes cost. So this scrapes in random slices of one
//! long run, and compares them with the other slices. Their difference is the number of replies
//! that one scrape of all servers costs.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use e2e::config::{free_port, loopback};
use e2e::load::{self, SLICE};
use e2e::mix;
use e2e::servers::Ensemble;

use crate::args::{Args, System};
use crate::loads::{self, MODERATE};
use crate::results::Sample;
use crate::setup;

const SCRAPES: usize = 300;

pub(crate) fn measure(args: &Args) -> Result<Sample> {
    let provider = "metricsProvider.className=PrometheusMetricsProvider";
    let spec = setup::spec(args, System::Ours).setting(provider);
    let mut ensemble = Ensemble::prepare(&spec.setting("metricsProvider.httpHost=127.0.0.1"))?;
    let ports = [free_port()?, free_port()?, free_port()?];
    for (server, port) in ensemble.servers.iter().zip(ports) {
        let mut file = std::fs::File::options()
            .append(true)
            .open(server.data_dir().with_file_name("zoo.cfg"))?;
        writeln!(file, "\nmetricsProvider.httpPort={port}")?;
    }
    ensemble.start_all()?;
    setup::fill(&ensemble, 0)?;
    let scrape_all = || ports.into_iter().try_for_each(scrape);
    let (warm_up, time) = (
        Duration::from_secs(args.warm_up),
        Duration::from_secs(10 * args.seconds),
    );
    let is_scraped: Vec<bool> = (0..time.div_duration_f64(SLICE) as usize)
        .map(|_| fastrand::bool())
        .collect();
    let (addresses, began) = (setup::followers_first(&ensemble)?, OnceLock::new());
    let measured = std::thread::scope(|scope| {
        let scraper = scope.spawn(|| {
            let began: &Instant = began.wait();
            for (slice, _) in (0..).zip(&is_scraped).filter(|(_, is)| **is) {
                std::thread::sleep(
                    (*began + slice * SLICE).saturating_duration_since(Instant::now()),
                );
                scrape_all()?;
            }
            anyhow::Ok(())
        });
        let begin = || began.get_or_init(Instant::now);
        let measured = load::run(&MODERATE, &mix::keys(), &addresses, warm_up, time, || {
            begin();
            Ok(())
        });
        // If the load has failed early, the scraper still waits.
        begin();
        scraper
            .join()
            .expect("scraping does not panic")
            .and(measured)
    })?;
    let [(with, with_variance), (without, without_variance)] = [true, false].map(|wanted| {
        let slices = measured
            .slices
            .iter()
            .zip(&is_scraped)
            .filter(|(_, is)| **is == wanted);
        mean(&slices.map(|(count, _)| *count as f64).collect::<Vec<_>>())
    });
    let percent_of_second = |replies: f64| 100.0 * replies * SLICE.as_secs_f64() / without;
    let cpu_before = loads::cpu_us(&ensemble)?;
    (0..SCRAPES).try_for_each(|_| scrape_all())?;
    let cpu_us = (loads::cpu_us(&ensemble)? - cpu_before) / SCRAPES as f64;
    ensemble.passed()?;
    Ok(vec![
        (
            "ops/s lost to a scrape each second, %",
            percent_of_second(without - with),
        ),
        (
            "its standard error, %",
            percent_of_second((with_variance + without_variance).sqrt()),
        ),
        ("CPU µs to scrape all three", cpu_us),
    ])
}

/// The mean, and the variance of that mean.
fn mean(values: &[f64]) -> (f64, f64) {
    let count = values.len() as f64;
    let mean = values.iter().sum::<f64>() / count;
    let squares: f64 = values.iter().map(|value| (value - mean).powi(2)).sum();
    (mean, squares / (count - 1.0) / count)
}

fn scrape(port: u16) -> Result<()> {
    let (mut stream, mut text) = (TcpStream::connect(loopback(port))?, String::new());
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    stream.read_to_string(&mut text)?;
    ensure!(
        text.contains("\nznode_count "),
        "these are no metrics: {text}"
    );
    Ok(())
}
