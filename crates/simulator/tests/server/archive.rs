//! Builds minimal image archives for tests.

/// Returns a tar with `metadata.yaml` and one empty `file`: `rootfs/` for a container, `rootfs.img` for a VM.
pub(crate) fn archive(properties: &[(&str, &str)], file: &str) -> Vec<u8> {
    let mut yaml = "architecture: x86_64\ncreation_date: 1700000000\nproperties:\n".to_owned();
    for (key, value) in properties {
        yaml.push_str(&format!("  {key}: {value}\n"));
    }
    [entry("metadata.yaml", &yaml), entry(file, "")].concat()
}

fn entry(name: &str, content: &str) -> Vec<u8> {
    let mut entry = vec![0; 512];
    entry[..name.len()].copy_from_slice(name.as_bytes());
    entry[124..135].copy_from_slice(format!("{:011o}", content.len()).as_bytes());
    entry[257..262].copy_from_slice(b"ustar");
    entry.extend(content.as_bytes());
    entry.resize(entry.len().next_multiple_of(512), 0);
    entry
}
