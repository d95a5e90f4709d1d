//! The zone that ClickHouse reads follows the `zoo.cfg` that a pod has mounted.

use node_client::{Client, ErrorCode};

use crate::ensemble::wait;
use crate::program::Program;

#[test]
fn a_running_server_tells_the_zone_that_is_added_to_its_file() {
    let server = Program::start("clickHouseExtensions=true\n", "info");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let address = format!("127.0.0.1:{}", server.port);
    let client = runtime.block_on(Client::connect(&address)).unwrap();
    let zone = || runtime.block_on(client.get("/keeper/availability_zone"));
    assert_eq!(zone().unwrap_err().code(), Some(ErrorCode::NO_NODE));
    server.configure("clickHouseExtensions=true\navailabilityZone=eu-1a\n");
    wait("the zone", || zone().is_ok_and(|(name, _)| name == "eu-1a"));
}

#[test]
fn a_wrong_key_is_logged_and_holds_up_no_other() {
    let server = Program::start(
        "clickHouseExtensions=true\navailabilityZone=eu-1a\nsessionGrace=101\n",
        "info",
    );
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let address = format!("127.0.0.1:{}", server.port);
    let client = runtime.block_on(Client::connect(&address)).unwrap();
    let zone = || runtime.block_on(client.get("/keeper/availability_zone"));
    wait("the zone", || zone().is_ok());
    server.configure("clickHouseExtensions=true\nsites=eu/108-127/abc\navailabilityZone=eu-1b\n");
    wait("a warning", || server.logged("zoo.cfg:5: sites") == 1);
    wait("the new zone", || {
        zone().is_ok_and(|(name, _)| name == "eu-1b")
    });
}
