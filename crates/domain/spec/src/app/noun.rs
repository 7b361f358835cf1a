//! Apps and jobs share their validation code. This selects the word, "app" or "job", that its messages use.

use core::fmt;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Noun {
    #[default]
    App,
    Job,
}

impl Noun {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Job => "job",
        }
    }

    /// Returns the word with its indefinite article, for the start of a sentence.
    pub fn indefinite(self) -> &'static str {
        match self {
            Self::App => "An app",
            Self::Job => "A job",
        }
    }
}

impl fmt::Display for Noun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.as_str())
    }
}
