//! The pure part of the operator: manifest, observed state, plan and status. It opens no socket and
//! no file.

pub mod advice;
pub mod crd;
pub mod membership;
pub mod stage;
pub mod time;

pub mod observed;
pub mod wanted;

pub mod tenant;

pub mod certificates;
pub mod plan;
pub mod resolve;
pub mod status;

pub mod contact;
pub mod password;
