//! The zone that ClickHouse reads follows `zoo.cfg`.

use node_core::proto::client::{Request, Response};
use node_core::proto::code::ErrorCode;

use crate::ensemble::{Ensemble, wait};
use crate::shipping::ask;

#[test]
fn a_running_server_tells_the_zone_that_is_added_to_its_file() {
    let ensemble = Ensemble::start_with(1, "clickHouseExtensions=true\n");
    let request = Request::GetData {
        path: "/keeper/availability_zone".into(),
        watch: false,
    };
    let zone = || ask(&mut ensemble.client(1), &request);
    assert_eq!(zone(), Err(ErrorCode::NO_NODE));
    ensemble.configure(1, "availabilityZone=eu-1a\n");
    wait(
        "the zone",
        || matches!(zone(), Ok(Response::Data(Some(name), _)) if name == "eu-1a"),
    );
}
