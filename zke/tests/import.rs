//! `import`, with files as `export` and as people write them.

use expect_test::expect;

use crate::reading::with_nodes;
use crate::stage::Stage;

#[test]
fn an_export_is_imported_and_overwrites_only_with_consent() {
    let stage = with_nodes();
    stage.ok("zke create /app/brief --ttl 1h --acl world:anyone:r; zke -s data export /app > file; zke create /copy");
    stage.replay(expect![[r#"
        $ zke -s $ZKE_SOURCE/copy import file
        left out, as ephemeral or in /zookeeper: 1 node
        + /app
        + /app/brief
        + /app/conf
        + /app/conf/db.json
        + /app/conf/two words
        + /app/conf-old
        + /app/raw
        created 7 nodes, changed 0
        $ zke diff /app --with $ZKE_SOURCE/copy
        - /app/leader
        [7]
        $ zke -s data export /copy/app/brief | sed 's/,"stat.*//'
        {"path":"/copy/app/brief","data":"","acl":["world:anyone:r"],"kind":"ttl","ttlMs":3600000
        $ zke set /app/raw x; zke import file
        /app/raw has version 1
        left out, as ephemeral or in /zookeeper: 1 node
        ~ /app/raw
        would create 0 nodes, change 1. Go on? [y/N]
        error: nothing was changed: there is no terminal to ask. Add --yes to agree
        [6]
        $ zke import file --dry-run -o json
        left out, as ephemeral or in /zookeeper: 1 node
        {"change":["/app/raw"],"create":[],"done":false}
        $ zke import -y - < file; zke import file
        left out, as ephemeral or in /zookeeper: 1 node
        ~ /app/raw
        created 0 nodes, changed 1
        left out, as ephemeral or in /zookeeper: 1 node
        created 0 nodes, changed 0
    "#]]);
}

#[test]
fn files_are_read_as_editors_and_shells_save_them() {
    let stage = Stage::new();
    let (a, b) = (
        r#"{"path": "/p/a/b", "data": "grün"}"#,
        r#"{"path": "/p/a"}"#,
    );
    let windows = format!("\u{feff}{a}\r\n\r\n\u{feff}{b}");
    for file in [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        windows.into_bytes(),
        format!("```json\n# mine\n{a}\n  // {a}\n```").into_bytes(),
        format!("[{a}, {b}]").replace(' ', "\n\t").into_bytes(),
    ] {
        stage.write("file", file);
        stage.ok("zke import file");
        assert_eq!(stage.ok("zke get /p/a/b"), "grün");
        stage.ok("zke rm -ry /p");
    }
}

#[test]
fn a_bad_file_changes_nothing() {
    let stage = Stage::new();
    stage.replay(expect![[r#"
        $ printf '{"path":"/a"}\n{"path":"/b","data":"gr\xfcn"}' | zke import -
        error: cannot import -: line 2 is not text in UTF-8. Unpack the file, or save it as UTF-8
        [1]
        $ printf '{"path":"/a"}\n{"path":"/b","da' | zke import -
        error: cannot import -: it is not JSON as `export` writes it: EOF while parsing a string at line 2 column 16
        [1]
        $ zke import - <<< '{"path":"/a","\u001b[2J":"x"}'
        error: cannot import -: it is not JSON as `export` writes it: unknown field `\x1b[2J`, expected one of `path`, `data`, `base64`, `acl`, `kind`, `ttlMs`, `stat` at line 1 column 24
        [1]
        $ zke import - <<< '{"path":"/a"} {"path":"/a"}'
        error: cannot import -: it has /a twice. Keep one
        [1]
        $ zke import - <<< '{"path":"a"}'
        error: cannot import -: node "a": a path begins with /, does not end with one, and has no control characters
        [1]
        $ zke import - <<< '{"path":"/a","acl":["digest:alice:x:r"]}'
        error: cannot import -: node "/a": the server has masked this digest, so nobody could log in. Read it with the right `a`
        [1]
        $ zke import /dev/null
        error: cannot import /dev/null: it has no nodes
        [1]
        $ zke ls
        zookeeper
    "#]]);
}
