//! What a site and its home tell each other and the operator (docs/reference/sites.md).
//!
//! Each message is a line of words. A reader ignores words after those that it knows, so that a
//! later release can add some.

use std::fmt;
use std::net::Ipv6Addr;
use std::ops::RangeInclusive;
use std::str::SplitWhitespace;

/// One entry of the key `sites`: `eu/235-254/FINGERPRINT/EDITION`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Admission {
    /// The site's name.
    pub name: String,
    /// The server ids that its members may have.
    pub ids: RangeInclusive<u8>,
    /// The SHA-256 of its certificate, in hex.
    pub fingerprint: String,
    /// Names the files that it should have; [`NO_EDITION`] if nobody keeps track.
    pub edition: String,
    /// False if the entry ends with `/alarm`: the news of its promotion then stops no write.
    pub may_succeed: bool,
}

impl Admission {
    /// Parses the value of `sites`. A fingerprint may be written as `openssl` prints it.
    #[must_use]
    pub fn parse_all(text: &str) -> Option<Vec<Self>> {
        let entries = text.split(',').map(str::trim).filter(|it| !it.is_empty());
        entries.map(Self::parse).collect()
    }

    fn parse(entry: &str) -> Option<Self> {
        let mut parts = entry.split('/').map(str::trim);
        let admission = Self {
            name: word(parts.next()?)?,
            ids: ids(parts.next()?)?,
            fingerprint: parts.next()?.replace(':', "").to_ascii_lowercase(),
            edition: word(parts.next().unwrap_or(NO_EDITION))?,
            may_succeed: parts.next() != Some(ONLY_ALARM),
        };
        let digits = &admission.fingerprint;
        (digits.len() == 64 && digits.chars().all(|it| it.is_ascii_hexdigit())).then_some(admission)
    }
}

impl fmt::Display for Admission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, last) = (self.ids.start(), self.ids.end());
        let (name, fingerprint, edition) = (&self.name, &self.fingerprint, &self.edition);
        write!(f, "{name}/{first}-{last}/{fingerprint}/{edition}")?;
        match self.may_succeed {
            true => Ok(()),
            false => write!(f, "/{ONLY_ALARM}"),
        }
    }
}

/// Parses a range of server ids such as `235-254`.
#[must_use]
pub fn ids(text: &str) -> Option<RangeInclusive<u8>> {
    let (first, last) = text.trim().split_once('-')?;
    Some(first.parse().ok()?..=last.parse().ok()?).filter(|it| !it.is_empty())
}

/// Parses one `HOST:PORT`, or several that are separated by commas.
#[must_use]
pub fn addresses(text: &str) -> Option<Vec<(String, u16)>> {
    let address = |entry: &str| {
        let (host, port) = entry.trim().rsplit_once(':')?;
        let in_brackets = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
        let is_name = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
        let fits = match in_brackets {
            Some(literal) => literal.parse::<Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.chars().all(is_name),
        };
        let port = port.parse().ok().filter(|port| fits && *port != 0)?;
        Some((in_brackets.unwrap_or(host).to_owned(), port))
    };
    text.split(',').map(address).collect()
}

/// The state of a member of a site. docs/reference/sites.md#the-states-of-a-member has the table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum MemberState {
    /// It serves nobody: it has no data yet, or is between two of home's voters.
    #[default]
    Joining,
    /// It serves all clients.
    InSync,
    /// Home answers, but the writes arrive late.
    Behind,
    /// Home does not answer, or does not admit it.
    CutOff,
    /// It keeps its data, because home has less.
    Refusing,
    /// It was told to stop, so its silence means nothing.
    Leaving,
    /// It has become an ensemble of its own, and calls only to say so.
    Promoted,
}

impl MemberState {
    const WORDS: [(Self, &str); 7] = [
        (Self::Joining, "joining"),
        (Self::InSync, "in-sync"),
        (Self::Behind, "behind"),
        (Self::CutOff, "cut-off"),
        (Self::Refusing, "refusing"),
        (Self::Leaving, "leaving"),
        (Self::Promoted, "promoted"),
    ];

    fn named(word: &str) -> Option<Self> {
        Some(Self::WORDS.into_iter().find(|(_, name)| *name == word)?.0)
    }

    /// True if clients can read old data from it.
    #[must_use]
    pub fn is_stale(self) -> bool {
        matches!(self, Self::Behind | Self::CutOff | Self::Refusing)
    }
}

/// How well a member of a site keeps up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// True if it serves clients that write.
    pub serves: bool,
    /// The transactions that it lacked when home last answered.
    pub lag: u64,
    /// It has every write that is older than this.
    pub behind_ms: u64,
    /// Its state.
    pub state: MemberState,
}

