//! The number of threads for clients.

use std::fs;

use crate::ensemble::{Ensemble, wait};
use crate::own_process::alone;

#[test]
fn a_large_machine_gives_clients_four_threads_unless_a_key_says_otherwise() {
    alone(|| {
        let mut ensemble = Ensemble::start_on(96, 1);
        wait("there are four", || threads() == 4);
        for count in [6, 0] {
            ensemble.stop(1);
            ensemble.configure(1, &format!("clientThreads={count}\n"));
            ensemble.run(1);
            ensemble.wait_until_serving(1);
            assert_eq!(ensemble.client(1).create(&format!("/{count}")).unwrap(), 0);
            wait("the key counts", || threads() == count);
        }
    });
}

fn threads() -> usize {
    let all = fs::read_dir("/proc/self/task").unwrap();
    let names = all.filter_map(|it| fs::read_to_string(it.unwrap().path().join("comm")).ok());
    names.filter(|name| name == "clients\n").count()
}
