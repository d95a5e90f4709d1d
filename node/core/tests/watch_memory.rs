//! Watches take about as much memory as is counted for them. This test measures its process, so it
//! is alone in it.

use node_core::replica::watch::{ConnectionId, WatchKind, WatchTable};

#[test]
#[cfg(target_os = "linux")]
fn watchers_that_have_left_a_path_take_no_memory() {
    let resident = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let mut words = status.split_whitespace().skip_while(|it| *it != "VmRSS:");
        1024 * words.nth(1).unwrap().parse::<usize>().unwrap()
    };
    let (mut watches, before) = (WatchTable::new(), resident());
    for n in 0..40_000 {
        let path = format!("/{n}");
        (0..40).for_each(|id| watches.add(ConnectionId(id), &path, WatchKind::Data));
        (1..40).for_each(|id| watches.remove_connection(ConnectionId(id)));
    }
    let (used, counted) = (resident() - before, watches.bytes(ConnectionId(0)));
    assert!(used < 3 * counted, "{used}, {counted}");
}
