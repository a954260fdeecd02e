//! All code that reads fjall's files by itself. It checks them before fjall opens them.
//!
//! Without it, a user loses:
//!
//! * **Acknowledged pins, without any message.** fjall takes a damaged batch for the end of its journal, and deletes all
//!   later ones, although they were synced (`journal`). It also trusts its list of tables, and deletes the tables that a
//!   damaged list lacks (`table_check`). A store that lacks a file may open as an empty one (`missing_files`).
//! * **The start after a power cut.** fjall refuses to open if only some pages of the last, unsynced batch were written
//!   (`journal`).
//!
//! The tests named `fjall_alone_…` show what fjall does with a damaged journal or list. If one fails with a newer fjall,
//! its check may be unnecessary.
//!
//! fjall does not promise these formats. So the root `Cargo.toml` names exact versions of fjall, of lsm-tree, which
//! writes the tables, and of sfa, which writes the end of each table. The tests named `the_format_of_…` fail if a
//! format changes.

pub(super) mod journal;
pub(super) mod missing_files;
pub(super) mod table_check;
pub(super) mod version;

#[cfg(test)]
mod tests;
