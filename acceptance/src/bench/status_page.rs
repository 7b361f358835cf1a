//! Measures the status page: the time of a visit, the Incus requests that visitors cause, and the memory.

use std::fs::{self, File};
use std::io::{self, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::agent::{COUNTED, count_requests, peak};
use super::scale;
use super::simulated_agent::SimulatedAgent;
use super::{median, ratio};
use crate::http::{self, Head};
use crate::lab::{Lab, VERSION_1};
use crate::process::{self, read_number};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::Site;
use crate::scenarios::status_page::fleets;
use crate::scenarios::status_page::page_process::{PageProcess, connect};
use crate::scenarios::status_page::server::{agent_with_page, get, page_pid};

const MINUTE: Duration = Duration::from_secs(60);

pub(super) fn run(context: &Context) -> Result<()> {
    visits(context)?;
    in_a_lab(context)?;
    large_fleet(context)
}

/// Measures the peak memory of an agent that serves the page for 300 apps.
fn large_fleet(context: &Context) -> Result<()> {
    let simulator = scale::three_hundred(context)?;
    let agent = SimulatedAgent::start(
        context,
        &simulator,
        "bench-page-large",
        "  status_page = {}\n",
    )?;
    for _ in 0..3 {
        agent.wait_for_pass()?;
    }
    let network = format!("/proc/{}/ns/net", agent.pid());
    let (_, page) = process::in_network(Path::new(&network), || {
        let headers = [("Host", "localhost")];
        Ok(http::ask(connect()?, ("GET", "/"), &headers, &[])?)
    })?;
    let page = String::from_utf8(page)?;
    ensure!(page.contains("many-299"), "the page lacks an app: {page}");
    // The pages of the program count once, for the agent.
    let memory = peak(agent.pid())? + mebibytes(page_pid(agent.pid())?, "status", "RssAnon:")?;
    println!("300 apps             the agent and its page need {memory:.1} MiB (aim: 25)");
    Ok(())
}

/// Compares the page for 300 apps with a file of the same content. Both come over a new Unix connection.
fn visits(context: &Context) -> Result<()> {
    let server = PageProcess::start(context)?;
    server.feed(&fleets::large())?;
    let page = server.wait_for("app-299")?;
    let folder = tempfile::tempdir()?;
    let (file, socket) = (
        folder.path().join("page.html"),
        folder.path().join("socket"),
    );
    fs::write(&file, &page)?;
    let listener = UnixListener::bind(&socket)?;
    thread::spawn(move || {
        listener
            .incoming()
            .try_for_each(|visitor| send_file(&visitor?, &file))
    });
    let visit = |ask: &dyn Fn() -> Result<Vec<u8>>| {
        let since = Instant::now();
        ensure!(ask()?.len() > page.len() * 9 / 10, "the page is incomplete");
        Ok(since.elapsed())
    };
    // After a pause of over a second, the server renders the page again.
    for (what, rounds, pause) in [("cached", 501, 0), ("rendered", 11, 1100)] {
        let (ours, peer) = server.inside(|| {
            let (mut ours, mut peer) = (Vec::new(), Vec::new());
            for _ in 0..rounds {
                sleep(Duration::from_millis(pause / 2));
                ours.push(visit(&|| {
                    Ok(http::ask(connect()?, ("GET", "/"), &[], &[])?.1)
                })?);
                sleep(Duration::from_millis(pause / 2));
                peer.push(visit(&|| {
                    Ok(http::ask(UnixStream::connect(&socket)?, ("GET", "/"), &[], &[])?.1)
                })?);
            }
            Ok((median(ours), median(peer)))
        })?;
        println!(
            "300 apps, {what:8}   {} KiB in {ours:.2?}, {:.2} of {peer:.2?} for a static file (aim: 2)",
            page.len() / 1024,
            ratio(ours, peer)
        );
    }
    println!(
        "300 apps             the page's process has {:.1} MiB of its own",
        mebibytes(server.pid(), "status", "RssAnon:")?
    );
    Ok(())
}

fn send_file(mut visitor: &UnixStream, path: &Path) -> io::Result<()> {
    Head::read(&mut BufReader::new(visitor))?;
    let mut file = File::open(path)?;
    let head = format!(
        "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n",
        file.metadata()?.len()
    );
    visitor.write_all(head.as_bytes())?;
    io::copy(&mut file, &mut visitor).map(drop)
}

/// Counts a real agent's requests in a minute without visitors, and in a minute with them.
fn in_a_lab(context: &Context) -> Result<()> {
    let lab = Lab::up("bench-page", 1)?;
    let proxies = count_requests(&lab)?;
    let site = Site::new(
        context,
        lab,
        &(agent_with_page(COUNTED) + &App::new("web", 1, VERSION_1).hcl()),
    )?;
    let (member, proxy) = (site.lab.first(), &proxies[0]);
    site.until("the page answers", || {
        Ok(get(member, "/")?.contains("Everything is as declared."))
    })?;
    // Both minutes begin between two passes, so each has the same number of them.
    sleep(Duration::from_secs(10));
    proxy.clear();
    sleep(MINUTE);
    let idle = proxy.seen().len();
    proxy.clear();
    let (since, mut visits) = (Instant::now(), 0);
    for path in ["/", "/status.json", "/metrics"]
        .iter()
        .cycle()
        .take_while(|_| since.elapsed() < MINUTE)
    {
        get(member, path)?;
        visits += 1;
        sleep(Duration::from_millis(20));
    }
    println!(
        "{visits} visits          {} Incus requests in a minute, and {idle} without visitors (aim: the same)",
        proxy.seen().len()
    );
    // Both processes map the same program. The proportional size counts those pages once.
    let agent = site.observer.pid(&site.acting()?)?;
    let (own, page) = (
        mebibytes(agent, "smaps_rollup", "Pss:")?,
        mebibytes(page_pid(agent)?, "smaps_rollup", "Pss:")?,
    );
    println!(
        "agent with its page  {:.1} MiB (aim: 25), of which the page's process has {page:.1}",
        own + page
    );
    Ok(())
}

fn mebibytes(pid: u32, file: &str, label: &str) -> Result<f64> {
    Ok(read_number(&format!("/proc/{pid}/{file}"), label)? as f64 / 1024.0)
}
