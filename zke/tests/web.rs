//! A server on loopback that gives every request the same answer. It is its own proxy, too: a
//! tunnel leads to itself.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::mpsc::{self, Receiver, Sender};

pub(crate) struct Web {
    pub(crate) address: SocketAddr,
    /// The first line of each request.
    pub(crate) requests: Receiver<String>,
}

impl Web {
    pub(crate) fn start(code: u16, body: String) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (address, (seen, requests)) = (listener.local_addr().unwrap(), mpsc::channel());
        let answer = format!(
            "HTTP/1.1 {code} \r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        std::thread::spawn(move || {
            listener
                .incoming()
                .try_for_each(|socket| serve(&socket?, &answer, &seen))
        });
        Self { address, requests }
    }
}

fn serve(mut socket: &TcpStream, answer: &str, seen: &Sender<String>) -> io::Result<()> {
    let mut lines = BufReader::new(socket).lines().map_while(Result::ok);
    while let Some(first) = lines.next() {
        lines.find(String::is_empty);
        seen.send(first.clone()).map_err(io::Error::other)?;
        if !first.starts_with("CONNECT") {
            return socket.write_all(answer.as_bytes());
        }
        socket.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
    }
    Ok(())
}
