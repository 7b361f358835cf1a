//! Declares the self-test's throw-away apps as a user would. Each member runs one web server app, and each check adds a
//! feature to it.

use domain_spec::app::AppSpec;
use domain_spec::app::declared::{
    Declared, DeclaredCheck, DeclaredExec, DeclaredHealth, DeclaredImage, DeclaredPlacement,
    DeclaredService, DeclaredVolume, DeclaredWorkload, SpecError,
};
use domain_spec::job::JobSpec;
use domain_spec::job::declared::DeclaredJob;
use domain_spec::private_network::{DeclaredNetwork, NetworkSpec};
use domain_spec::protection::declared::DeclaredStandby;
use domain_spec::stack::{self, StackSpec};
use domain_spec::value::given::Given::{self, Known};

use super::{Check, Outcome, Results, Subject};

pub const DEFAULT_IMAGE: &str = "busybox:1.37";
pub const NETWORK: &str = "try";

/// The line that each server prints. The constant below is the job's exit code.
pub const GREETING: &str = "hello from homelab";
pub const EXIT_CODE: u8 = 7;

/// The file on the volume.
pub const DATA_FILE: &str = "/data/member";

const PORT: u16 = 8080;

/// Returns the command that downloads a server's page. The page spans many packets, so a wrong MTU makes the download
/// fail.
pub fn download(host: &str) -> String {
    download_from(host, PORT)
}

/// Like [`download`], from a published port.
pub fn download_from(host: &str, port: u16) -> String {
    format!("test \"$(timeout 8 wget -q -O - http://{host}:{port}/ | tail -n 1)\" = 20000")
}

#[derive(Debug, Clone)]
pub struct Specs {
    pub image: String,
    /// The first member's service publishes this port, and each further member the next one.
    pub first_port: u16,
    pub is_clustered: bool,
}

impl Subject {
    pub fn server(&self) -> String {
        format!("homelab-try-{}", self.index + 1)
    }
}

impl Specs {
    /// Returns the server's spec, with the features whose checks have passed and the one that `check` tests. Copies and
    /// moves go to `next`.
    pub fn server(
        &self,
        check: Check,
        [subject, next]: [&Subject; 2],
        results: &Results,
    ) -> Result<AppSpec, SpecError> {
        let has = |feature| {
            feature == check || results.outcome(feature, subject.index) == Some(&Outcome::Passed)
        };
        let home = if check == Check::Move { next } else { subject };
        let mut app = self.app(subject.server(), home);
        if has(Check::Volume) {
            let volume = DeclaredVolume {
                path: text("/data"),
                ..DeclaredVolume::default()
            };
            app.volumes = Known([("data".to_owned(), Known(volume))].into());
        }
        if has(Check::Service) {
            let port = usize::from(self.first_port) + subject.index;
            app.service = Known(DeclaredService {
                ports: words(&[&format!("{port}:{PORT}")]),
                ..DeclaredService::default()
            });
        }
        if has(Check::PrivateNetwork) {
            app.networking.private_networks = words(&[NETWORK]);
        }
        if check == Check::Copy {
            app.protection.standby = Known(DeclaredStandby {
                every: text("1h"),
                member: text(&next.member),
                ..DeclaredStandby::default()
            });
        }
        app.spec()
    }

    /// Returns a second app on the private network, for a member that has no other member to connect to.
    pub fn neighbour(&self, subject: &Subject) -> Result<AppSpec, SpecError> {
        let mut app = self.app(format!("{}-neighbour", subject.server()), subject);
        app.networking.private_networks = words(&[NETWORK]);
        app.spec()
    }

    /// Returns an isolated stack and its app.
    pub fn isolated(&self, subject: &Subject) -> Result<(StackSpec, AppSpec), SpecError> {
        let name = format!("{}-isolated", subject.server());
        let stack = stack::declared::Declared {
            name: text(&name),
            member: self.member(subject),
            isolated: Known(true),
            ..Default::default()
        };
        let app = Declared {
            stack: text(&name),
            placement: Given::Absent,
            ..self.app(name, subject)
        };
        Ok((stack.spec()?, app.spec()?))
    }

    pub fn job(&self, subject: &Subject) -> Result<JobSpec, SpecError> {
        let name = format!("{}-job", subject.server());
        let job = DeclaredJob {
            container: self.container(name, subject, &format!("exit {EXIT_CODE}")),
            ..DeclaredJob::default()
        };
        job.spec()
    }

    pub fn network() -> Result<NetworkSpec, SpecError> {
        let network = DeclaredNetwork {
            name: text(NETWORK),
            ..DeclaredNetwork::default()
        };
        network.spec()
    }

    fn app(&self, name: String, home: &Subject) -> Declared {
        let script = format!(
            "mkdir -p /tmp/www; seq 20000 >/tmp/www/index.html; echo {GREETING}; exec httpd -f -p {PORT} -h /tmp/www"
        );
        let check = DeclaredCheck {
            exec: Known(DeclaredExec {
                command: words(&["sh", "-c", &download("127.0.0.1")]),
                ..DeclaredExec::default()
            }),
            ..DeclaredCheck::default()
        };
        let mut app = self.container(name, home, &script);
        if let Known(placement) = &mut app.placement {
            placement.allow_stop = Known(true);
        }
        Declared {
            r#type: text("generic-exclusive"),
            replicas: text("1"),
            health: Known(DeclaredHealth {
                check: Known(check),
                min_healthy_time: text("0s"),
                healthy_deadline: text("2m"),
                ..DeclaredHealth::default()
            }),
            ..app
        }
    }

    fn container(&self, name: String, home: &Subject, script: &str) -> Declared {
        Declared {
            name: Known(name),
            image: Known(DeclaredImage {
                reference: text(&self.image),
                ..DeclaredImage::default()
            }),
            workload: Known(DeclaredWorkload {
                entrypoint: words(&["sh", "-c"]),
                command: words(&[script]),
                init: Known(true),
                ..DeclaredWorkload::default()
            }),
            placement: Known(DeclaredPlacement {
                member: self.member(home),
                ..DeclaredPlacement::default()
            }),
            ..Declared::default()
        }
    }

    fn member(&self, subject: &Subject) -> Given<String> {
        if self.is_clustered {
            text(&subject.member)
        } else {
            Given::Absent
        }
    }
}

fn text(text: &str) -> Given<String> {
    Known(text.to_owned())
}

fn words(words: &[&str]) -> Given<Vec<Given<String>>> {
    Known(words.iter().copied().map(text).collect())
}
