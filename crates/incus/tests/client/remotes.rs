//! Tests reading remotes from the configuration of the `incus` client, and the errors for unusable ones.

use std::ffi::OsString;
use std::path::Path;

use incus::{ClientPaths, Endpoint, Fingerprint, Remote};

const CONFIG: &str = "default-remote: home
remotes:
  home: {addr: 'https://10.0.0.1:8443', auth_type: tls, project: lab, protocol: incus, public: false}
  bare: {addr: 'https://10.0.0.2'}
  socket: {addr: 'unix:///run/incus/unix.socket'}
  odd: {addr: 'unix:/run/odd'}
  here: {addr: 'unix://', public: false}
  images: {addr: 'https://images.example', protocol: simplestreams, public: true}
  shop: {addr: 'https://10.0.0.3', protocol: incus, public: true}
  person: {addr: 'https://10.0.0.4', auth_type: oidc}
  broken: {addr: 'ftp://10.0.0.5'}
  empty: {addr: ' , '}
  several: {addr: 'https://10.0.0.1:8443, https://[fd00::1]:8443 ,https://10.0.0.3,,https://10.0.0.1',
            last_working_address: 'https://[fd00::1]:8443'}
  moved: {addr: 'https://10.0.0.1:8443,https://[fe80::1%25eth0]:8443', last_working_address: 'https://10.0.0.9:8443'}
aliases: {}
";

fn pair() -> (String, String) {
    let made = rcgen::generate_simple_self_signed(["me".to_owned()]).expect("a certificate");
    (made.cert.pem(), made.signing_key.serialize_pem())
}

fn write(path: &Path, text: &str) {
    std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
    std::fs::write(path, text).expect("a file");
}

fn addresses(remote: &Remote) -> Vec<String> {
    remote.endpoints.iter().map(ToString::to_string).collect()
}

/// Writes the `incus` client's files: [`CONFIG`], `client.crt`, and the server certificate of the remote `home`.
fn user() -> (tempfile::TempDir, ClientPaths, String) {
    let folder = tempfile::tempdir().expect("a folder");
    let (user, global) = (folder.path().join("user"), folder.path().join("global"));
    let (certificate, key) = pair();
    write(&user.join("config.yml"), CONFIG);
    write(&user.join("client.crt"), &certificate);
    write(&user.join("client.key"), &key);
    write(&user.join("servercerts/home.crt"), &pair().0);
    write(
        &global.join("config.yml"),
        "remotes:\n  site:\n    addr: https://10.0.0.9\n",
    );
    let socket = folder.path().join("unix.socket");
    let folders = ClientPaths {
        user,
        global,
        socket,
    };
    (folder, folders, certificate)
}

#[test]
fn a_remote_is_used_as_the_client_uses_it() {
    let (folder, folders, certificate) = user();
    let remote = folders.remote("home", None).expect("a remote");
    assert_eq!(addresses(&remote), ["https://10.0.0.1:8443"]);
    let identity = remote.trust.identity.expect("an identity");
    let shared = Fingerprint::of_pem(&certificate).expect("a certificate");
    assert_eq!(identity.fingerprint(), shared);
    let server = std::fs::read_to_string(folders.user.join("servercerts/home.crt")).expect("it");
    let server = Fingerprint::of_pem(&server).expect("a certificate");
    assert_eq!(remote.trust.expected, Some(server));
    assert_eq!(
        remote.trust.server_fingerprints,
        [],
        "a remote must not pin the server"
    );

    let (own, key) = pair();
    write(&folders.user.join("clientcerts/home.crt"), &own);
    write(&folders.user.join("clientcerts/home.key"), &key);
    let identity = folders
        .remote("home", None)
        .expect("a remote")
        .trust
        .identity;
    let own = Fingerprint::of_pem(&own).expect("a certificate");
    assert_eq!(
        identity.expect("an identity").fingerprint(),
        own,
        "a remote's own certificate takes precedence"
    );

    let bare = folders.remote("bare", None).expect("a remote");
    assert_eq!(addresses(&bare), ["https://10.0.0.2:8443"]);
    assert_eq!(bare.trust.expected, None);
    let site = folders.remote("site", None).expect("a system-wide remote");
    assert_eq!(addresses(&site), ["https://10.0.0.9:8443"]);

    let socket = folder.path().join("unix.socket");
    for (name, path) in [
        ("socket", Path::new("/run/incus/unix.socket")),
        ("odd", Path::new("/run/odd")),
        ("here", &socket),
        // `local` is built in and needs no entry in the configuration.
        ("local", &socket),
    ] {
        let remote = folders.remote(name, None).expect(name);
        let expected = [Endpoint::Unix(path.to_owned())];
        assert_eq!(remote.endpoints, expected, "{name}");
        assert!(remote.trust.identity.is_none());
    }
}

