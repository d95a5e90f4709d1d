//! Kerberos principals and keytabs. The exchange itself is in `gssapi`, which only a build with the
//! feature `kerberos` has.

use std::path::PathBuf;

use crate::Rules;
#[cfg(not(feature = "kerberos"))]
use crate::{Exchange, Failure};

/// A server's own Kerberos identity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keytab {
    /// The file with its keys.
    pub path: PathBuf,
    /// Its name, such as `zookeeper/host@REALM`.
    pub principal: String,
}

/// The parts of a principal that are left out of a client's identity.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shortening {
    /// True if `hbase/host@REALM` becomes `hbase@REALM`.
    pub without_host: bool,
    /// True if it becomes `hbase/host`.
    pub without_realm: bool,
}

impl Keytab {
    /// True if this build can use Kerberos.
    pub const IS_SUPPORTED: bool = cfg!(feature = "kerberos");

    /// The identity of a client with this principal. One of another realm than this server's keeps
    /// its whole name: `hbase@OTHER` must not become `hbase`.
    #[must_use]
    pub fn identity(&self, principal: &str, shortening: Shortening) -> String {
        self.identity_by(&Rules::default(), principal, shortening)
    }

    /// The same with any rules for its first component. A principal that they do not cover keeps
    /// its whole name.
    #[must_use]
    pub fn identity_by(&self, rules: &Rules, principal: &str, shortening: Shortening) -> String {
        let own_realm = self.principal.rsplit_once('@').map(|(_, realm)| realm);
        let Some((name, realm)) = principal
            .rsplit_once('@')
            .filter(|_| !principal.contains('\\'))
        else {
            return principal.to_owned();
        };
        let parts: Vec<&str> = [realm].into_iter().chain(name.split('/')).collect();
        let Some(user) = rules.user(own_realm, &parts) else {
            return principal.to_owned();
        };
        let name = match name.split_once('/') {
            Some((_, host)) if !shortening.without_host => format!("{user}/{host}"),
            _ => user,
        };
        match shortening.without_realm {
            true => name,
            false => format!("{name}@{realm}"),
        }
    }

    /// The host in `principal`, if that differs from this one only in its host.
    #[must_use]
    pub fn host_of<'a>(&self, principal: &'a str) -> Option<&'a str> {
        let ((service, _), (_, realm)) = self
            .principal
            .split_once('/')
            .zip(self.principal.rsplit_once('@'))?;
        principal
            .strip_prefix(service)?
            .strip_prefix('/')?
            .strip_suffix(realm)?
            .strip_suffix('@')
    }
}

#[cfg(not(feature = "kerberos"))]
impl Keytab {
    pub(crate) fn accept(&self) -> Result<Box<dyn Exchange>, Failure> {
        Err("this build has no Kerberos".into())
    }

    pub(crate) fn initiate(&self, _principal: &str) -> Result<Box<dyn Exchange>, Failure> {
        self.accept()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_principals_of_the_own_realm_are_shortened() {
        let own = Keytab {
            path: "k".into(),
            principal: "zookeeper/a@HOME".into(),
        };
        let identity = |principal, without_host, without_realm| {
            own.identity(
                principal,
                Shortening {
                    without_host,
                    without_realm,
                },
            )
        };
        assert_eq!(identity("hbase/b@HOME", false, false), "hbase/b@HOME");
        assert_eq!(identity("hbase/b@HOME", true, false), "hbase@HOME");
        assert_eq!(identity("hbase/b@HOME", false, true), "hbase/b");
        assert_eq!(identity("hbase/b@HOME", true, true), "hbase");
        assert_eq!(identity("hbase/b@OTHER", true, true), "hbase/b@OTHER");
        assert_eq!(identity(r"hbase\@HOME", true, true), r"hbase\@HOME");
        assert_eq!(
            ["zookeeper/b@HOME", "HTTP/b@HOME", "zookeeper/b@OTHER"].map(|it| own.host_of(it)),
            [Some("b"), None, None]
        );
    }

    #[test]
    fn a_principal_without_a_host_is_no_server() {
        let own = Keytab {
            path: "k".into(),
            principal: "zookeeper/a@HOME".into(),
        };
        for principal in ["eve@HOME", "zookeeper@HOME", "zookeeper"] {
            assert_eq!(own.host_of(principal), None);
        }
    }
}
