//! Types commands as users of Docker and Incus do.

use anyhow::{Result, ensure};
use serde_json::Value;

use super::Shell;
use crate::lab::{Lab, VERSION_1};
use crate::scenario::Context;
use crate::scenarios::App;
use crate::scenarios::agent::site::{Site, quick_agent};

pub(super) fn run(context: &Context) -> Result<()> {
    let site = Site::empty(context, Lab::up("habits", 1)?)?;
    let names = ["one", "two"];
    let apps = String::from_iter(names.map(|name| App::new(name, 1, VERSION_1).hcl()));
    site.deploy(&apps)?;
    let shell = Shell::new(context, &site);
    shell.expect(
        "homelabctl exec -it one sh -c 'echo $0' --user </dev/null",
        "--user",
    )?;
    shell.expect(
        "url=$HOMELAB_ENDPOINTS; unset HOMELAB_ENDPOINTS; homelabctl --endpoint $url exec two echo first </dev/null
         printf '{\"endpoints\": [\"%s\"]}' $url >homelab.json; mkdir -p a/b; cd a/b
         homelabctl exec two echo second </dev/null",
        "first\nsecond",
    )?;
    shell.expect("(sleep 1; homelabctl ps) | true", "")?;

    shell
        .run("! homelabctl restart one missing")?
        .says("has no app \"missing\"")?;
    shell.run("homelabctl restart one two")?.says_all(&[
        "stop_grace_period",
        "The app one runs",
        "The app two runs",
    ])?;
    for name in names {
        let generations = Vec::from_iter(
            site.observer
                .workloads(name)?
                .into_iter()
                .map(|one| one.name),
        );
        ensure!(generations == [format!("{name}-g1")], "{generations:?}");
    }
    shell
        .run("homelabctl stop one two; homelabctl start one two")?
        .says_all(&["The app one is stopped.", "The app two runs"])?;

    let complete = "source <(homelabctl completion bash); COMP_WORDS=(homelabctl logs t); COMP_CWORD=2; \
                    $(complete -p homelabctl | grep -o \"_clap[a-z_]*\") homelabctl t; echo ${COMPREPLY[*]}";
    shell.expect(&format!("bash -c '{complete}'"), "two")?;

    shell
        .run("homelabctl restart one --no-wait")?
        .says_all(&["No agent can restart", "The app one runs"])?;
    site.deploy(&(apps + &quick_agent()))?;
    site.wait_until_settled()?;
    let before = site.observer.only_workload("one")?.name;
    shell
        .run("homelabctl restart one --no-wait")?
        .says("The agent restarts app one")?
        .says_not("The app one runs")?;
    site.until("the agent has replaced the workload", || {
        Ok(site
            .observer
            .workloads("one")?
            .iter()
            .all(|one| one.name != before))
    })?;
    site.wait_until_settled()
}

pub(super) fn convert(context: &Context) -> Result<()> {
    let mut workspace = context.workspace("habits-convert")?;
    workspace.set("CTL", &context.programs.homelabctl()?.to_string_lossy());
    workspace.write(
        "compose.yaml",
        "name: shop\nservices:\n  web:\n    image: nginx:${TAG}\n",
    )?;
    workspace.write(".env", "TAG=1.27\n")?;
    let convert = |line: &str| -> Result<String> {
        Ok(workspace
            .shell(&format!("$CTL convert {line} 2>/dev/null"))?
            .succeeded()?
            .output)
    };
    let expected = convert("compose.yaml")?;
    ensure!(expected.contains("default = \"1.27\""), "{expected}");
    for line in [
        "-f compose.yaml",
        "-f=compose.yaml",
        "- <compose.yaml",
        "-f - <compose.yaml",
    ] {
        let hcl = convert(line)?;
        let code = |text: &'_ str| {
            Vec::from_iter(
                text.lines()
                    .filter(|line| !line.starts_with('#'))
                    .map(str::to_owned),
            )
        };
        ensure!(
            code(&hcl) == code(&expected),
            "`convert {line}` prints {hcl}"
        );
    }
    let json: Value = serde_json::from_str(&convert("compose.yaml --json")?)?;
    let texts = json["files"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|file| file["text"].as_str());
    ensure!(Vec::from_iter(texts).join("\n") == expected, "{json}");
    let refused = workspace
        .shell("echo 'services: 1' | $CTL convert - --json 2>/dev/null")?
        .failed()?;
    let json: Value = serde_json::from_str(&refused.output)?;
    ensure!(
        json["report"][0]["severity"] == "error" && json["report"][0]["line"] == 1,
        "{json}"
    );
    workspace
        .shell("echo 'services: 1' | $CTL convert -")?
        .says("stdin:1: ")?;
    workspace
        .shell("$CTL convert - <compose.yaml")?
        .says_not("Note:")?;
    workspace
        .shell("echo {} >homelab.json; $CTL convert - <compose.yaml")?
        .says_all(&["relative paths from this folder", "Without `--out .`"])
        .map(drop)
}
