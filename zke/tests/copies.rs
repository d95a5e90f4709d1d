//! Random trees with odd names, ACLs and kinds of node come out of every kind of copy as they were.

use std::time::Duration;

use node_client::{Acl, CreateMode, CreateOptions, Id, op};
use serde_json::Value;

use crate::stage::Stage;

const NAMES: [&str; 8] = ["a", "a b", "größe", "#x", "\"q\"", "//", "$(x)", "a,b;c:d"];
const IDS: [(&str, &str); 7] = [
    ("world", "anyone"),
    ("sasl", "kafka:cdrwa;world:anyone"),
    ("sasl", "a:r,world:anyone"),
    ("digest", "hello world:aGFzaA=="),
    ("digest", " padded,user:aGFzaA=="),
    ("x509", "CN=a, O=b"),
    ("ip", "10.0.0.0/8"),
];

fn plant(stage: &Stage, top: &str, random: &mut fastrand::Rng) {
    let mut paths = vec![top.to_owned()];
    assert!(stage.multi([op::create(top, "", CreateMode::Persistent)]));
    for number in 0..25 {
        let name = NAMES[random.usize(..NAMES.len())].replace('/', "_");
        let path = format!("{}/{name}{number}", paths[random.usize(..paths.len())]);
        let entry = |_| {
            let (scheme, id) = IDS[random.usize(..IDS.len())];
            let (scheme, id) = (scheme.into(), id.into());
            Acl {
                perms: random.i32(0..128),
                id: Id { scheme, id },
            }
        };
        let mut acl = Vec::from_iter((0..1 + number % 3).map(entry));
        let may_have_children = random.bool();
        acl.extend(may_have_children.then(Acl::open));
        let options = match random.u8(..3) {
            0 => CreateOptions::from(CreateMode::PersistentTtl).ttl(Duration::from_hours(1)),
            1 => CreateMode::Container.into(),
            _ => CreateMode::Persistent.into(),
        };
        let data = Vec::from_iter((0..random.usize(..6)).map(|_| random.u8(..)));
        assert!(stage.multi([op::create(&path, data, options.acl(acl))]));
        paths.extend(may_have_children.then_some(path));
    }
}

/// The nodes below `top`, by the server's own snapshot, without what a copy gets anew.
fn stored(stage: &Stage, top: &str) -> Vec<Value> {
    let export = stage.ok(&format!("zke --super --at now export {top} 2>/dev/null"));
    let node = |line| {
        let mut node: Value = serde_json::from_str(line).unwrap();
        node["path"] = node["path"].as_str().unwrap()[top.len()..].into();
        node["stat"].take();
        node
    };
    export.lines().map(node).collect()
}

#[test]
fn every_copy_is_exact() {
    let stage = Stage::new();
    for seed in 0..depth::pick(3, 100) {
        let top = format!("/tree{seed}");
        plant(&stage, &top, &mut fastrand::Rng::with_seed(seed));
        let original = stored(&stage, &top);
        assert_eq!(original.len(), 26);
        stage.ok(&format!("zke --super cp {top} /copy{seed}"));
        assert_eq!(stored(&stage, &format!("/copy{seed}")), original, "{seed}");

        stage.ok(&format!("zke --super export {top} > file"));
        stage.ok("zke --super backup --to backup");
        for way_back in ["import file".into(), format!("restore {top} --from backup")] {
            stage.ok(&format!("zke --super rm -r {top} --yes"));
            stage.ok(&format!("zke --super {way_back} --yes"));
            assert_eq!(stored(&stage, &top), original, "{seed}: {way_back}");
        }
    }
}

#[test]
fn nodes_with_a_ttl_keep_a_server_without_their_key_from_starting() {
    let mut stage = Stage::new();
    stage.ok("zke create /lease x --ttl 30d");
    stage.stop();
    stage.ok("sed -i /extendedTypesEnabled/d zoo.cfg");
    let refusal = node::check::check(&stage.path("zoo.cfg"), None, |_| {});
    assert!(format!("{refusal:?}").contains("extendedTypesEnabled=true"));
}