impl Progress {
    fn read(words: &mut SplitWhitespace<'_>) -> Option<Self> {
        Some(Self {
            serves: words.next()? == SERVING,
            lag: words.next()?.parse().ok()?,
            behind_ms: words.next()?.parse().ok()?,
            state: words.next().and_then(MemberState::named)?,
        })
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let serves = if self.serves { SERVING } else { "waiting" };
        write!(f, "{serves} {} {}", self.lag, self.behind_ms)?;
        let mut all = MemberState::WORDS.into_iter();
        let state = all.find(|it| it.0 == self.state);
        state.map_or(Ok(()), |(_, word)| write!(f, " {word}"))
    }
}

/// A site's line to its home.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hello {
    /// True if a learner's packets follow the answer. Otherwise more of these lines do.
    pub learns: bool,
    /// The caller's server id.
    pub id: u8,
    /// The edition of its files.
    pub edition: String,
    /// Its progress.
    pub progress: Progress,
}

impl Hello {
    /// Parses the line.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        Self::read(&mut line.split_whitespace())
    }

    /// True if the line is that of a site before [`FLOOR`](crate::FLOOR), which names no state.
    #[must_use]
    pub fn is_below_floor(line: &str) -> bool {
        Self::parse(line).is_none() && Self::parse(&format!("{line} joining")).is_some()
    }

    fn read(words: &mut SplitWhitespace<'_>) -> Option<Self> {
        let purpose = words.next().filter(|it| [LEARN, REPORT].contains(it))?;
        Some(Self {
            learns: purpose == LEARN,
            id: words.next()?.parse().ok()?,
            edition: word(words.next()?)?,
            progress: Progress::read(words)?,
        })
    }
}

impl fmt::Display for Hello {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let purpose = if self.learns { LEARN } else { REPORT };
        write!(
            f,
            "{purpose} {} {} {}",
            self.id, self.edition, self.progress
        )
    }
}

/// The outcome of a call to home. The last three are the caller's own findings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reception {
    /// Home serves the site.
    Welcome,
    /// It does, but has newer files for it.
    Outdated,
    /// It does not know the site's key, or does not allow this server id.
    Refused,
    /// The server that has answered has no leader.
    Busy,
    /// Home's certificate is not from a CA that the site knows.
    Untrusted,
    /// Nobody answers, or the site's files cannot be used.
    Unreachable,
    /// The first call has not ended yet.
    #[default]
    Pending,
}

impl Reception {
    const WORDS: [(Self, &str); 7] = [
        (Self::Welcome, "welcome"),
        (Self::Outdated, "outdated"),
        (Self::Refused, "refused"),
        (Self::Busy, "busy"),
        (Self::Untrusted, "untrusted"),
        (Self::Unreachable, "unreachable"),
        (Self::Pending, "pending"),
    ];

    /// True if home serves the site.
    #[must_use]
    pub fn is_admitted(self) -> bool {
        matches!(self, Self::Welcome | Self::Outdated)
    }
}

/// Home's line to a site.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reply {
    /// The verdict.
    pub reception: Reception,
    /// The last transaction that the answering server has applied; 0 unless the site is admitted.
    pub zxid: u64,
}

impl Reply {
    /// Parses the line.
    #[must_use]
    pub fn parse(line: &str) -> Option<Self> {
        Self::read(&mut line.split_whitespace())
    }

    fn read(words: &mut SplitWhitespace<'_>) -> Option<Self> {
        let first = words.next()?;
        let (reception, _) = Reception::WORDS.into_iter().find(|it| it.1 == first)?;
        let zxid = u64::from_str_radix(words.next()?.strip_prefix("0x")?, 16).ok()?;
        Some(Self { reception, zxid })
    }
}

impl From<Reception> for Reply {
    fn from(reception: Reception) -> Self {
        Self { reception, zxid: 0 }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut all = Reception::WORDS.into_iter();
        let (_, word) = all.find(|it| it.0 == self.reception).ok_or(fmt::Error)?;
        write!(f, "{word} {:#x}", self.zxid)
    }
}

/// In `srvr` at home: the last line that a member of a site has sent to this server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Visit {
    /// The site's name.
    pub site: String,
    /// The time since then.
    pub age_ms: u64,
    /// The line.
    pub hello: Hello,
}

impl Visit {
    /// All in an answer to `srvr`.
    #[must_use]
    pub fn all_in(srvr: &str) -> Vec<Self> {
        let read = |mut words: SplitWhitespace<'_>| {
            Some(Self {
                site: word(words.next()?)?,
                age_ms: words.next()?.parse().ok()?,
                hello: Hello::read(&mut words)?,
            })
        };
        labelled(srvr, VISIT).filter_map(read).collect()
    }
}

impl fmt::Display for Visit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{VISIT} {} {} {}", self.site, self.age_ms, self.hello)
    }
}

/// In `srvr` at a site: this member's contact with home.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct HomeContact {
    /// The outcome of the last call, with the zxid of the last one that was admitted.
    pub reply: Reply,
    /// The time since that one; `None` if there was none since the start.
    pub age_ms: Option<u64>,
    /// The member's progress.
    pub progress: Progress,
}

