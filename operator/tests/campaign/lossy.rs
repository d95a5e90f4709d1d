//! Passes a member's answer through real sockets, so that the operator's own query meets a lost
//! packet.

use operator::contact::Contact;
use operator::observed::query::{Report, ask};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

/// Queries a leader that would give this report, and whose first answer to `srvr` does not arrive.
pub async fn ask_leader(report: &Report) -> Option<Report> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let contact = Contact::plain(&listener.local_addr().unwrap().to_string());
    tokio::select! {
        biased;
        () = answer(&listener, report) => unreachable!("a member does not stop answering"),
        heard = ask(&contact) => heard,
    }
}

async fn answer(listener: &TcpListener, report: &Report) {
    let (id, membership) = (report.id.unwrap(), report.membership.as_ref().unwrap());
    let servers = membership.servers.iter();
    let servers = servers.map(|(id, it)| it.address.reconfig_spec(*id, it.role) + "\n");
    let (servers, version) = (servers.collect::<String>(), membership.version);
    let mut lost = None;
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut word = [0; 5];
        stream.read_exact(&mut word).await.unwrap();
        let text = match &word {
            b"srvr\n" if lost.is_none() => {
                lost = Some(stream);
                continue;
            }
            b"srvr\n" => format!("Zxid: {:#x}\nMode: leader\n", report.answer.zxid),
            _ => format!("serverId={id}\nmembership: \n{servers}version={version:x}"),
        };
        stream.write_all(text.as_bytes()).await.unwrap();
    }
}
