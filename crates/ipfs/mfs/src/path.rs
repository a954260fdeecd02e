//! Paths in a file system.

use crate::{
    FilesError::{self, Refused},
    Result,
};
use std::{fmt, str::FromStr};

/// It keeps a full shard within the size of a block, and bounds the work of a command.
const MAX_PATH: usize = 4096;

/// An absolute path without `.` and `..`. The default is `/`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FilePath {
    pub(crate) names: Vec<String>,
    has_last_slash: bool,
}

impl FilePath {
    /// Returns the last name; `None` for the top folder.
    pub fn name(&self) -> Option<&str> {
        self.names.last().map(String::as_str)
    }

    /// Returns the folder above. The top folder is its own parent.
    pub fn parent(&self) -> Self {
        Self { names: self.names[..self.names.len().saturating_sub(1)].to_vec(), has_last_slash: true }
    }

    /// Returns whether it ends with a slash.
    pub fn means_folder(&self) -> bool {
        self.has_last_slash || self.names.is_empty()
    }

    /// Returns where something called `name` goes if this is its destination.
    ///
    /// # Errors
    /// If that path is too long.
    pub fn for_entry(&self, name: &str) -> Result<Self> {
        if self.means_folder() { self.join(name) } else { Ok(self.clone()) }
    }

    /// Returns the path of an entry of this folder.
    ///
    /// # Errors
    /// If it is too long.
    pub fn join(&self, name: &str) -> Result<Self> {
        format!("{self}/{name}").parse()
    }
}

impl FromStr for FilePath {
    type Err = FilesError;

    fn from_str(text: &str) -> Result<Self> {
        if text.is_empty() {
            return Err(Refused("paths must not be empty"));
        } else if text.len() > MAX_PATH {
            return Err(Refused("a path may have up to 4096 bytes"));
        }
        let mut names = Vec::new();
        for part in text.strip_prefix('/').ok_or(Refused("paths must start with a leading slash"))?.split('/')
        {
            match part {
                "" | "." => {}
                ".." => _ = names.pop(),
                name => names.push(name.to_owned()),
            }
        }
        Ok(Self { names, has_last_slash: text.ends_with('/') })
    }
}

impl fmt::Display for FilePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.names.iter().try_for_each(|name| write!(f, "/{name}"))?;
        f.write_str(if self.means_folder() { "/" } else { "" })
    }
}
