//! The local side of `homelabctl exec`: the terminal, and threads for the blocking standard streams.

use std::io::{self, IsTerminal as _, Read as _, Write};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bytes::Bytes;
use crossterm::terminal;
use incus::exec::{Control, WindowSize};
use tokio::sync::mpsc::{self, Receiver, Sender};

/// The buffer size for one read. [`BACKLOG`] is the number of chunks that may queue for a slow receiver.
const CHUNK: usize = 64 << 10;
const BACKLOG: usize = 8;

/// How often the terminal's size is polled. Polling is needed because Windows has no signal for a resized window.
const SIZE_INTERVAL: Duration = Duration::from_millis(200);

/// The number of SIGPIPE on Linux.
const SIGPIPE: u8 = 13;

/// Returns the size of the terminal, or `None` unless both stdin and stdout are terminals.
pub(super) fn size() -> Option<WindowSize> {
    (io::stdin().is_terminal() && io::stdout().is_terminal()).then(|| {
        let (width, height) = terminal::size().unwrap_or((80, 24));
        WindowSize { width, height }
    })
}

/// Polls the terminal's size and sends each change to the command.
pub(super) async fn watch_size(mut last: WindowSize, control: Sender<Control>) {
    while let Some(now) = size() {
        if now != last && control.send(Control::Resize(now)).await.is_err() {
            return;
        }
        last = now;
        tokio::time::sleep(SIZE_INTERVAL).await;
    }
}

/// A guard that keeps the terminal in raw mode, in which each key reaches the command unchanged.
pub(super) struct RawMode;

impl RawMode {
    pub(super) fn enable() -> io::Result<Self> {
        terminal::enable_raw_mode().map(|()| Self)
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        // This fails only if the terminal is gone.
        let _ = terminal::disable_raw_mode();
    }
}

/// Reads stdin to EOF on a detached thread. The thread is never joined, because a blocking read can't be interrupted.
pub(super) fn read_stdin() -> Receiver<Bytes> {
    let (sender, receiver) = mpsc::channel(BACKLOG);
    thread::spawn(move || {
        let mut buffer = vec![0; CHUNK];
        loop {
            let data = match io::stdin().read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Ok(0) | Err(_) => return,
                Ok(length) => Bytes::copy_from_slice(&buffer[..length]),
            };
            if sender.blocking_send(data).is_err() {
                return;
            }
        }
    });
    receiver
}

/// Starts a thread that writes the data from the returned channel to `output`. The thread's result says whether it
/// wrote any data. If a write fails, the thread sends SIGPIPE to the remote command, as a local pipe would.
pub(super) fn write_to(
    mut output: impl Write + Send + 'static,
    control: Sender<Control>,
) -> (Sender<Bytes>, JoinHandle<io::Result<bool>>) {
    let (sender, mut receiver) = mpsc::channel::<Bytes>(BACKLOG);
    let thread = thread::spawn(move || {
        let mut has_written = false;
        while let Some(data) = receiver.blocking_recv() {
            if let Err(error) = output.write_all(&data).and_then(|()| output.flush()) {
                let _ = control.try_send(Control::Signal(SIGPIPE));
                return Err(error);
            }
            has_written = true;
        }
        Ok(has_written)
    });
    (sender, thread)
}
