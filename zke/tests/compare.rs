//! `compare` with single servers. The guide's test has Apache's, a standby and a load.

use crate::stage::Stage;

#[test]
fn a_server_equals_itself_and_tells_its_costs() {
    let mut stage = Stage::without_server();
    stage.start("4lw.commands.whitelist=mntr");
    stage.ok("zke create -p /app/a 1");
    let said = stage.ok("zke compare --with $ZKE_SOURCE /app");
    assert!(said.starts_with("trees    equal in 2 nodes\n"), "{said}");
    assert!(said.contains("give each member 128.0 MiB"), "{said}");
    let summary = stage.json("zke compare --with $ZKE_SOURCE -o json");
    assert_eq!(summary["different"], 0);
    assert!(summary["standby"]["residentBytes"].as_u64() > Some(1 << 20));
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

    source.ok("zke create /secret --acl ip:192.0.2.1:cdrwa");
    let (code, said) = source.run("zke compare --with $ZKE_SOURCE");
    assert!(
        code == 4 && said.contains("that this login may read"),
        "{said}"
    );
    let (code, said) = source.run("zke compare --with data");
    assert!(code == 2 && said.contains("running servers"), "{said}");
}
