//! Finds copies of the operations' numbers: a constant with an operation's name and number, or a
//! number in a field `op`.

use tidy::{check, code, rust};

#[test]
fn only_wire_knows_the_numbers_of_operations() {
    let (wire, others): (Vec<_>, Vec<_>) = rust().partition(|it| it.path.starts_with("node/wire/"));
    let table = wire.iter().find(|it| it.path.ends_with("/operations.rs"));
    let mut copies = Vec::new();
    for (_, row) in code(&table.unwrap().text) {
        let head = row.trim().split(':').next().unwrap();
        if let Some((name, number)) = head.split_once(" = ")
            && number.parse::<i32>().is_ok()
        {
            copies.push(format!("{}: i32 = {number};", name.to_uppercase()));
            copies.push(format!(" op: {number},"));
        }
    }
    assert!(copies.len() > 60, "the table was not understood");
    // A status of SASL between servers has this name and number, too.
    copies.retain(|copy| !copy.starts_with("ERROR"));
    let mut problems = Vec::new();
    for source in &others {
        for (number, line) in
            code(&source.text).filter(|(_, it)| it.contains("i32 =") || it.contains(" op:"))
        {
            let line = line.replace('_', "");
            if copies.iter().any(|copy| line.contains(copy)) {
                problems.push(format!("{}:{number}: use OpCode", source.path));
            }
        }
    }
    check(&problems);
}
