//! The server deletes by itself only what Apache's 3.9 does, and says so in its log.

use std::time::Duration;

use node_client::{CreateMode, CreateOptions, op};

use crate::ensemble::wait;
use crate::own_process::alone;
use crate::warnings::logged_with;

#[test]
fn each_deletion_that_nobody_asked_for_is_logged() {
    alone(|| {
        let lines = logged_with(
            "znode.container.checkIntervalMs=50\n",
            "deleted ",
            |ensemble| {
                let (mut client, mut silent) = (ensemble.client(1), ensemble.client_for(1, 1000));
                let ttl =
                    CreateOptions::from(CreateMode::PersistentTtl).ttl(Duration::from_millis(1));
                for request in [
                    op::create("/unused", "", CreateMode::Container),
                    op::create("/used", "", CreateMode::Container),
                    op::create("/ttl", "", ttl),
                ] {
                    client.send(&request).unwrap();
                    assert_eq!(client.answer().unwrap(), 0);
                }
                let ephemeral = op::create("/used/e", "", CreateMode::Ephemeral);
                silent.send(&ephemeral).unwrap();
                assert_eq!(silent.answer().unwrap(), 0);
                wait("the container goes", || {
                    !ensemble.client(1).exists("/used").unwrap()
                });
                // The line is written before the next transaction is applied.
                assert_eq!(client.create("/unused/child").unwrap(), 0);
                for name in ["ttl_node_created_count", "ttl_node_deleted_count"] {
                    assert_eq!(ensemble.count(1, name), 1);
                }
            },
        );
        assert_eq!(lines.len(), 3, "{lines:?}");
        for words in [
            r#"TTL has expired path="/ttl" ttl_ms=1"#,
            "expired sessions sessions=0x",
            r#"empty container znode path="/used""#,
        ] {
            assert!(lines.iter().any(|it| it.contains(words)), "{lines:?}");
        }
    });
}
