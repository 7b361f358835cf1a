//! Tests what volumes on NFS and SMB become.

use super::*;

const MOUNT: &str = "volumes: ['nas:/data']";

/// The line of `o`, if the service has one line of settings.
const OPTIONS: usize = 9;

fn compose(settings: &str, r#type: &str, options: &str, device: &str) -> String {
    format!(
        "{}volumes:\n  nas:\n    driver_opts:\n      type: {type}\n      o: '{options}'\n      device: '{device}'\n",
        web(settings)
    )
}

fn share(r#type: &str, options: &str, device: &str) -> Outcome {
    file(&compose(MOUNT, r#type, options, device))
}

fn smb(options: &str, dotenv: &str) -> Outcome {
    let compose = compose(MOUNT, "cifs", options, "//nas/scans");
    project(&[("compose.yaml", &compose), (".env", dotenv)], |_| {})
}

#[test]
fn each_form_of_an_nfs_device_gives_the_server_and_the_export() {
    for (options, device, server, export) in [
        ("addr=nas.lan", ":/my media/", "nas.lan", "/my media"),
        ("rw", "nas.lan:/a:b", "nas.lan", "/a:b"),
        ("addr=10.0.0.5", "nas.lan:/a", "10.0.0.5", "/a"),
        ("addr=nas.lan", "/a", "nas.lan", "/a"),
        ("addr=nas.lan", ":/", "nas.lan", "/"),
        ("", "[fd00::5]:a", "fd00::5", "/a"),
    ] {
        share("nfs", options, device)
            .has(&format!(r#"server = "{server}", export = "{export}""#))
            .lacks("var.member")
            .lacks("volumes =");
    }
}

#[test]
fn the_version_gets_the_spelling_of_the_provider() {
    for (r#type, options, version) in [
        ("nfs", "nfsvers=4.2", "4.2"),
        ("nfs", "vers=4,minorversion=1", "4.1"),
        ("nfs4", "", "4"),
        ("cifs", "vers=3.11", "3.1.1"),
        ("smb3", "", "3"),
    ] {
        share(r#type, &format!("addr=nas,{options}"), "//nas/a")
            .has(&format!(r#"version = "{version}""#));
    }
    smb("vers=1.0", "").reports(Severity::Error, OPTIONS, "2.0, 2.1");
}

#[test]
fn the_volume_or_the_mount_makes_a_share_read_only() {
    share("nfs", "ro", "nas:/a").has("read_only = true");
    file(&compose("volumes: ['nas:/data:ro']", "nfs", "rw", "nas:/a")).has("read_only = true");
    share("nfs", "rw", "nas:/a").has("nfs =").lacks("read_only");
}

#[test]
fn an_smb_share_keeps_its_login_and_its_subfolder() {
    let options = "user=scan,pass=correct-horse,domain=HOME,uid=1000,gid=100";
    for device in ["//nas/scans/inbox/", r"\\nas\scans\inbox"] {
        share("cifs", options, device)
            .has(r#"owner = "1000:100""#)
            .has(r#"server = "nas" share = "scans/inbox" username = "scan" password_secret = "NAS_PASSWORD" domain = "HOME""#)
            .has("secrets_wo = { NAS_PASSWORD = var.nas_password }")
            .has("ephemeral = true")
            .lacks("horse");
    }
}

#[test]
fn no_part_of_a_password_reaches_the_hcl_or_the_report() {
    for (options, dotenv) in [
        ("username=a,password=correct,,horse,ro", ""),
        ("username=a,password=correct,horse,ro", ""),
        ("username=a,password=correct-horse,,,ro", ""),
        ("username=a%correct-horse,ro", ""),
        ("username=a,password=${WORD},ro", "WORD=correct,vers=horse"),
        ("username=a,password=horse${UNSET},ro", ""),
        ("username=a,password=${NAS_PASS:-correct-horse},ro", ""),
        ("${LOGIN},ro", "LOGIN=password=correct-horse,username=a"),
    ] {
        smb(options, dotenv)
            .has(r#"username = "a""#)
            .has("read_only = true")
            .has("ephemeral = true")
            .lacks("correct")
            .lacks("horse");
    }
    share("cifs", "", "//a:correct/horse@nas/scans")
        .reports(Severity::Error, OPTIONS + 1, "without a login")
        .lacks("horse");
}

#[test]
fn a_variable_of_the_app_keeps_its_name_and_hides_the_same_password() {
    let settings = format!("{MOUNT}\nenvironment: {{NAS_PASSWORD: staple, NOTE: correct-horse}}");
    file(&compose(
        &settings,
        "cifs",
        "user=a,pass=correct-horse",
        "//nas/a",
    ))
    .has(r#"password_secret = "NAS_PASSWORD_2""#)
    .lacks("horse");
}

#[test]
fn a_guest_has_no_login_and_a_missing_login_is_asked_for() {
    for options in ["guest", "username=guest,password=", "vers=3.0"] {
        smb(options, "")
            .has("smb =")
            .lacks("username")
            .lacks("secrets_wo");
    }
    smb("credentials=/root/.smb", "")
        .has("username = var.nas_username")
        .has("NAS_PASSWORD = var.nas_password")
        .has("ephemeral = true");
}

#[test]
fn variables_in_the_options_stay_variables() {
    smb(
        "addr=${NAS},username=${LOGIN},password=${WORD}",
        "NAS=10.0.0.5",
    )
    .has("server = var.nas")
    .has("username = var.login")
    .has("NAS_PASSWORD = var.word");
    share("nfs", "addr=${NAS}", ":${ROOT}/tv").has(r#"export = "${var.root}/tv""#);
    smb("${OPTIONS}", "").reports(Severity::Error, OPTIONS, "whole options");
}

#[test]
fn the_owner_is_the_numeric_user_of_the_service() {
    let owner = |settings| {
        file(&compose(
            &format!("{MOUNT}\n{settings}"),
            "nfs",
            "",
            "nas:/a",
        ))
    };
    owner("user: '1000:100'").has(r#"owner = "1000:100""#);
    owner("environment: [PUID=911, PGID=912]").has(r#"owner = "911:912""#);
    owner("user: app")
        .lacks("owner =")
        .reports(Severity::Todo, 4, "Set `owner`");
    for root in ["user: '0'", "user: '1000:0'"] {
        owner(root)
            .lacks("owner =")
            .reports(Severity::Warning, 4, "all_squash");
    }
}

#[test]
fn the_report_names_the_options_that_it_leaves_out() {
    share("nfs", "rw,soft,nolock,timeo=30", "nas:/a").reports(
        Severity::Warning,
        OPTIONS,
        ": nolock, soft, timeo.",
    );
    smb("seal", "").reports(Severity::Warning, OPTIONS, "plain text");
    share("nfs", "sec=krb5p", "nas:/a").reports(Severity::Error, OPTIONS, "Kerberos");
}

#[test]
fn a_subpath_becomes_a_part_of_the_export() {
    let mount = "volumes: [{type: volume, source: nas, target: /tv, volume: {subpath: tv}}]";
    file(&compose(mount, "nfs", "", "nas:/media")).has(r#"export = "/media/tv""#);
}

#[test]
fn a_faulty_share_is_an_error_only_if_a_service_mounts_it() {
    share("nfs", "rw", ":/a").reports(Severity::Error, 7, "no server");
    file(&compose("", "nfs", "rw", ":/a")).has("demo-web");
    share("ceph", "", ":/a").reports(Severity::Error, 4, "other than nfs");
}

#[test]
fn noserverino_becomes_an_attribute() {
    smb("guest,noserverino", "")
        .has("server_inodes = false")
        .lacks("noserverino");
    smb("guest,serverino", "")
        .has("smb =")
        .lacks("server_inodes");
}
