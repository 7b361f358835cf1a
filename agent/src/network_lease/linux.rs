//! The real member: a folder below its `/run`, and packet sockets on three NICs of the agent's container.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use domain_protection::network_lease::guard::ERROR_FILE;
use domain_protection::network_lease::message::Output;
use domain_spec::app::agent::{ECHO_NIC, GATE_NIC, LAN_NIC};
use domain_workloads::address::lan::Mac;
use pnet_datalink::DataLinkSender;
use reconcile::network_lease::equipment::MOUNT;
use tokio::sync::mpsc;

use super::{Datagram, Input, LeaseHost, frame};
use crate::{netlink, packet};

const MEMORY_FILE: &str = "memory.json";
const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// The port to which the table in `reset.nft` listens.
const RESET_PORT: u16 = 9;

#[derive(Default)]
pub struct LinuxHost(Mutex<State>);

#[derive(Default)]
struct State {
    lock: Option<File>,
    gate: Option<Port>,
    echo: Option<Port>,
    lan: Option<Port>,
}

/// A socket with the thread that reads it. The thread ends when this value is dropped, or when the NIC fails.
struct Port {
    index: u32,
    mac: Mac,
    sender: Box<dyn DataLinkSender>,
    reader: JoinHandle<()>,
    _alive: Arc<()>,
}

type Parser = fn(&[u8], Mac) -> Option<Input>;

impl Port {
    fn open(
        name: &str,
        index: u32,
        parse: Parser,
        inputs: mpsc::Sender<Input>,
    ) -> io::Result<Self> {
        let packet::Socket {
            mac,
            sender,
            mut receiver,
        } = packet::open(name, READ_TIMEOUT)?;
        let alive = Arc::new(());
        let owner = Arc::downgrade(&alive);
        let reader = thread::Builder::new().spawn(move || {
            while owner.strong_count() > 0 {
                match receiver.next().map(|frame| parse(frame, mac)) {
                    Ok(Some(input)) => drop(inputs.try_send(input)),
                    Err(error) if !packet::is_idle(&error) => break,
                    _ => {}
                }
            }
        })?;
        Ok(Self {
            index,
            mac,
            sender,
            reader,
            _alive: alive,
        })
    }

    fn send(port: &mut Option<Self>, build: impl FnOnce(Mac) -> Option<Vec<u8>>) {
        if let Some(port) = port
            && let Some(frame) = build(port.mac)
        {
            let _ = port.sender.send_to(&frame, None);
        }
    }
}

impl LinuxHost {
    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LeaseHost for LinuxHost {
    fn random(&self) -> u64 {
        // The call fails only on kernels that Incus doesn't run on.
        getrandom::u64().expect("the kernel has random numbers")
    }

    fn lock(&self) -> io::Result<String> {
        // An empty folder is only the mount point.
        fs::metadata(Path::new(MOUNT).join(ERROR_FILE))?;
        let folder = File::open(MOUNT)?;
        folder.try_lock()?;
        let text = match fs::read_to_string(Path::new(MOUNT).join(MEMORY_FILE)) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            text => text?,
        };
        self.state().lock = Some(folder);
        Ok(text)
    }

    fn unlock(&self) {
        *self.state() = State::default();
    }

    fn store(&self, text: &str) -> io::Result<()> {
        let path = Path::new(MOUNT).join(MEMORY_FILE);
        let unfinished = path.with_extension("new");
        // A killed agent may have left the file, under another user id.
        let _ = fs::remove_file(&unfinished);
        fs::write(&unfinished, text)?;
        fs::rename(unfinished, path)
    }

    fn hook_error(&self) -> String {
        let text = fs::read_to_string(Path::new(MOUNT).join(ERROR_FILE)).unwrap_or_default();
        let line = text.lines().next().unwrap_or("it has printed no error");
        line.chars().take(200).collect()
    }

    fn connect(&self, inputs: &mpsc::Sender<Input>) {
        let State {
            gate, echo, lan, ..
        } = &mut *self.state();
        let ports: [(_, _, Parser); 3] = [
            (gate, GATE_NIC, |_, _| None),
            (echo, ECHO_NIC, frame::answer),
            (lan, LAN_NIC, frame::read),
        ];
        for (port, name, parse) in ports {
            let index = netlink::find(name).map(|nic| nic.index);
            port.take_if(|port| Some(port.index) != index || port.reader.is_finished());
            if let Some(index) = index.filter(|_| port.is_none()) {
                *port = Port::open(name, index, parse, inputs.clone()).ok();
            }
        }
    }

    fn send(&self, output: &Output) {
        let state = &mut *self.state();
        match output {
            Output::Kernel(command) => {
                let echo = state.echo.as_ref().map(|port| port.mac);
                Port::send(&mut state.gate, |own| {
                    Some(frame::command(own, echo?, *command))
                });
            }
            Output::Lan(message) => Port::send(&mut state.lan, |own| frame::message(own, message)),
            Output::Ping(address) => {
                Port::send(&mut state.lan, |own| Some(frame::ping(own, *address)));
            }
            Output::Reset(port) => {
                let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, port.port()));
                let _ = socket.and_then(|socket| socket.send_to(&[], (*port.ip(), RESET_PORT)));
            }
        }
    }

    fn reply(&self, address: Ipv4Addr, datagram: &Datagram) {
        Port::send(&mut self.state().lan, |own| {
            frame::reply(own, address, datagram)
        });
    }
}
