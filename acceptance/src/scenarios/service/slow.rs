//! Tests that a drain waits for a request that sends nothing.

use std::io::Read as _;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Result, ensure};

use super::site::Site;
use crate::process::wait_until;
use crate::scenario::Context;
use crate::scenarios::exec_in;

/// Installs a CGI script that begins its answer, and ends it when the file `/run/done` exists.
const REPORT: &str = r"printf '#!/bin/sh\necho Content-Type: text/plain; echo; echo begun\nuntil [ -e /run/done ]; do sleep 1; done; echo report' >/www/cgi-bin/report; busybox chmod +x /www/cgi-bin/report";

pub(super) fn run(context: &Context) -> Result<()> {
    let lab = context.single()?;
    let mut site = Site::new(context, &lab, "report", 8110)?;
    site.apply()?;
    exec_in(&lab.observer(), "report-g0", REPORT)?;
    let client = site.client()?;
    let mut request = client.download("/cgi-bin/report")?;
    site.next_image();
    let mut apply = site.declare()?.start_apply()?;
    let patience = Duration::from_secs(120);
    wait_until("the forward has switched", patience, || {
        Ok(client.expect(site.image).is_ok())
    })?;
    sleep(Duration::from_secs(10));
    ensure!(
        !apply.has_ended()?,
        "the apply has not waited for the request"
    );
    exec_in(&lab.observer(), "report-g0", ": >/run/done")?;
    let mut answer = String::new();
    request.read_to_string(&mut answer)?;
    ensure!(
        answer.trim_end().ends_with("report"),
        "the request was cut: {answer}"
    );
    drop(request);
    apply.wait()?.succeeded()?;
    site.destroy()
}
