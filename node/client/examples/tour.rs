//! A tour of the client: nodes, a watch, a transaction, an error, and the end of a session. It uses
//! `/tour`, and deletes it again.
//!
//! `cargo run -p node-client --example tour -- HOST:PORT`

use std::time::Duration;

use node_client::{Client, CreateMode, Error, op};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let servers = std::env::args()
        .nth(1)
        .ok_or("name the servers, as in 127.0.0.1:2181")?;
    let root = Client::connect(&servers).await?;
    root.create("/tour", "", CreateMode::Persistent).await?;
    let client = root.chroot("/tour")?;
    change_a_price(&client).await?;
    notice_a_worker_leave(&client, &servers).await?;
    root.delete("/tour", None).await?;
    Ok(root.close().await?)
}

async fn change_a_price(client: &Client) -> Result<(), Error> {
    client
        .create("/price", "10", CreateMode::Persistent)
        .await?;
    let ((_, stat), changed) = client.get_and_watch("/price").await?;
    let version = Some(stat.version);
    client
        .multi([op::check("/", None), op::set("/price", "12", version)])
        .await?;
    println!("{:?}", changed.await?.kind);
    println!("{:?}", client.get_linearizable("/price").await?.0);
    // The version is outdated, so this write cannot undo the other one.
    match client.set("/price", "11", version).await {
        Err(Error::Refused { code, .. }) => println!("refused with {}", code.0),
        other => println!("{:?}", other?),
    }
    client.delete("/price", None).await
}

async fn notice_a_worker_leave(client: &Client, servers: &str) -> Result<(), Error> {
    let builder = Client::builder().session_timeout(Duration::from_secs(10));
    let worker = builder.connect(servers).await?;
    worker
        .create("/tour/worker", "", CreateMode::Ephemeral)
        .await?;
    // The two sessions may be on different servers.
    client.sync("/").await?;
    let ((workers, _), changed) = client.children_and_watch("/").await?;
    println!("{workers:?}");
    worker.close().await?;
    println!("{:?}", changed.await?.kind);
    Ok(())
}