/// A remote can have several addresses, because `incus remote add NAME TOKEN` stores every address in the token.
#[test]
fn all_addresses_of_a_remote_are_used_and_the_last_that_worked_is_the_first() {
    let (_folder, folders, _) = user();
    let remote = |name: &str| folders.remote(name, None).expect(name);
    assert_eq!(
        addresses(&remote("several")),
        [
            "https://[fd00::1]:8443",
            "https://10.0.0.3:8443",
            "https://10.0.0.1:8443",
        ]
    );
    assert!(remote("several").trust.identity.is_some());
    // The client skips a `last_working_address` that is no longer listed, and an address that it can't parse.
    assert_eq!(addresses(&remote("moved")), ["https://10.0.0.1:8443"]);
}

/// The `incus` client and its documentation name images as `REMOTE:ALIAS`, such as `images:alpine/3.22`.
#[test]
fn resolves_the_remote_prefix_of_an_image_name() {
    let (_folder, folders, _) = user();
    let found = |text: &str| {
        let image = folders.image(text).expect("readable files")?;
        let server = image
            .server
            .map(|one| format!("{} {}", one.protocol, one.url));
        Some((image.remote, server.unwrap_or_default(), image.alias))
    };
    for (text, remote, server, alias) in [
        (
            "images:alpine/3.22",
            "images",
            "simplestreams https://images.example",
            "alpine/3.22",
        ),
        (
            "docker:nginx:1.29",
            "docker",
            "oci https://docker.io",
            "nginx:1.29",
        ),
        ("shop:web", "shop", "incus https://10.0.0.3", "web"),
        // `home` is a private server, so it has no image server address.
        ("home:web/v1", "home", "", "web/v1"),
    ] {
        let expected = (remote.to_owned(), server.to_owned(), alias.to_owned());
        assert_eq!(found(text), Some(expected), "{text}");
    }
    for text in [
        "alpine/3.22",
        "web:1",
        "images:",
        ":web",
        "https://docker.io/nginx",
    ] {
        assert_eq!(found(text), None, "{text}");
    }
    std::fs::remove_file(folders.user.join("config.yml")).expect("removed");
    let (_, server, _) = found("images:alpine/3.22").expect("a well-known remote");
    assert_eq!(server, "simplestreams https://images.linuxcontainers.org");
}

#[test]
fn errors_explain_why_a_remote_is_unusable() {
    let (_folder, folders, _) = user();
    for (name, told) in [
        (
            "images",
            "is an image server (its protocol is simplestreams)",
        ),
        ("shop", "is an image server"),
        ("person", "authenticates with oidc"),
        ("broken", "has no address that can be used"),
        ("empty", "has no address that can be used"),
        (
            "nowhere",
            "it has bare, broken, empty, here, home, images, moved, odd, person, several, shop, site, socket",
        ),
    ] {
        let error = folders.remote(name, None).expect_err(name).to_string();
        assert!(error.contains(told), "{name}: {error}");
    }
}

#[test]
fn a_given_identity_overrides_that_of_the_incus_client() {
    let (_folder, folders, certificate) = user();
    std::fs::remove_file(folders.user.join("client.key")).expect("removed");
    let (given, key) = pair();
    let given = incus::Identity::from_pem(Some(&given), Some(&key)).expect("an identity");
    let shown = given.as_ref().map(incus::Identity::fingerprint);
    assert_ne!(shown, Fingerprint::of_pem(&certificate).ok());
    for name in ["home", "person"] {
        let remote = folders.remote(name, given.clone()).expect(name);
        let identity = remote.trust.identity.as_ref();
        assert_eq!(identity.map(incus::Identity::fingerprint), shown, "{name}");
    }
}

