//! The cost of metrics for Prometheus. Throughput varies by more than scrapes cost, so their CPU time is measured, too.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use anyhow::{Result, ensure};

use e2e::config::{free_port, loopback};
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
    let rate = || {
        Ok::<_, anyhow::Error>(
            loads::measure(args, &ensemble, &MODERATE, &mix::keys(), args.seconds)?[0].1,
        )
    };
    let scrape_all = || ports.into_iter().try_for_each(scrape);
    let before = rate()?;
    let (stop, stopped) = mpsc::channel::<()>();
    let scraped = std::thread::scope(|scope| {
        let scraper = scope.spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                scrape_all()?;
            }
            anyhow::Ok(())
        });
        let rate = rate();
        drop(stop);
        scraper.join().expect("scraping does not panic").and(rate)
    })?;
    let after = rate()?;
    let cpu_before = loads::cpu_us(&ensemble)?;
    (0..SCRAPES).try_for_each(|_| scrape_all())?;
    let cpu_us = (loads::cpu_us(&ensemble)? - cpu_before) / SCRAPES as f64;
    ensemble.passed()?;
    Ok(vec![
        (
            "ops/s, scraped to not, %",
            200.0 * scraped / (before + after),
        ),
        ("ops/s, last to first without, %", 100.0 * after / before),
        ("CPU µs to scrape all three", cpu_us),
    ])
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
