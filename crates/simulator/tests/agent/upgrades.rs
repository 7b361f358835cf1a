//! Tests of agent upgrades with good and broken images, including upgrades whose apply is killed.

use reconcile::agent::deploy;
use simulator::server::Fate;
use tokio::time::{sleep, timeout};

use crate::site::{Site, play, seconds, spec};

fn images(site: &Site) -> Vec<String> {
    site.instances_of("agent")
        .into_iter()
        .map(|one| one.image)
        .collect()
}

#[test]
fn a_broken_agent_never_replaces_one_that_works() {
    for image in ["ends", "ends-later", "v2"] {
        for is_killed in [false, true] {
            play(async {
                let site = Site::with(&["web"]).await;
                let before = site.instances_of("agent");
                // An agent with the image `v2` starts normally, but cannot write to the fleet project.
                site.disturb(move |who, line| {
                    if image == "v2"
                        && who.ends_with("g1")
                        && !line.starts_with("GET")
                        && line.contains("/profiles")
                    {
                        Fate::RequestLost
                    } else {
                        Fate::Answered
                    }
                });
                let mut agent = spec("agent", image);
                agent.health.min_healthy_time = seconds(30);
                let limit = if is_killed {
                    seconds(1) / 2
                } else {
                    seconds(90)
                };
                match timeout(limit, site.apply(&agent)).await {
                    Ok(ended) => drop(ended.expect_err("a broken image")),
                    Err(_) => assert!(is_killed, "{image}"),
                }
                site.delete("web-g0").await;
                sleep(seconds(120)).await;
                assert_eq!(site.describe("web"), ["web-g1 v1"], "{image} {is_killed}");
                sleep(seconds(90)).await;
                site.expect_quiet(400).await;
                assert_eq!(site.instances_of("agent"), before, "{image} {is_killed}");
            });
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_agent_upgrade_and_downgrade_change_no_app() {
    let site = Site::with(&["web", "db"]).await;
    for image in ["v2", "v1"] {
        site.deploy("agent", image).await;
        assert_eq!(images(&site), [image; 3]);
        site.settles_within(1).await;
    }
    assert_eq!(site.changes(), []);
}

#[tokio::test(start_paused = true)]
async fn the_agents_finish_their_own_upgrade_and_none_deletes_itself() {
    let site = Site::with(&[]).await;
    timeout(seconds(1), site.apply(&spec("agent", "v2")))
        .await
        .expect_err("it is killed");
    site.settles_within(160).await;
    assert_eq!(images(&site), ["v2"; 3]);
    let mut requests = site.requests().into_iter();
    assert_eq!(
        requests.find(|(who, line)| line.starts_with("PUT") && line.contains(who)),
        None
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_that_was_off_gets_only_the_newest_agent() {
    let site = Site::with(&[]).await;
    let member = site.control.members().remove(2);
    site.control.power_off(&member);
    sleep(seconds(60)).await;
    for image in ["v2", "v3"] {
        site.deploy("agent", image).await;
    }
    site.control.bring_back(&member);
    site.settles_within(80).await;
    assert_eq!(
        site.describe("agent")[2..],
        [format!("agent-{member}-g1 v3")]
    );
}

#[tokio::test(start_paused = true)]
async fn lost_agents_are_deployed_from_the_last_good_image() {
    let site = Site::with(&[]).await;
    site.deploy_broken("agent").await;
    site.hold("agent", None).await;
    for agent in site.instances_of("agent") {
        site.delete(&agent.name).await;
    }
    sleep(seconds(1)).await;
    site.unhold().await;
    site.expect_reported("homelabctl agent deploy").await;
    deploy(&site.cluster, "agent", &site.fleet().await.app("agent"))
        .await
        .expect("agents");
    sleep(seconds(10)).await;
    assert_eq!(images(&site), ["v1"; 3]);
    site.acting().await;
}

#[tokio::test(start_paused = true)]
async fn destroying_the_agent_leaves_the_apps_and_no_role() {
    let site = Site::with(&["web"]).await;
    site.destroy("agent").await.expect("a destroy");
    site.expect_quiet(60).await;
    assert_eq!(
        (images(&site).len(), site.fleet().await.lead_revision),
        (0, 0)
    );
    assert_eq!(site.describe("web"), ["web-g0 v1"]);
}