#[test]
fn errors_name_invalid_files_and_never_quote_a_key() {
    let (_folder, folders, _) = user();
    let said = |name: &str| {
        let error = folders.remote(name, None).expect_err(name);
        let cause = std::error::Error::source(&error).map(ToString::to_string);
        format!("{error}: {}", cause.unwrap_or_default())
    };
    let (certificate, key) = (
        folders.user.join("client.crt"),
        folders.user.join("client.key"),
    );
    let (_, other) = pair();
    write(&key, &other);
    assert!(said("home").contains("does not fit"), "{}", said("home"));
    assert!(!said("home").contains(other.lines().nth(1).expect("a key")));
    write(&key, "-----BEGIN ENCRYPTED PRIVATE KEY-----\n");
    assert!(said("home").contains("needs no password"));
    std::fs::remove_file(&key).expect("removed");
    assert!(said("home").contains("no client certificate for the remote \"home\""));
    assert!(said("home").contains(certificate.to_str().expect("text")));
    write(
        &folders.user.join("config.yml"),
        "remotes: [secret, words]\n",
    );
    assert!(said("home").contains("not a valid configuration of an Incus client"));
    assert!(!said("home").contains("secret"));
    std::fs::remove_file(folders.user.join("config.yml")).expect("removed");
    std::fs::remove_file(folders.global.join("config.yml")).expect("removed");
    assert!(said("home").contains("it has no remotes"));
    let (own, fitting) = pair();
    write(&folders.user.join("config.yml"), CONFIG);
    write(&certificate, &own);
    write(&key, &fitting);
    write(&folders.user.join("servercerts/home.crt"), "none");
    assert!(said("home").contains("is not the certificate of a server"));
}

#[test]
fn the_folders_are_those_of_the_client() {
    let of = |set: &[(&str, &str)]| {
        let set: Vec<(String, OsString)> = set
            .iter()
            .map(|(name, value)| ((*name).to_owned(), OsString::from(value)))
            .collect();
        ClientPaths::of(|name| {
            let found = set.iter().find(|(known, _)| known == name);
            found.map(|(_, value)| value.clone())
        })
    };
    let at = |set: &[(&str, &str)]| of(set).map(|folders| folders.user);
    assert_eq!(at(&[]), None);
    assert_eq!(at(&[("HOME", "/h")]), Some("/h/.config/incus".into()));
    let both = [("HOME", "/h"), ("XDG_CONFIG_HOME", "/x")];
    assert_eq!(at(&both), Some("/x/incus".into()));
    assert_eq!(
        at(&[("HOME", "/h"), ("INCUS_CONF", "/c")]),
        Some("/c".into())
    );
    let folders = of(&[("HOME", "/h"), ("INCUS_DIR", "/i")]).expect("folders");
    assert_eq!(folders.socket, Path::new("/i/unix.socket"));
    let folders = of(&[("HOME", "/h"), ("INCUS_SOCKET", "/s")]).expect("folders");
    assert_eq!(folders.socket, Path::new("/s"));
}

#[test]
fn a_broken_config_gets_its_line_and_cause_and_is_never_quoted() {
    let (_folder, folders, _) = user();
    let level = |n: usize| format!("a{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(9));
    let laughs = format!("a0: &a0 x\n{}", (1..12).map(level).collect::<String>());
    for (text, place, cause) in [
        (
            "aliases: {}\nremotes:\n\thome: hunter2\n",
            "config.yml:3 ",
            "tab",
        ),
        (
            "remotes:\n  home: {addr: a}\n  home: {addr: hunter2}\n",
            "config.yml:3 ",
            "this key already",
        ),
        (
            "remotes:\n  home:\n    public: hunter2\n",
            "config.yml:3 ",
            "expected a boolean",
        ),
        (&laughs, "config.yml", "exceed the limits"),
        (&"#".repeat(2 << 20), "config.yml ", "limit of 1 MiB"),
    ] {
        write(&folders.user.join("config.yml"), text);
        let error = folders.remote("home", None).expect_err(cause);
        let said = format!("{error} {:?}", std::error::Error::source(&error));
        assert!(
            said.contains(place) && said.contains(cause) && !said.contains("hunter2"),
            "{said}"
        );
    }
}
