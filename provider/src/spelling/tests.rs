//! Tests of which keys the spelling check reports.

use std::fs;

use super::*;
use crate::provider::Homelab;

fn read(files: &[(&str, &str)]) -> Spelling {
    let folder = tempfile::tempdir().expect("a folder");
    fs::create_dir(folder.path().join("apps")).expect("a folder");
    for (name, text) in files {
        fs::write(folder.path().join(name), text).expect("a file");
    }
    Spelling::read(folder.path().to_owned(), &Homelab::default())
}

fn typos(files: &[(&str, &str)]) -> Vec<String> {
    let typos = read(files).all.into_values().flatten();
    typos
        .map(|typo| format!("{}:{} {}.{}", typo.file, typo.line, typo.parent, typo.name))
        .collect()
}

fn app(body: &str) -> String {
    format!("resource \"homelab_app\" \"web\" {{\n{body}\n}}\n")
}

#[test]
fn unknown_keys_are_found_in_decoded_files() {
    let yaml = "web:\r\n  owner: me\r\n  image:\r\n    trak: auto\r\n";
    let json = "{ \"web\": {\n\"image\": { \"trak\": \"auto\" } } }";
    for (body, expected) in [
        (
            "for_each = yamldecode(file(\"${path.module}/a.yaml\"))\nimage = each.value.image",
            "a.yaml:4 image.trak",
        ),
        (
            "image = jsondecode(file(\"a.json\")).web.image",
            "a.json:2 image.trak",
        ),
    ] {
        let files = [("main.tf", &*app(body)), ("a.yaml", yaml), ("a.json", json)];
        assert_eq!(typos(&files), [expected]);
    }
}

#[test]
fn unknown_keys_are_found_at_every_depth() {
    for (body, expected) in [
        (
            "on_destroy = { delete_volume = true }",
            "2 on_destroy.delete_volume",
        ),
        ("timeouts = { \"creat\" : 1 }", "2 timeouts.creat"),
        (
            "health = {\r\n# ü\r\ncheck = { http = { url = 1 } }\r\n}",
            "4 health.check.http.url",
        ),
        ("volumes = { data = { sise = 1 } }", "2 volumes.*.sise"),
        (
            "volumes = { for v in var.v : v => { sise = 1 } }",
            "2 volumes.*.sise",
        ),
        (
            "image = var.a ? null : (merge(var.b, { trak = provider::a::b() }))",
            "2 image.trak",
        ),
        (
            "for_each = { a = { image = { trak = 1 } } }\nimage = each.value.image",
            "2 image.trak",
        ),
        (
            "image = local.a[\"b\"]\n}\nlocals {\na = { b = { trak = 1 } }",
            "5 image.trak",
        ),
        (
            "image = var.a\n}\nvariable \"a\" {\ndefault = { trak = 1 }",
            "5 image.trak",
        ),
    ] {
        assert_eq!(
            typos(&[("main.tf", &app(body))]),
            [format!("main.tf:{expected}")],
            "{body}"
        );
    }
}

#[test]
fn keys_that_may_be_right_get_no_warning() {
    for body in [
        "workload = { config = { kinds = 1 }, devices = { a = { b = 1 } } }",
        "image = { (trak) = 1, \"${var.a}\" = 2 }",
        "# image = { trak = 1 }\nname = <<X\nimage = { trak = 1 }\nX",
        "image = { trak = { alias = 1 } }[var.a]",
        "image = lookup({ trak = {} }, var.a)",
        "volumes = merge([{ data = { path = 1 } }]...)",
        "image = local.a\n}\nlocals {\na = { comment = 1, alias = 1, aliass = 2 }",
        "image = local.a\nname = local.a.rack\n}\nlocals {\na = { rack = 1 }",
        "image = local.a\n}\nlocals {\na = merge(local.a, local.a)",
        "}\nresource \"other_app\" \"web\" {\nimage = { trak = 1 }",
    ] {
        assert!(
            app(body).parse::<hcl_edit::structure::Body>().is_ok(),
            "{body}"
        );
        assert_eq!(typos(&[("main.tf", &app(body))]), [""; 0], "{body}");
    }
}

#[test]
fn local_modules_are_checked_with_their_inputs() {
    let call = "module \"a\" {\nsource = \"./apps\"\nimage = { trak = 1 }\n}";
    let module = app("image = var.image\ntimeouts = { creat = 1 }")
        + "module \"cycle\" { source = \"../\" }";
    let found = typos(&[("main.tf", call), ("apps/web.tf", &module)]);
    assert_eq!(
        found,
        ["apps/web.tf:3 timeouts.creat", "main.tf:3 image.trak"]
    );
}

