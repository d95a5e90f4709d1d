//! Checks the project's own rules. Each module has one kind of rule.

mod advisories;
mod house;
mod links;
mod operations;
mod protocol;
mod sizes;
mod unused;
mod words;
