//! Fuzz targets: everything that reads untrusted bytes. Each function here is a target of
//! `cargo fuzz`, and panics if something is wrong. Inputs that once found a fault are kept in
//! `corpus`, and the ordinary tests run them again.

mod credentials;
mod files;
mod packets;
mod requests;
mod settings;

pub use credentials::credentials;
pub use files::files;
pub use packets::packets;
pub use requests::requests;
pub use settings::settings;

/// A function that takes any bytes.
pub type Target = fn(&[u8]);

/// All targets, by name.
pub const TARGETS: [(&str, Target); 5] = [
    ("requests", requests),
    ("packets", packets),
    ("files", files),
    ("settings", settings),
    ("credentials", credentials),
];
