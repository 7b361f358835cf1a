//! Tests `health.address`.

use super::*;

fn checked_at(address: Given<String>) -> Declared {
    let mut declared = Declared {
        r#type: known("generic-exclusive"),
        replicas: known("1"),
        ..tcp(Given::Known(80))
    };
    if let Given::Known(health) = &mut declared.health {
        health.address = address;
    }
    declared
}

#[test]
fn the_address_of_a_check_starts_no_new_generation() {
    let [with, without] = [known("192.0.2.20"), Given::Absent]
        .map(|address| checked_at(address).spec().expect("a spec"));
    assert_eq!(with.health.address, Some([192, 0, 2, 20].into()));
    assert_eq!(with.hash(), without.hash());
}

#[test]
fn a_check_refuses_an_address_at_which_another_machine_could_answer() {
    for address in ["", "nas", "192.0.2.20:80", "127.0.0.1", "0.0.0.0"] {
        assert_eq!(checked_at(known(address)).check().len(), 1, "{address}");
    }
    let two = Declared {
        replicas: known("2"),
        ..checked_at(known("192.0.2.20"))
    };
    assert_eq!(two.check().len(), 1);
    let stateless_without_port = health(|health| health.address = known("nas"));
    assert_eq!(stateless_without_port.check().len(), 3);
    assert_eq!(checked_at(Given::Unknown).check(), []);
}
