//! Tests which devices tie an app to a member.

use super::*;

#[test]
fn a_device_that_equal_machines_all_have_needs_no_member() {
    for (settings, names) in [
        ("devices: ['/dev/dri:/dev/dri']", r#"["gpu"]"#),
        ("volumes: ['/dev/dri:/dev/dri']", r#"["gpu"]"#),
        (
            "devices: [/dev/dri/renderD128, /dev/kvm]",
            r#"["renderd128", "kvm"]"#,
        ),
        ("devices: ['/dev/net/tun:/dev/tun']", r#"["tun"]"#),
        ("gpus: all\nruntime: nvidia", r#"["nvidia"]"#),
    ] {
        service(settings)
            .has(&format!("devices_everywhere = {names}"))
            .lacks("var.member")
            .reports(Severity::Guess, 4, "each member that has it");
    }
}

#[test]
fn a_stick_ties_the_app_to_its_member() {
    for stick in ["/dev/ttyUSB0", "/dev/bus/usb", "/dev/drill"] {
        service(&format!("devices: [/dev/dri, {stick}]"))
            .has(r#"devices_everywhere = ["gpu"]"#)
            .has("placement = { member = var.member }");
    }
}

#[test]
fn an_app_outside_the_stack_stays_with_its_stick() {
    file(&(web("devices: [/dev/ttyUSB0]\nnetwork_mode: none") + "  db: {image: a}\n"))
        .has("placement = { member = var.member }");
}
