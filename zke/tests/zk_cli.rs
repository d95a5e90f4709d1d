//! The things that users of zkCli type: its commands, ACLs, data and quotas.

use expect_test::expect;

use crate::reading::with_nodes;
use crate::stage::Stage;

#[test]
fn the_shell_stores_data_as_typed() {
    let stage = Stage::new();
    for (typed, stored) in [
        (r#"{"a":"b"}"#, None),
        (r#"{"a": ["b c", "\" # \\"]}"#, None),
        ("#ff0000", None),
        (r"C:\new\dir", None),
        ("it's", None),
        (r#"a="b""#, None),
        (r#"'{"a": "b"}'"#, Some(r#"{"a": "b"}"#)),
        (r#""say \"x\" \d""#, Some(r#"say "x" \d"#)),
        (r"'it'\''s'", Some("it's")),
        (r"two\ words # remark", Some("two words")),
        ("''", Some("")),
    ] {
        stage.write("script", format!("create /a\\ b {typed}\nget '/a b'\nset -y \"/a b\" {typed}\nget /a' 'b\nrm -y /a\\ b #gone"));
        let data = stored.unwrap_or(typed);
        assert_eq!(
            stage.ok("zke shell < script"),
            format!("/a b\n{data}\n/a b has version 1\n{data}\ndeleted 1 node\n")
        );
    }
    for typed in [r#""{"a":"b"}""#, "two words", "'open", "# remark"] {
        stage.write("script", format!("create /a {typed}"));
        assert_eq!(stage.run("zke shell < script").0, 2, "{typed}");
    }
    assert_eq!(stage.ok("zke ls"), "zookeeper\n");
}

#[test]
fn a_list_of_acl_entries_is_split_but_no_subject() {
    let stage = Stage::new();
    stage.replay(expect![[r#"
        $ zke create /a --acl sasl:kafka:cdrwa,world:anyone:ra; zke acl /a
        /a
        sasl:kafka:cdrwa
        world:anyone:ra
        $ zke acl -y /a 'x509:CN=a,O=b c:cdrwa, ip:10.0.0.1:r' 'sasl:b:r world:anyone:ra,'; zke acl /a
        ~ /a
        set the ACL of 1 node
        x509:CN=a,O=b c:cdrwa
        ip:10.0.0.1:r
        sasl:b:r
        world:anyone:ra
        $ zke --digest bob acl -y /a auth::cdrwa,world:anyone:r; zke --digest bob set /a x
        ~ /a
        set the ACL of 1 node
        /a has version 1
        $ zke import - <<< '{"path":"/b","acl":["sasl:kafka:r,world:anyone:r"]}'; zke acl /b
        + /b
        created 1 node, changed 0
        sasl:kafka:r
        world:anyone:r
        $ zke create /c --acl sasl:kafka,world:anyone:r
        error: invalid value 'sasl:kafka,world:anyone:r' for '--acl <SCHEME:ID:RIGHTS>': an entry of an ACL is SCHEME:ID:RIGHTS, such as world:anyone:r or auth::cdrwa

        For more information, try '--help'.
        [2]
        $ zke create /c --acl auth::r
        error: /c: the ACL is invalid (INVALIDACL). Check each scheme and id; `auth` needs a login
        [1]
    "#]]);
}

#[test]
fn commands_of_zkcli_work_or_name_the_way() {
    let stage = with_nodes();
    stage.replay(expect![[r#"
        $ zke shell <<< 'ls -R /app/conf'
        /app/conf
        /app/conf/db.json
        /app/conf/two words
        $ printf 'create -e -s /n- x\ncreate -c /box\ncreate -t 5000 /brief x world:anyone:r\ngetAcl /brief' | zke shell
        /n-0000000001
        /box
        /brief
        world:anyone:r
        $ zke -s data export /brief | sed 's/,"stat.*//'
        {"path":"/brief","data":"x","acl":["world:anyone:r"],"kind":"ttl","ttlMs":5000
        $ printf 'set -v 0 /box x\nsetAcl -R /box world:anyone:ra\ndelete -v 1 /box\ndeleteall /app/conf' | zke shell -y
        /box has version 1
        ~ /box
        set the ACL of 1 node
        deleted 1 node
        - /app/conf
        - /app/conf/db.json
        - /app/conf/two words
        deleted 3 nodes
        $ zke shell <<< 'get -s /app'
        error: stopped at line 1: `get -s` is zkCli's. Here, use `stat PATH`
        [2]
        $ zke shell <<< 'addauth digest bob:pw'
        error: stopped at line 1: `addauth` is zkCli's. Here, use `zke --digest USER`, with the password in ZKE_PASSWORD or --password-file
        [2]
        $ zke -server $ZKE_SOURCE getAcl /app
        world:anyone:cdrwa
        $ zke create -s /app/n- x
        error: cannot open /app/n-: No such file or directory (os error 2)
        -s and -e name the source. For zkCli's, use --sequential, --ephemeral or `stat`
        [1]
    "#]]);
}

#[test]
fn quotas_are_set_listed_enforced_and_deleted() {
    let mut stage = Stage::without_server();
    stage.start("enforceQuota=true");
    stage.ok("zke create -p /a/b/c data");
    stage.replay(expect![[r#"
        $ zke quota /a/b --hard-nodes 2 --bytes 1k
        hard limits refuse writes only if the servers have enforceQuota=true
        path  usedNodes  usedBytes  nodes  bytes  hardNodes  hardBytes
        /a/b  2          4          -      1024   2          -
        $ zke get /zookeeper/quota/a/b/zookeeper_limits
        count=-1,bytes=1024=;byteHardLimit=-1;countHardLimit=2
        $ zke create /a/b/d
        error: /a/b/d: the server answered QUOTAEXCEEDED(-125). `quota` shows the limits
        [1]
        $ zke setquota -n 5 /a
        error: /a/b has a quota, and quotas do not nest. Change or delete that one
        [5]
        $ zke setquota -n 5 /typo
        error: /typo does not exist
        [3]
        $ zke -s $ZKE_SOURCE/a quota b --nodes 7 --hard-nodes none -o json
        {"bytes":1024,"hardBytes":null,"hardNodes":null,"nodes":7,"path":"/b","usedBytes":4,"usedNodes":2}
        $ zke -s data listquota /
        path  usedNodes  usedBytes  nodes  bytes  hardNodes  hardBytes
        /a/b  2          4          7      1024   -          -
        $ zke delquota /a/b; zke ls /zookeeper/quota
        /a/b has no quota
        $ zke delquota /a/b
        error: /a/b has no quota of its own. `quota /` lists all
        [3]
    "#]]);
}
