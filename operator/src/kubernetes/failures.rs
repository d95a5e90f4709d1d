//! When the errors of passes are reported, and with which reason. Pure.

use super::context::Memory;
use crate::backend::Class;

/// True if an error belongs in the status. A single lost answer does not.
pub(super) fn is_lasting(class: Class, memory: &Memory) -> bool {
    match class {
        Class::Refused | Class::Contradiction => true,
        Class::Transport => memory.failures >= TELL_AFTER_FAILURES,
        Class::Outdated | Class::Deposed => false,
    }
}

pub(super) fn reason_of(class: Class) -> &'static str {
    match class {
        Class::Contradiction => "Contradiction",
        Class::Transport => "NotReached",
        Class::Refused | Class::Outdated | Class::Deposed => "Refused",
    }
}

pub(super) const TELL_AFTER_FAILURES: u32 = 3;
