//! The result of a finished `tofu` command, and the checks of its exit code and output.

use std::time::Duration;

use anyhow::{Result, ensure};

/// The result of a finished command.
#[derive(Debug)]
pub struct Run {
    pub command_line: String,
    /// The exit code, or `None` if a signal ended the command.
    pub code: Option<i32>,
    /// The combined stdout and stderr.
    pub output: String,
    pub took: Duration,
}

impl Run {
    /// Checks that the command exited with 0.
    pub fn succeeded(self) -> Result<Run> {
        ensure!(
            self.code == Some(0),
            "expected success: {}",
            self.describe()
        );
        Ok(self)
    }

    /// Checks that the command exited with 1, as it does after an error diagnostic.
    pub fn failed(self) -> Result<Run> {
        ensure!(
            self.code == Some(1),
            "expected an error: {}",
            self.describe()
        );
        Ok(self)
    }

    /// Checks that the command didn't exit with 1. A plan passes this check with or without changes.
    pub fn did_not_fail(self) -> Result<Run> {
        ensure!(
            self.code != Some(1),
            "unexpected error: {}",
            self.describe()
        );
        Ok(self)
    }

    /// Checks that the output contains `text`, ignoring line wrapping.
    pub fn says(self, text: &str) -> Result<Run> {
        ensure!(
            unwrap_lines(&self.output).contains(&unwrap_lines(text)),
            "expected {text:?}: {}",
            self.describe()
        );
        Ok(self)
    }

    /// Checks that the output contains each of `texts`.
    pub fn says_all(self, texts: &[&str]) -> Result<Run> {
        texts.iter().try_fold(self, |run, text| run.says(text))
    }

    /// Checks that the output doesn't contain `text`, ignoring line wrapping.
    pub fn says_not(self, text: &str) -> Result<Run> {
        ensure!(
            !unwrap_lines(&self.output).contains(&unwrap_lines(text)),
            "did not expect {text:?}: {}",
            self.describe()
        );
        Ok(self)
    }

    /// Returns the output from the first error on, or all of it if there is no error.
    pub fn error(&self) -> &str {
        let start = self.output.find("Error: ").unwrap_or(0);
        self.output[start..].trim_end()
    }

    /// Describes the command, its exit code and the relevant output.
    pub fn describe(&self) -> String {
        let code = self
            .code
            .map_or("a signal".to_owned(), |code| code.to_string());
        let output = if self.code == Some(1) {
            self.error()
        } else {
            &self.output
        };
        format!(
            "{} ended with {code} after {:.1?}:\n{output}",
            self.command_line, self.took
        )
    }
}

/// Removes the line breaks and box-drawing characters that OpenTofu adds to diagnostics.
fn unwrap_lines(text: &str) -> String {
    let words = text
        .split_whitespace()
        .filter(|word| !matches!(*word, "│" | "╷" | "╵"));
    words.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_found_wherever_the_lines_break() {
        let output = "╷\n│ Error: a range that\n│ holds nobody\n╵\n".to_owned();
        let run = || Run {
            command_line: "tofu".into(),
            code: Some(1),
            output: output.clone(),
            took: Duration::ZERO,
        };
        run().says("a range that holds nobody").expect("said");
        run()
            .says("a range that holds somebody")
            .expect_err("not said");
        run().says_not("holds nobody").expect_err("said after all");
        run().failed().expect("failed");
        run().succeeded().expect_err("did not succeed");
    }
}
