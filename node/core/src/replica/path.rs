//! Validates and splits the paths of znodes (docs/internals/protocol.md §2.1).

use std::fmt::Write;

use crate::proto::code::ErrorCode;

/// The parent of the server's own nodes.
pub const ZOOKEEPER: &str = "/zookeeper";
/// The node that shows the ensemble's configuration.
pub const CONFIG: &str = crate::proto::CONFIG_NODE;
/// The root of all quota nodes.
pub const QUOTA: &str = "/zookeeper/quota";
/// The parent of all grants.
pub const GRANTS: &str = "/zookeeper/grants";

/// The full check: the path must be absolute, without empty, `.` or `..` segments, and without
/// control or private-use characters.
pub fn validate(path: &str) -> Result<(), ErrorCode> {
    let Some(rest) = path.strip_prefix('/') else {
        return Err(ErrorCode::BAD_ARGUMENTS);
    };
    if rest.is_empty() {
        return Ok(());
    }
    let mut segments = rest.as_bytes().split(|byte| *byte == b'/');
    // Without a branch for each byte, the usual path is checked many bytes at a time.
    let is_plain = rest
        .bytes()
        .fold(true, |all, byte| all & matches!(byte, b' '..=b'~'));
    let valid = segments.all(|segment| !matches!(segment, b"" | b"." | b".."))
        && (is_plain || rest.chars().all(is_allowed));
    if valid {
        Ok(())
    } else {
        Err(ErrorCode::BAD_ARGUMENTS)
    }
}

/// The first check of `create` and `delete`: the path needs a slash somewhere, and no NUL.
pub fn validate_roughly(path: &str) -> Result<(), ErrorCode> {
    if path.contains('/') && !path.contains('\0') {
        Ok(())
    } else {
        Err(ErrorCode::BAD_ARGUMENTS)
    }
}

/// True if the node must not be deleted.
#[must_use]
pub fn is_special(path: &str) -> bool {
    matches!(path, "/" | ZOOKEEPER | QUOTA | CONFIG)
}

/// Splits a path into the parent's path and the node's name. The parent of `/a` is written `""`
/// here, as in snapshots. A path without a slash has no parent.
#[must_use]
pub fn split(path: &str) -> Option<(&str, &str)> {
    // Names are short, and `rsplit_once` takes longer to set up its search.
    let slash = path.bytes().rposition(|byte| byte == b'/')?;
    Some((&path[..slash], &path[slash + 1..]))
}

/// The parent's path as watchers know it: that of `/a` is `/`.
#[must_use]
pub fn parent(path: &str) -> &str {
    match split(path) {
        Some(("", _)) | None => "/",
        Some((parent, _)) => parent,
    }
}

/// The path without its last name, and so with a slash at its end.
pub(crate) fn folder(path: &str) -> &str {
    split(path).map_or(path, |(parent, _)| &path[..=parent.len()])
}

/// True if `path` is `top`, or lies below it.
#[must_use]
pub fn is_within(path: &str, top: &str) -> bool {
    let rest = path.strip_prefix(top.trim_end_matches('/'));
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The path of a child.
#[must_use]
pub fn join(parent: &str, name: &str) -> String {
    match parent {
        "/" => format!("/{name}"),
        _ => format!("{parent}/{name}"),
    }
}

/// The path itself and its ancestors, from the deepest up to `/`.
pub fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(path), |path| (*path != "/").then(|| parent(path)))
}

/// A path with the number that `create` appends for a sequential node.
#[must_use]
pub fn with_sequence(path: &str, number: i32) -> String {
    // With room for the digits and a sign. `format!` would grow the text twice.
    let mut numbered = String::with_capacity(path.len() + 11);
    numbered.push_str(path);
    write!(numbered, "{number:010}").expect("a string takes any text");
    numbered
}

fn is_allowed(c: char) -> bool {
    !matches!(c, '\0'..='\x1f' | '\x7f'..='\u{9f}' | '\u{e000}'..='\u{f8ff}' | '\u{fff0}'..='\u{10ffff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_full_check_is_that_of_path_utils() {
        for good in [
            "/",
            "/a",
            "/a/b",
            "/...",
            "/.a",
            "/a b",
            "/\u{f900}",
            "/é",
            "/\u{ffef}",
        ] {
            assert_eq!(validate(good), Ok(()), "{good:?}");
        }
        let bad = [
            "",
            "a",
            "a/b",
            "/a/",
            "//",
            "/a//b",
            "/.",
            "/..",
            "/a/./b",
            "/a/..",
            "/\0",
            "/a\u{1}",
            "/\u{7f}",
            "/\u{9f}",
            "/\u{e000}",
            "/\u{fff0}",
            "/\u{1f600}",
        ];
        for bad in bad {
            assert_eq!(validate(bad), Err(ErrorCode::BAD_ARGUMENTS), "{bad:?}");
        }
    }

    #[test]
    fn ancestors_end_at_the_root() {
        let all = |path| ancestors(path).collect::<Vec<_>>();
        assert_eq!(all("/a/b"), ["/a/b", "/a", "/"]);
        assert_eq!(all("/"), ["/"]);
        assert_eq!(all("odd"), ["odd", "/"]);
    }

    #[test]
    fn a_sequence_number_has_ten_digits_and_may_wrap() {
        assert_eq!(with_sequence("/a-", 7), "/a-0000000007");
        assert_eq!(with_sequence("/a-", i32::MIN), "/a--2147483648");
        assert_eq!(with_sequence("/a-", -1), "/a--000000001");
    }
}
