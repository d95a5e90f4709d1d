//! The memory for clients follows the limit of the server's control group. Its files are on the
//! simulated disk.

use std::path::Path;

use node::storage::files::{FileSystem, Open};

use crate::ensemble::{Ensemble, wait};

const VERSION_1: &str = "/sys/fs/cgroup/memory/memory.limit_in_bytes";
const VERSION_2: &str = "/sys/fs/cgroup/memory.max";

fn resize(ensemble: &Ensemble, id: usize, file: &str, mib: u64) {
    publish(ensemble, id, file, &format!("{}\n", mib << 20));
}

fn publish(ensemble: &Ensemble, id: usize, file: &str, text: &str) {
    let (disk, file) = (ensemble.disk(id), Path::new(file));
    disk.create_dir_all(file.parent().unwrap()).unwrap();
    let next = file.with_extension("next");
    let opened = disk.open_write(&next, Open::New).unwrap();
    opened.write_at(text.as_bytes(), 0).unwrap();
    disk.rename(&next, file).unwrap();
}

fn allows(ensemble: &Ensemble, id: usize, mib: u64) -> bool {
    let line = format!("\nzookeeper_node_client_memory_limit_bytes {}\n", mib << 20);
    ensemble.metrics(id).contains(&line)
}

#[test]
fn the_budget_follows_the_limit_unless_it_is_configured() {
    let mut ensemble = Ensemble::prepared(3);
    let files = [(1, VERSION_1), (2, VERSION_2), (3, VERSION_2)];
    ensemble.configure(3, "clientMemoryLimitInMb=7\n");
    for (id, file) in files {
        resize(&ensemble, id, file, 256);
        ensemble.run(id);
    }
    (1..=3).for_each(|id| ensemble.wait_until_serving(id));
    assert!(allows(&ensemble, 1, 64) && allows(&ensemble, 2, 64));
    let mut client = ensemble.client(2);
    for mib in [512, 128] {
        files
            .iter()
            .for_each(|(id, file)| resize(&ensemble, *id, file, mib));
        wait("a quarter", || {
            (1..=2).all(|id| allows(&ensemble, id, mib / 4))
        });
        assert_eq!(client.create(&format!("/{mib}")).unwrap(), 0);
    }
    assert!(allows(&ensemble, 3, 7));
}

#[test]
fn the_buffers_of_sockets_come_out_of_the_shares() {
    let mut ensemble = Ensemble::prepared(1);
    resize(&ensemble, 1, VERSION_2, 128);
    ensemble.run(1);
    ensemble.wait_until_serving(1);
    let stat = format!("anon 5\nsock {}\nshmem 0\n", 80 << 20);
    publish(&ensemble, 1, "/sys/fs/cgroup/memory.stat", &stat);
    let allowed = || ensemble.count(1, "zookeeper_node_client_memory_limit_bytes");
    wait("ten of 32 MiB", || allowed().abs_diff(10 << 20) < 10_000);
}
