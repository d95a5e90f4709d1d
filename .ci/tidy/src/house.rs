//! Draws the layers of a crate as the floors of a house. Each folder or file uses only those on the
//! floors below it.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::Imports;

/// Width of a diagram in characters.
const WIDTH: usize = 100;

/// Sorts a crate's top-level folders and files into floors, from top to bottom. Those on the same
/// floor do not use each other. Panics if there are circular imports.
#[must_use]
pub fn floors(imports: &Imports) -> Vec<Vec<String>> {
    let mut uses: BTreeMap<&String, BTreeSet<&String>> = BTreeMap::new();
    for (module, used) in imports {
        if let Some(room) = module.first() {
            let others = used.iter().filter_map(|other| other.first());
            uses.entry(room)
                .or_default()
                .extend(others.filter(|other| *other != room));
        }
    }
    let mut floors = Vec::new();
    while !uses.is_empty() {
        let free = uses
            .iter()
            .filter(|(_, used)| used.iter().all(|room| !uses.contains_key(room)));
        let floor: Vec<&String> = free.map(|(room, _)| *room).collect();
        assert!(
            !floor.is_empty(),
            "circular imports among {:?}",
            uses.keys()
        );
        uses.retain(|room, _| !floor.contains(room));
        floors.push(floor.into_iter().cloned().collect());
    }
    floors.reverse();
    floors
}

/// Draws the floors as a text diagram.
#[must_use]
pub fn draw(floors: &[Vec<String>]) -> String {
    // The columns of a floor's walls: two outer walls, and one between each pair of rooms.
    let walls = |floor: &[String]| -> Vec<usize> {
        (0..=floor.len())
            .map(|room| room * WIDTH / floor.len())
            .collect()
    };
    let mut lines = Vec::new();
    let mut above: Vec<usize> = Vec::new();
    for floor in floors {
        let here = walls(floor);
        lines.push(ceiling(&above, &here));
        let mut line = String::new();
        for (room, ends) in floor.iter().zip(here.windows(2)) {
            let width = ends[1] - ends[0] - 1;
            line += &format!("│{room:^width$}");
        }
        lines.push(line + "│");
        above = here;
    }
    lines.push(ceiling(&above, &[]));
    lines.join("\n")
}

/// Draws the line between two floors, given the columns of the walls above and below it.
fn ceiling(above: &[usize], below: &[usize]) -> String {
    let sign = |at: usize| match (above.contains(&at), below.contains(&at), at) {
        (false, true, 0) => '┌',
        (false, true, WIDTH) => '┐',
        (true, false, 0) => '└',
        (true, false, WIDTH) => '┘',
        (_, _, 0) => '├',
        (_, _, WIDTH) => '┤',
        (false, false, _) => '─',
        (true, false, _) => '┴',
        (false, true, _) => '┬',
        (true, true, _) => '┼',
    };
    (0..=WIDTH).map(sign).collect()
}
