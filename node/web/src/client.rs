//! Fetches a page from one of our own programs. It uses no proxy, and follows no redirect.

use std::error::Error;

use http_body_util::{BodyExt, Empty, Limited};
use hyper::body::Bytes;
use hyper::client::conn::http1;
use hyper::header::{CONNECTION, HOST};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

/// The body of a page. The caller limits the time.
///
/// # Errors
///
/// If nobody answers, the status is not one of success, or the body has more than `most` bytes.
pub async fn get(
    address: &str,
    path: &str,
    most: usize,
) -> Result<String, Box<dyn Error + Send + Sync>> {
    let stream = TokioIo::new(TcpStream::connect(address).await?);
    let (mut sender, connection) = http1::handshake(stream).await?;
    let request = hyper::Request::get(path)
        .header(HOST, address)
        .header(CONNECTION, "close");
    let request = request.body(Empty::<Bytes>::new())?;
    let exchange = async move {
        let answer = sender.send_request(request).await?;
        if !answer.status().is_success() {
            return Err(format!("{address}{path} answers {}", answer.status()).into());
        }
        let body = Limited::new(answer.into_body(), most).collect().await?;
        Ok(String::from_utf8(body.to_bytes().into())?)
    };
    // A broken connection also fails the exchange.
    tokio::join!(connection, exchange).1
}
