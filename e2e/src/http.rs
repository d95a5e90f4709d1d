//! Fetches a page from a server that the test has started.

use std::net::SocketAddr;

use anyhow::Result;

use crate::servers::MAX_WAIT;

/// The body of the answer, whatever its status. No proxy is asked.
pub fn get(address: SocketAddr, path: &str, query: &[(&str, &str)]) -> Result<String> {
    let request = ureq::get(format!("http://{address}{path}")).query_pairs(query.iter().copied());
    let request = request.config().proxy(None).http_status_as_error(false);
    let mut answer = request.timeout_global(Some(MAX_WAIT)).build().call()?;
    Ok(answer.body_mut().with_config().read_to_string()?)
}
