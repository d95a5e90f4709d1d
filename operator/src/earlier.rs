//! The names that earlier releases gave to public items. Each module is the model's, with these
//! names added.
//!
//! The support for ensembles of those releases is in [`operator_model::wanted::earlier`].

/// An ensemble's certificates.
pub mod certificates {
    pub use operator_model::certificates::{CertSecret as Shelf, *};
}

/// The status of an ensemble.
pub mod status {
    pub use operator_model::status::{LastPass as Vigil, *};
}

/// Everything that the planner needs to know, and the questions to the members.
pub mod observed {
    pub use operator_reconcile::observed::{UpdateSlot as Turn, *};

    /// The state of an ensemble's certificates.
    pub mod certificates {
        pub use operator_model::observed::certificates::{CertStep as Chore, *};
    }
}