#[test]
fn unused_and_unreadable_files_are_skipped() {
    let typo = app("image = { trak = 1 }");
    let deep = format!("a = {}", "[".repeat(500_000));
    let negated = format!("a = {}b", "!".repeat(500_000));
    let mut files = vec![
        ("broken.tf", "resource {"),
        ("deep.tf", &deep),
        ("negated.tf", &negated),
    ];
    files.extend(
        ["a.tofu", "a.tf", ".b.tf", "c.tf.bak", "apps/d.tf"].map(|name| (name, typo.as_str())),
    );
    assert_eq!(typos(&files), ["a.tofu:2 image.trak"]);
}

#[test]
fn a_warning_appears_once_at_its_own_resource() {
    let text = app("name = \"web\"\nimage = { trak = 1 }") + &app("name = \"db\"");
    let spelling = read(&[("main.tf", &text)]);
    let warnings = |name: &str| {
        let config = Value::object([("name", name.into()), ("image", Value::Unknown)]);
        spelling.take_diagnostics("homelab_app", &config)
    };
    assert_eq!(warnings("db"), []);
    let expected = Diagnostic::warning("Unknown setting `trak` in main.tf line 3")
        .detail("`image` has no setting `trak`, so OpenTofu ignores it. Did you mean `track`?");
    assert_eq!(warnings("web"), [expected]);
    assert_eq!(warnings("web"), []);
}

/// An apply would refuse them.
#[test]
fn our_modules_have_no_unknown_setting() {
    for module in ["cluster/examples/three", "fleet", "nats", "proxy"] {
        let folder = format!("{}/../modules/{module}", env!("CARGO_MANIFEST_DIR"));
        let blocks = Spelling::read(folder.into(), &Homelab::default()).all;
        assert!(!blocks.is_empty(), "{module}");
        assert_eq!(blocks.values().flatten().count(), 0, "{module}");
    }
}

/// Returns a resource with `create_before_destroy`.
fn dependent(body: &str) -> String {
    format!(
        "resource \"terraform_data\" \"record\" {{\n{body}\nlifecycle {{ create_before_destroy = true }}\n}}\n"
    )
}

#[test]
fn an_app_inherits_create_before_destroy_from_what_depends_on_it() {
    let web = app("name = \"web\"");
    let outputs =
        "output \"name\" { value = homelab_app.web.name }\noutput \"other\" { value = 1 }\n";
    let call = |more: &str| format!("module \"apps\" {{\nsource = \"./apps\"\n{more}\n}}\n");
    let local = format!("{web}locals {{ url = \"http://${{homelab_app.web.name}}\" }}\n");
    let with_input = format!("{web}{}", call("one = homelab_app.web.name"));
    let with_order = format!("{web}{}", call("depends_on = [homelab_app.web]"));
    let module = format!("{web}{outputs}");
    let in_root = |root: &str, body| format!("{root}{}", dependent(body));
    for (root, inner, expected) in [
        (in_root(&web, "input = homelab_app.web.name"), "", true),
        (in_root(&web, "depends_on = [homelab_app.web]"), "", true),
        (in_root(&web, "input = homelab_app.db.name"), "", false),
        (in_root(&local, "input = upper(local.url)"), "", true),
        (in_root(&local, "input = local.other"), "", false),
        (
            in_root(&call(""), "input = module.apps.name"),
            &module,
            true,
        ),
        (
            in_root(&call(""), "input = module.apps.other"),
            &module,
            false,
        ),
        (
            in_root(&call(""), "depends_on = [module.apps]"),
            &module,
            true,
        ),
        (with_input.clone(), &dependent("input = var.one"), true),
        (with_input, &dependent("input = var.two"), false),
        (with_order, &dependent(""), true),
    ] {
        let found = read(&[("main.tf", &root), ("apps/main.tf", inner)]).lifecycles;
        let origin = found.creates_first("web");
        assert_eq!(origin.is_some(), expected, "{root}{inner}");
        assert!(origin.is_none_or(|one| one.is_inherited && one.address.ends_with(".record")));
    }
}

#[test]
fn a_computed_name_surely_creates_first_only_if_each_such_block_does() {
    let own = app("name = each.key\nlifecycle { create_before_destroy = true }");
    let other = |name| format!("resource \"homelab_app\" \"other\" {{ name = {name} }}\n");
    for (more, expected) in [
        (other("\"db\""), (true, true)),
        (other("\"web\""), (false, false)),
        (other("var.name"), (true, false)),
        (
            "module \"m\" { source = \"a/b/c\" }\n".to_owned(),
            (true, false),
        ),
        (
            "module \"m\" { source = \"./\" }\n".to_owned(),
            (true, true),
        ),
    ] {
        let found = read(&[("main.tf", &format!("{own}{more}"))]).lifecycles;
        let answers = (
            found.may_create_first("web"),
            found.creates_first("web").is_some(),
        );
        assert_eq!(answers, expected, "{more}");
    }
}
