//! Runs programs as root on the Docker host, which is this machine or one behind `ssh`.

use std::io::{self, ErrorKind};
use std::process::Stdio;

use reconcile::clock;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::{ChildStdin, ChildStdout, Command};
use tokio::sync::Mutex;

use crate::fleet::Result;
use crate::fleet::cp::Remote;

/// Starts OpenSSH's file server, wherever the system has it. With `-R` it refuses all writes.
const FILE_SERVER: &str = "for folder in /usr/lib/openssh /usr/libexec/openssh /usr/lib/ssh /usr/libexec /usr/lib; do \
    [ -x $folder/sftp-server ] && exec $folder/sftp-server -R; done";

/// A login over SSH has a short `PATH`.
const SHELL: &str = "export LC_ALL=C PATH=$PATH:/usr/local/bin:/snap/bin; exec sh 3>&1";

pub(super) struct Host {
    /// `ssh://USER@HOST:PORT`, or `None` for this machine.
    url: Option<String>,
    /// One shell runs all programs, so that `ssh` and `sudo` don't ask for a password while apps are down.
    shell: Mutex<Option<Pipes>>,
}

/// A process ends when its input closes.
struct Pipes {
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Host {
    pub(super) fn new(url: Option<String>) -> Self {
        let shell = Mutex::new(None);
        Self { url, shell }
    }

    /// Returns the output of a program. The program must do no harm if it runs twice.
    pub(super) async fn run(&self, words: &[&str]) -> Result<String> {
        let command = shlex::try_join(words.iter().copied())?;
        let mut shell = self.shell.lock().await;
        // Ctrl-C or a lost connection may have ended the shell.
        let mut answer = Err(ErrorKind::NotConnected.into());
        if let Some(pipes) = &mut *shell {
            answer = pipes.run(&command).await;
        }
        if answer.is_err() {
            answer = shell.insert(self.start(SHELL)?).run(&command).await;
        }
        let failed = |reason| format!("`{}` has failed on the Docker host: {reason}", words[0]);
        Ok(answer.map_err(|_| self.unreachable())?.map_err(failed)?)
    }

    /// Connects to the host's files, for reading only.
    pub(super) async fn files(&self) -> Result<Remote> {
        let Pipes { input, output } = self.start(FILE_SERVER)?;
        let remote = Remote::open(tokio::io::join(output, input)).await;
        Ok(remote.map_err(|_| "the Docker host doesn't start `sftp-server`, which reads its files. Install it there; on Debian and Ubuntu, run `apt install openssh-sftp-server`")?)
    }

    fn start(&self, script: &str) -> Result<Pipes> {
        let script = shlex::try_quote(script)?;
        let as_root =
            format!("[ \"$(id -u)\" = 0 ] && exec sh -c {script}; exec sudo sh -c {script}");
        let (program, arguments) = match &self.url {
            None => ("sh", vec!["-c".to_owned(), as_root]),
            Some(url) => {
                let line = shlex::try_join(["sh", "-c", &as_root])?;
                let keepalive = "-oServerAliveInterval=10".to_owned();
                ("ssh", vec![keepalive, "-T".to_owned(), url.clone(), line])
            }
        };
        let mut child = Command::new(program)
            .args(arguments)
            .env_remove(crate::secret::PASSPHRASE_VARIABLE)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| format!("`{program}` can't start: {error}"))?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (input, output) = pipes.expect("both were requested");
        let output = BufReader::new(output);
        Ok(Pipes { input, output })
    }

    fn unreachable(&self) -> String {
        match &self.url {
            None => {
                "the command needs root to read Docker's volumes, and `sudo` has failed".to_owned()
            }
            Some(url) => format!(
                "{url} gives no shell as root. Check that `ssh {url} sudo -n true` works, or log in as root"
            ),
        }
    }
}

impl Pipes {
    /// Returns the command's output, or its error message.
    async fn run(&mut self, command: &str) -> io::Result<Result<String, String>> {
        let mark = format!("homelabctl-{}-{}", std::process::id(), clock::now().0);
        let line = format!(
            "error=$({command} 2>&1 >&3 </dev/null); printf '\\n{mark}\\n%s %s\\n{mark}\\n' $? \"$error\"\n"
        );
        self.input.write_all(line.as_bytes()).await?;
        let (output, end) = (self.read_to(&mark).await?, self.read_to(&mark).await?);
        Ok(match end.split_once(' ') {
            Some(("0", _)) => Ok(output),
            other => Err(other.unwrap_or_default().1.trim().to_owned()),
        })
    }

    /// Returns all before the line `mark`.
    async fn read_to(&mut self, mark: &str) -> io::Result<String> {
        let (mut bytes, end) = (Vec::new(), format!("\n{mark}\n"));
        loop {
            if self.output.read_until(b'\n', &mut bytes).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            if let Some(text) = bytes.strip_suffix(end.as_bytes()) {
                return Ok(String::from_utf8_lossy(text).into_owned());
            }
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_shell_keeps_the_outputs_errors_and_words_of_its_programs_apart() {
        let mut shell = Command::new("sh");
        shell.args(["-c", SHELL]);
        let shell = shell.stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut child = shell.spawn().expect("a shell");
        let mut pipes = Pipes {
            input: child.stdin.take().expect("a pipe"),
            output: BufReader::new(child.stdout.take().expect("a pipe")),
        };
        let word = "a'b $(id)\n\"c";
        for (words, expected) in [
            (["printf", "%s", word], Ok(word)),
            (["sh", "-c", "echo no >&2; echo x; exit 3"], Err("no")),
            (["sh", "-c", "cat; echo warning >&2; echo"], Ok("\n")),
        ] {
            let command = shlex::try_join(words).expect("a command");
            let answer = pipes.run(&command).await.expect("an answer");
            assert_eq!(answer.as_deref().map_err(String::as_str), expected);
        }
    }
}
