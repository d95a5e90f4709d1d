//! `compare` with single servers. The guide's test has Apache's, a standby and a load.

use crate::stage::Stage;

#[test]
fn equal_servers_are_equal_also_below_a_chroot_and_the_second_tells_its_costs() {
    let (source, mut other) = (Stage::new(), Stage::without_server());
    other.start("4lw.commands.whitelist=mntr");
    for stage in [&source, &other] {
        stage.ok("zke create -p /app/a 1");
    }
    let compare = format!("zke compare --with {}", other.ok("echo -n $ZKE_SOURCE"));
    for scope in ["/app", "-s $ZKE_SOURCE/app"] {
        let said = source.ok(&format!("{compare} {scope}"));
        assert!(said.starts_with("trees    equal in 2 nodes\n"), "{said}");
        assert!(said.contains("give each member 128.0 MiB"), "{said}");
    }
    let summary = source.json(&format!("{compare} -o json"));
    assert!(summary["different"] == 0 && summary["isWhole"] == true);
    assert!(summary["standby"]["residentBytes"].as_u64() > Some(1 << 20));
    let said = source.ok(&format!("{compare} /zookeeper/config"));
    assert!(said.contains("equal in 0 nodes"), "{said}");
}

#[test]
fn no_server_is_compared_with_itself() {
    let stage = Stage::new();
    for (with, words) in [
        ("$ZKE_SOURCE", "on both sides"),
        ("localhost:${ZKE_SOURCE#*:}", "on both sides"),
        ("127.0.0.1:1,$ZKE_SOURCE", "one address"),
    ] {
        let (code, said) = stage.run(&format!("zke compare --with {with}"));
        assert!(code == 2 && said.contains(words), "{said}");
    }
}

#[test]
fn differences_are_named_and_hidden_nodes_are_not_called_equal() {
    let (source, other) = (Stage::new(), Stage::new());
    source.ok("zke create /a 1; zke create /lost");
    other.ok("zke create /a 2; zke create /more");
    let with = other.ok("echo -n $ZKE_SOURCE");
    let (code, said) = source.run(&format!("zke compare --with {with}"));
    assert_eq!(code, 7, "{said}");
    for words in [
        "~ /a (data)\n- /lost\n+ /more\n",
        "DIFFERENT in 3 of",
        "mntr in 4lw.commands.whitelist",
    ] {
        assert!(said.contains(words), "{said}");
    }

    for stage in [&source, &other] {
        stage.ok("zke create /secret --acl ip:192.0.2.1:cdrwa");
    }
    let (code, said) = source.run(&format!("zke compare --with {with} /secret"));
    assert!(
        code == 4 && said.contains("that this login may read"),
        "{said}"
    );
    let (code, said) = source.run("zke compare --with data");
    assert!(code == 2 && said.contains("running servers"), "{said}");
}