impl HomeContact {
    /// Finds it in an answer to `srvr`.
    #[must_use]
    pub fn find(srvr: &str) -> Option<Self> {
        let words = &mut labelled(srvr, HOME).next()?;
        Some(Self {
            reply: Reply::read(words)?,
            age_ms: words.next()?.parse().ok(),
            progress: Progress::read(words)?,
        })
    }
}

impl fmt::Display for HomeContact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let age = self.age_ms.map_or("never".into(), |it| it.to_string());
        writeln!(f, "{HOME} {} {age} {}", self.reply, self.progress)
    }
}

/// The words of each whole line with this label.
pub(crate) fn labelled<'a>(
    text: &'a str,
    label: &'a str,
) -> impl Iterator<Item = SplitWhitespace<'a>> {
    let lines = text.split_inclusive('\n');
    let rests = lines.filter_map(move |it| it.strip_prefix(label)?.strip_suffix('\n'));
    rests.map(str::split_whitespace)
}

/// A name or an edition. A site chooses its edition, and must not forge a line with it.
pub(crate) fn word(text: &str) -> Option<String> {
    let fits = |it: char| it.is_ascii_alphanumeric() || "-_.".contains(it);
    ((1..=63).contains(&text.len()) && text.chars().all(fits)).then(|| text.to_owned())
}

/// The names of the files in `site.dir`.
pub mod files {
    /// `HOST:PORT` of home's port for sites, or several, separated by commas.
    pub const ADDRESS: &str = "address";
    /// A host name that the certificates of all voters have.
    pub const SERVER_NAME: &str = "serverName";
    /// Home's CAs.
    pub const TRUST: &str = "ca.crt";
    /// The site's key and certificate.
    pub const KEY: &str = "keystore.pem";
    /// Names this set of files. It may be missing.
    pub const EDITION: &str = "edition";
}

/// The key of a site's folder.
pub const SITE_DIR: &str = "site.dir";
/// The key of the same folder after the promotion.
pub const FORMER_HOME: &str = "site.formerHome";
/// The key of a home's [`Admission`]s. A running server follows it.
pub const SITES: &str = "sites";
/// The key of its port for them. A running server follows it, too.
pub const SITES_PORT: &str = "sites.port";
/// The default of that key.
pub const PORT: u16 = 2889;

/// The edition of files that have none.
pub const NO_EDITION: &str = "none";

const ONLY_ALARM: &str = "alarm";
const LEARN: &str = "learn";
const REPORT: &str = "report";
const SERVING: &str = "serving";
const VISIT: &str = "Site:";
const HOME: &str = "Home:";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_sites_is_read_as_people_write_it() {
        let (plain, of_openssl) = ("ab".repeat(32), ["AB"; 32].join(":"));
        let all = Admission::parse_all(&format!(" eu/1-9/{plain}/7 , us / 20-20 / {of_openssl},"));
        let texts = Vec::from_iter(all.unwrap().iter().map(Admission::to_string));
        let expected = [
            format!("eu/1-9/{plain}/7"),
            format!("us/20-20/{plain}/none"),
        ];
        assert_eq!(texts, expected);
        for wrong in ["eu", "eu/1-9/ab", "eu/9-1/", "eu/1-256/", "e u/1-9/"] {
            assert_eq!(Admission::parse_all(&format!("{wrong}{plain}")), None);
        }
    }

    #[test]
    fn an_address_needs_a_host_and_a_port() {
        let both = vec![("a.example".into(), 1), ("::1".into(), 2)];
        assert_eq!(addresses("a.example:1, [::1]:2"), Some(both));
        for wrong in ["", "a.example", ":1", "a:0", "::1:2", "https://a:1", "a:1,"] {
            assert_eq!(addresses(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn lines_come_back_whole_or_not_at_all() {
        let hello = Hello::parse("report 235 1f serving 12 3400 behind later words").unwrap();
        assert_eq!(hello.progress.state, MemberState::Behind);
        assert!(Hello::is_below_floor("report 235 1f serving 12 3400"));
        assert!(!Hello::is_below_floor("GET / HTTP/1.1"));
        let contact = HomeContact {
            reply: Reply::parse("outdated 0x100000002").unwrap(),
            age_ms: None,
            progress: hello.progress,
        };
        let (site, age_ms) = ("eu".into(), 70);
        let visit = Visit {
            site,
            age_ms,
            hello,
        };
        let srvr = format!("Mode: leader\n{visit}{contact}");
        assert_eq!(Visit::all_in(&srvr), [visit]);
        assert_eq!(HomeContact::find(&srvr), Some(contact));
        assert_eq!(HomeContact::find(&srvr[..srvr.len() - 2]), None);
    }
}
